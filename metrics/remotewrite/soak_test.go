package remotewrite

import (
	"cmp"
	"context"
	"flag"
	"math/rand/v2"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/testkit/receivers"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

var soakSeeds = flag.Uint64("soak-seeds", 0, "how many random histories each test runs; 0: a few")

// A history simulates a collector under frequent faults and kills. Four targets with 60 series each
// are scraped every second.
type history struct {
	t     *testing.T
	model *receivers.Receiver
	rig   *rig
	dead  *atomic.Bool // disconnects a killed process from the receiver
	disk  *vfs.Mem
	edit  func(*Config)
}

// start starts a process on the current disk. The process sends its backlog immediately, so dials
// block until the receiver's handler is set.
func (h *history) start() {
	dead, ready := &atomic.Bool{}, make(chan struct{})
	h.dead = dead
	h.rig = newRig(h.t, func(c *Config) {
		c.FS, c.Drain = h.disk, time.Minute
		dial := c.Dial
		c.Dial = func(ctx context.Context, network, addr string) (net.Conn, error) {
			<-ready
			return dial(ctx, network, addr)
		}
		h.edit(c)
	})
	defer close(ready)
	h.rig.rcv.setHandler(func(w http.ResponseWriter, q request) bool {
		if dead.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return false
		}
		return h.model.Respond(w, q.header, q.points)
	})
}

// kill ends the process as kill -9 does.
func (h *history) kill() {
	h.dead.Store(true)
	h.disk = h.disk.Crash()
	h.rig.close()
}

// reload changes a setting of the endpoint, which keeps its queue.
func (h *history) reload() {
	endpoint := h.rig.cfg.Endpoints[0]
	endpoint.Queue.MaxSamples = 300
	h.rig.updateEndpoints(endpoint)
}

// scrape scrapes every target once, which takes one second.
func (h *history) scrape() {
	for target := range 4 {
		all := make([]int, 60)
		for i := range all {
			all[i] = 100*target + i
		}
		h.rig.appendSamples(uint64(target), int(time.Now().UnixMilli()), all...)
		time.Sleep(100 * time.Millisecond)
	}
	time.Sleep(600 * time.Millisecond)
}

func (h *history) scrapeFor(seconds int) {
	for range seconds {
		h.scrape()
	}
}

// runHistory injects faults for the given duration and returns the samples missing at the end. The
// process is killed about four times.
func runHistory(t *testing.T, kind receivers.Kind, message string, seed uint64, length time.Duration) (missing []receivers.Sample) {
	synctest.Test(t, func(t *testing.T) {
		rnd := rand.New(rand.NewPCG(seed, 7))
		h := &history{t: t, model: receivers.New(receivers.Config{Kind: kind}), disk: vfs.NewMem(), edit: func(c *Config) { c.Endpoints[0].Message = message }}
		for range 3 {
			n, from := rnd.IntN(10), time.Now().Add(time.Duration(rnd.Int64N(int64(length/2))))
			f := receivers.Rejection{Series: func(s string) bool { return len(s) > 4 && int(s[len(s)-3]-'0') == n }, From: from}
			if rnd.IntN(2) == 0 {
				f.Until = from.Add(time.Duration(rnd.Int64N(int64(length / 2))))
			}
			f.Cause = []receivers.Cause{"", receivers.Duplicate, receivers.Crash}[rnd.IntN(3)]
			f.Recovery = findRecovery(kind, message)
			h.model.Reject(f)
		}
		h.start()
		for _, step := range receivers.Script(seed, length) {
			h.model.SetFault(step.Fault)
			for end := time.Now().Add(step.For); time.Now().Before(end); {
				h.scrape()
			}
			if rnd.IntN(8) == 0 {
				h.kill()
				h.start()
			}
		}
		h.model.SetFault(receivers.Fault{})
		for end := time.Now().Add(length + 4*time.Minute); time.Now().Before(end); {
			h.scrape()
		}
		time.Sleep(2 * time.Minute)
		s := h.rig.Status()[0]
		t.Logf("seed %d: %d requests, %d samples wait, %d apart, lag %s", seed, h.model.Requests(time.Time{}, time.Now()), s.Backlog, s.Apart, s.Lag)
		h.rig.close()
		missing = h.model.Missing()
	})
	return missing
}

// Every sample that the receiver would accept arrives, despite failed requests, rejected series and
// kills.
func TestRandomHistoryLosesNoSamples(t *testing.T) {
	seeds, kinds := *soakSeeds, receivers.Kinds
	switch {
	case seeds > 0:
	case testenv.IsShort(t):
		seeds, kinds = 1, kinds[:1]
	default:
		seeds = testenv.Pick[uint64](1, 8)
	}
	for _, kind := range kinds {
		for _, message := range []string{Message1, Message2} {
			for seed := range seeds {
				if list := runHistory(t, kind, message, seed, time.Minute); len(list) > 0 {
					t.Errorf("%s, %s, seed %d: %d samples are missing, the first is %+v", kind.Name, message, seed, len(list), list[0])
				}
			}
		}
	}
}

// A long history builds up a large backlog of failing series.
func TestLongHistoryLosesNoSamples(t *testing.T) {
	if testing.Short() {
		t.Skip("takes half a minute")
	}
	for seed := range max(1, *soakSeeds) {
		for _, kind := range receivers.Kinds[:2] {
			if list := runHistory(t, kind, Message1, seed, 10*time.Minute); len(list) > 0 {
				t.Errorf("%s, seed %d: %d samples are missing, the first is %+v", kind.Name, seed, len(list), list[0])
			}
		}
	}
}

// Series recover while others stay in conflict, and responses are lost. A repeated request is out of
// order too, which must not be taken for a second writer.
func TestRecoveredSeriesLoseNothingToLostResponses(t *testing.T) {
	seeds := []uint64{3, 12, 14} // the last has a kill and a reload
	for seed := range cmp.Or(*soakSeeds, testenv.Pick[uint64](0, 40)) {
		if !slices.Contains(seeds, seed) {
			seeds = append(seeds, seed)
		}
	}

	for _, seed := range seeds {
		if list := runRecovery(t, seed); len(list) > 0 {
			t.Errorf("seed %d: %d samples are missing, the first is %+v", seed, len(list), list[0])
		}
	}
}

func runRecovery(t *testing.T, seed uint64) (missing []receivers.Sample) {
	rnd := rand.New(rand.NewPCG(seed, 1))
	rejectedSeconds := 20 + rnd.IntN(30)
	slowSeconds := rnd.IntN(25)
	loss := receivers.Fault{LoseResponse: true, Every: 2 + rnd.IntN(3)}
	isKilled := rnd.IntN(2) == 0
	isReloaded := rnd.IntN(2) == 0
	secondsBeforeReload := rnd.IntN(20)
	if seed%3 == 2 {
		loss.Status = http.StatusBadGateway
	}

	synctest.Test(t, func(t *testing.T) {
		model := receivers.New(receivers.Config{Kind: receivers.Prometheus})
		h := &history{t: t, model: model, disk: vfs.NewMem(), edit: func(*Config) {}}
		h.start()
		h.scrapeFor(3)

		model.Reject(receivers.Rejection{Series: func(s string) bool { return strings.Contains(s, `9"`) }})
		model.Reject(receivers.Rejection{
			Series:   func(s string) bool { return strings.Contains(s, `1"`) || strings.Contains(s, `2"`) },
			Until:    time.Now().Add(time.Duration(rejectedSeconds) * time.Second),
			Recovery: receivers.Prometheus.FindRecovery(1),
		})
		h.scrapeFor(rejectedSeconds)

		model.SetFault(receivers.Fault{Delay: 900 * time.Millisecond})
		h.scrapeFor(slowSeconds / 2)
		if isKilled {
			h.kill()
			h.start()
		}
		h.scrapeFor(slowSeconds - slowSeconds/2)

		model.SetFault(loss)
		h.scrapeFor(secondsBeforeReload)
		if isReloaded {
			h.reload()
		}
		h.scrapeFor(20 - secondsBeforeReload)

		model.SetFault(receivers.Fault{})
		h.scrapeFor(70)

		time.Sleep(2 * time.Minute)
		h.rig.close()
		missing = model.Missing()
	})
	return missing
}
