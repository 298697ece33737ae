package report

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/fleet/fleettest"
)

// connectChecksums carries the checksums of the nodes to their peers, as slowly as pulses do.
func (tc *testCluster) connectChecksums() {
	sums := map[string]*atomic.Uint64{}
	for name, h := range tc.Nodes {
		published := new(atomic.Uint64)
		sums[name] = published
		h.cfg.Coverage.PublishChecksum = func(sum uint64) { time.AfterFunc(750*time.Millisecond, func() { published.Store(sum) }) }
		h.cfg.Coverage.LookUpChecksum = func(node string) uint64 {
			if tc.Nodes[node].Stopped.Load() {
				return 0
			}
			return sums[node].Load()
		}
		h.applyConfig()
	}
}

func TestClusterAtRestRequestsNoBriefsAndStillFindsFaults(t *testing.T) {
	for _, size := range []int{6, 16, 40} {
		synctest.Test(t, func(t *testing.T) {
			w := newWatchingCluster(t, size)
			w.connectChecksums()
			counter := countRequests(w.Nodes["n002"])
			defer w.Run()()
			expectRest := func() {
				t.Helper()
				time.Sleep(4 * maxCheckInterval)
				if requests, _ := counter.measure(); requests > 0 {
					t.Errorf("a node of %d sends %d requests at rest", size, requests)
				}
			}
			expectRest()
			w.Nodes["n003"].SetTargets(fleettest.NewAddresses(10)...)
			w.waitForAll(w.findDetectionLimit(), "different targets", func(node string) bool { return len(w.coverage(node).Disagree) == 1 })
			w.SetTargets(func(string) []string { return fleettest.NewAddresses(20) })
			w.waitForAll(maxCheckInterval, "equal targets", func(node string) bool {
				c := w.coverage(node)
				return len(c.Disagree) == 0 && c.Targets == 20
			})
			expectRest()
			w.Nodes["n001"].Stopped.Store(true)
			waitFor(t, 2*maxCheckInterval, "the silent peer is counted", func() bool { return w.metric("n000", "divvy_fleet_silent_nodes") == 1 })
		})
	}
}

func TestSharedDiscoveryAtRestOnlyRechecksPairs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newSharedDiscoveryCluster(t, 8)
		w.connectChecksums()
		counter := countRequests(w.Nodes["n000"])
		defer w.Run()()
		time.Sleep(4 * maxCheckInterval)
		if requests, _ := counter.measure(); requests == 0 || requests > 3 {
			t.Errorf("a node sends %d requests in two recheck intervals", requests)
		}
		// The node that loses all its targets must itself start the comparisons.
		owned := w.Nodes["n003"].Local.ListDigests()[0].Owned
		w.Nodes["n003"].ListPods(func(int) bool { return false })
		waitFor(t, 2*interval, "all targets of n003 are unowned", func() bool {
			c := w.Nodes["n000"].Fleet(t.Context()).Coverage[0]
			return c.Unowned > 0 && c.Unowned == owned
		})
	})
}
