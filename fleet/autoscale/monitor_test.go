package autoscale

import (
	"context"
	"errors"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A testCluster has the nodes a, b and c. Each has 10 MiB of fixed memory, and room for 70.
type testCluster struct {
	heap, behind atomic.Int64
	monitors     sync.Map // by name; a missing one is silent
}

// start runs a new incarnation of a node, and returns the function that stops it.
func (tc *testCluster) start(t *testing.T, name string, limit int64) (stop func()) {
	m := New(Config{
		Self:    name,
		Limit:   limit,
		View:    cell.New(owner.NewView(owner.Member{Name: "a"}, owner.Member{Name: "b"}, owner.Member{Name: "c"})),
		Heap:    func() int64 { return 10 * mib },
		Collect: func() {},
		Costs:   func() []status.Cost { return nil },
		Listed:  func() int { return 0 },
		Behind:  func() time.Duration { return time.Duration(tc.behind.Load()) },
		Settle:  func() time.Duration { return 30 * time.Second },
		Peers:   func() []string { return nil },
		Ask: func(ctx context.Context, node string, body []byte) ([]byte, error) {
			peer, ok := tc.monitors.Load(node)
			if !ok {
				return nil, errors.New("no response")
			}
			return peer.(*Monitor).Answer(ctx, name, body)
		},
	})
	m.MeasureFixed()
	m.cfg.Heap = tc.heap.Load
	tc.monitors.Store(name, m)

	ctx, cancel := context.WithCancel(t.Context())
	var wg sync.WaitGroup
	wg.Go(func() { m.Run(ctx) })
	t.Cleanup(wg.Wait)
	return func() {
		tc.monitors.Delete(name)
		cancel()
		wg.Wait()
	}
}

// expect waits for d, and checks the result or the error of the nodes.
func (tc *testCluster) expect(t *testing.T, d time.Duration, want int, wantErr string) {
	t.Helper()
	time.Sleep(d + time.Second)
	for name, m := range tc.monitors.Range {
		r, err := m.(*Monitor).Result()
		isUnexpected := err != nil && !strings.Contains(err.Error(), wantErr)
		if r.Needed != want || isUnexpected {
			t.Errorf("%s has %+v, %v; want %d, %q", name, r, err, want, wantErr)
		}
	}
}

func TestEveryNodeHasTheSignalAndANewPollerContinuesFromIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tc testCluster
		stop := tc.start(t, "a", 100*mib)
		tc.start(t, "b", 100*mib)
		tc.start(t, "c", 100*mib)
		tc.heap.Store(85 * mib)
		tc.expect(t, 0, 0, "not been measured")
		tc.expect(t, 5*time.Minute, 5, "")

		stop()
		tc.heap.Store(11 * mib)
		tc.expect(t, 10*time.Minute, 5, "")

		tc.behind.Store(int64(time.Minute))
		tc.start(t, "a", 100*mib)
		tc.expect(t, 10*time.Minute, 5, "")

		tc.behind.Store(0)
		tc.expect(t, 90*time.Second, 4, "")
		tc.expect(t, 5*time.Minute, 2, "")
	})
}

func TestThereIsNoSignalIfANodeHasNoLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tc testCluster
		tc.start(t, "a", 100*mib)
		tc.start(t, "b", 0)
		tc.start(t, "c", 100*mib)
		tc.expect(t, time.Minute, 0, "b has no memory limit")
	})
}

func TestOldSignalIsNotServed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tc testCluster
		tc.start(t, "d", 100*mib) // it does not serve, so it never polls
		m, _ := tc.monitors.Load("d")
		m.(*Monitor).storeSignal(signal{Needed: 4, At: time.Now()})

		tc.expect(t, 4*time.Minute, 4, "")
		tc.expect(t, time.Minute, 0, "the last result is 5m2s old")
	})
}
