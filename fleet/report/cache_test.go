package report

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// connectChecksums carries the checksums of the nodes to their peers, as slowly as pulses do.
func (w *town) connectChecksums() {
	sums := map[string]*atomic.Uint64{}
	for name, h := range w.houses {
		published := new(atomic.Uint64)
		sums[name] = published
		h.cfg.PublishChecksum = func(sum uint64) { time.AfterFunc(750*time.Millisecond, func() { published.Store(sum) }) }
		h.cfg.LookUpChecksum = func(node string) uint64 {
			if w.houses[node].stopped.Load() {
				return 0
			}
			return sums[node].Load()
		}
	}
}

func TestClusterAtRestRequestsNoBriefsAndStillFindsFaults(t *testing.T) {
	for _, size := range []int{6, 16, 40} {
		synctest.Test(t, func(t *testing.T) {
			w := newWatchingTown(t, size)
			w.connectChecksums()
			counter := countRequests(w.houses["n000"])
			defer w.run()()
			expectRest := func() {
				t.Helper()
				time.Sleep(4 * maxWatch)
				if requests, _ := counter.measure(); requests > 0 {
					t.Errorf("a node of %d sends %d requests at rest", size, requests)
				}
			}
			expectRest()
			w.houses["n003"].know(hosts(10)...)
			w.waitForAll(3*interval, "different targets", func(node string) bool { return len(w.coverage(node).Disagree) == 1 })
			w.know(func(string) []string { return hosts(20) })
			w.waitForAll(maxWatch, "equal targets", func(node string) bool {
				c := w.coverage(node)
				return len(c.Disagree) == 0 && c.Targets == 20
			})
			expectRest()
			w.houses["n001"].stopped.Store(true)
			within(t, 2*maxWatch, "the silent peer is counted", func() bool { return w.houses["n000"].found.Load().silent == 1 })
		})
	}
}

func TestSharedDiscoveryAtRestOnlyRechecksPairs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSharingTown(t, 8)
		w.connectChecksums()
		counter := countRequests(w.houses["n000"])
		defer w.run()()
		time.Sleep(4 * maxWatch)
		if requests, _ := counter.measure(); requests == 0 || requests > 3 {
			t.Errorf("a node sends %d requests in two recheck intervals", requests)
		}
		// The node that loses all its targets must itself start the comparisons.
		owned := w.houses["n003"].pairTargets().owned
		w.houses["n003"].listPods(func(int) bool { return false })
		within(t, 2*interval, "all targets of n003 are unowned", func() bool {
			c := w.houses["n000"].Fleet(t.Context()).Coverage[0]
			return c.Unowned > 0 && c.Unowned == owned[c.Component]
		})
	})
}

func TestViewsAreNotComparedAroundAPlannedChange(t *testing.T) {
	date := time.Unix(1000, 0)
	view := owner.NewView(owner.Member{Name: "a", From: date})
	for seconds, want := range map[time.Duration]bool{-7: false, -5: true, 5: true, 7: false} {
		if got := hasDateNearby(view, date.Add(seconds*time.Second)); got != want {
			t.Errorf("%d s after the change: %t", seconds, got)
		}
	}
}
