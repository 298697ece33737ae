package e2e

import (
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A node that cannot reach the receiver delivers through a peer, and directly once it can again.
func TestNodeWithoutRouteToReceiverDeliversThroughPeer(t *testing.T) {
	t.Parallel()
	b := newBacklogCluster(newCluster(t, 3), threeOwners)
	b.startNodes("a", "b", "c")
	b.proxy.useDisconnects()
	for range testenv.Pick(1, 3) {
		b.proxy.setFault(func(node string) bool { return node == "a" })
		b.waitUntil(backlogTimeout, "a names the peer that sends for it", func() bool {
			return slices.Contains([]string{"b", "c"}, b.node("a").readQueue().Via)
		})
		b.wait(2 * backlogInterval)
		b.requireNoLoss()

		accepted := b.proxy.countAccepted("a")
		b.proxy.setFault(nil)
		b.waitUntil(backlogTimeout, "a delivers directly", func() bool {
			return b.proxy.countAccepted("a") > accepted && b.node("a").readQueue().Via == ""
		})
		handedOver := b.node("a").readQueue().HandedOver
		b.wait(2 * backlogInterval)
		b.requireNoLoss()
		if n := b.node("a").readQueue().HandedOver; n != handedOver || n == 0 {
			t.Errorf("a has handed over %d samples at its return to direct delivery and %d now; want the same positive number", handedOver, n)
		}
	}
}

// Both sides of a split scrape all targets and reach Prometheus, which rejects the conflicting
// samples. The rejected samples must not delay new ones after the split ends.
func TestAllSeriesAreCurrentAfterNetworkSplit(t *testing.T) {
	const (
		recovery = 30 * time.Second
		maxAge   = 2*backlogInterval + maxSchedulingDelay // of the newest sample of a current series
	)
	t.Parallel()
	b := newBacklogCluster(newClusterIn(t, newNetwork(t, 3), 3), threeOwners)
	b.startNodes("a", "b", "c")
	cuts := [][2]int{{0, 2}, {2, 0}, {1, 2}, {2, 1}}
	for _, cut := range cuts {
		b.net.cutLink(cut[0], cut[1])
	}
	b.wait(max(*split, testenv.Pick(0, time.Minute)))
	b.waitUntil(backlogTimeout, "the two sides write conflicting samples", func() bool { return len(b.proxy.listRejections()) > 0 })
	for _, cut := range cuts {
		b.net.restoreLink(cut[0], cut[1])
	}
	b.wait(recovery)

	now := time.Now()
	if n, want := b.countCurrentSeries(now.Add(-maxAge)), b.targetFleet.Series(); n != want {
		t.Errorf("%d of %d series are current %s after the split ended", n, want, recovery)
	}
	t.Logf("Prometheus has rejected %d requests", len(b.proxy.listRejections()))
	b.wait(2 * backlogInterval)
	b.requireStored(b.listScrapes(now, time.Now()))
}
