package balancer

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// The loads are even, and no node uses much of its container's memory.
func TestNodeGivesTargetsAwayBeforeItRejectsSeries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(4, 400, On)
		w.run(t, 10*time.Minute+time.Second)
		before := w.seriesFraction("node-1")

		w.advisers["node-1"].cfg.Pressure = func() float64 { return 0.99 }
		w.run(t, 3*time.Minute+time.Second)
		s := w.advisers["node-0"].State()
		if after := w.seriesFraction("node-1"); after > 0.95*before || !slices.Equal(s.Full, []string{"node-1"}) {
			t.Errorf("its share went from %.3f to %.3f, and the full nodes are %v", before, after, s.Full)
		}
	})
}

func TestRejectedTargetsOfUnknownSizeMove(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(4, 200, On)
		owned := w.listOwned("node-1")
		for i := range w.targets {
			c := &w.targets[i]
			c.Series, c.SamplesPerSecond = 1000, 100
			if slices.Contains(owned, c.Key) {
				c.Series, c.SamplesPerSecond = 0, 0
				c.RejectedBytes = 600_000
				c.Interval = 10 * time.Second
			}
		}

		w.run(t, 10*time.Minute+time.Second)
		if left := len(w.listOwned("node-1")); left > len(owned)*3/4 {
			t.Errorf("the node has %d targets, and had %d", left, len(owned))
		}
	})
}
