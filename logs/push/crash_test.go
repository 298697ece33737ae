package push

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A crashPoint allows a number of disk changes and part of one more, and fails all later ones.
type crashPoint struct {
	left atomic.Int64
	torn int // bytes of the last write that are still written
}

func (c *crashPoint) intercept(op vfs.Op) error {
	if !op.Changes() {
		return nil
	}
	switch left := c.left.Add(-1); {
	case left > 0:
		return nil
	case left == 0 && op.Kind == vfs.Write:
		return vfs.Short{N: min(c.torn, op.Len), Err: errDead}
	}
	return errDead
}

var errDead = errors.New("the process is dead")

// A crash at or during any write loses no accepted line. After the restart all lines arrive in
// order, even if a tenant has its own queue.
func TestAcceptedLinesSurviveCrash(t *testing.T) {
	seeds := uint64(200)
	if testenv.IsShort(t) {
		seeds = 30
	}
	accepted := 0
	for seed := range seeds {
		synctest.Test(t, func(t *testing.T) {
			if crashOnce(t, seed) > 0 {
				accepted++
			}
		})
	}
	if accepted < int(seeds)/2 {
		t.Errorf("only %d of %d crashes came after a line was accepted", accepted, seeds)
	}
}

// crashOnce crashes a Writer at a random write and starts another on its disk. It returns the
// number of accepted lines per stream.
func crashOnce(t *testing.T, seed uint64) (accepted int) {
	r := rand.New(rand.NewPCG(seed, 0))
	disk := vfs.NewMem()
	fx := newFixture(t, func(c *Config) {
		c.FS = disk
		c.Drain = 0
		c.Endpoints[0].BatchBytes = 1000
	})
	synctest.Wait() // the queue is open
	crash := &crashPoint{torn: r.IntN(400)}
	crash.left.Store(1 + r.Int64N(80))
	disk.Intercept(crash.intercept)
	statuses := []int{0, 500, 429}
	status := statuses[r.IntN(3)]
	fx.SetFault(func(r *http.Request) int {
		if r.Header.Get("X-Scope-OrgID") == "a" {
			return status
		}
		return 0
	})
	for n := 0; crash.left.Load() > 0 && n < 1000; n++ {
		var list []logs.Entry
		for s := range 6 {
			list = append(list, fx.newEntry(fmt.Sprintf("%d %d", s, n), "pod", fmt.Sprint(s), "__tenant_id__", []string{"a", "b"}[s%2]))
		}
		if err := fx.Append(t.Context(), list); err == nil && crash.left.Load() > 0 {
			accepted = n + 1
		}
		time.Sleep(time.Duration(r.IntN(600)) * time.Millisecond)
	}
	// The first process has crashed, so its later requests are ignored.
	after, before := disk.Crash(), fx.receivedLines()
	fx.close()

	next := newFixture(t, func(c *Config) { c.FS = after })
	time.Sleep(10 * time.Second)
	next.close()
	received := map[string]int{}
	for _, text := range append(before, next.receivedLines()...) {
		stream, number, _ := strings.Cut(text, " ")
		n := 0
		if _, err := fmt.Sscan(number, &n); err != nil || n > received[stream] {
			t.Fatalf("seed %d: stream %s: got line %s; want %d", seed, stream, number, received[stream])
		}
		received[stream] = max(received[stream], n+1)
	}
	for s := range 6 {
		if n := received[fmt.Sprint(s)]; n < accepted {
			t.Fatalf("seed %d: %d lines of stream %d came; %d were accepted", seed, n, s, accepted)
		}
	}
	return accepted
}

func TestSyncedLinesSurvivePowerCut(t *testing.T) {
	for seed := range uint64(5) {
		synctest.Test(t, func(t *testing.T) {
			fx := newFixture(t, nil)
			defer fx.close()
			fx.appendLine("line", "job", "a")
			if err := logs.Sync(logs.Fanout([]logs.Sink{logs.Fanout(nil), fx.Writer})); err != nil {
				t.Fatal(err)
			}

			disk := fx.cfg.FS.(*vfs.Mem).PowerCut(rand.New(rand.NewPCG(seed, 0)))
			next := newFixture(t, func(c *Config) { c.FS = disk })
			defer next.close()
			time.Sleep(5 * time.Second)
			if got := next.receivedLines(); len(got) != 1 {
				t.Errorf("seed %d: got %q", seed, got)
			}
		})
	}
}
