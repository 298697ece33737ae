package sim

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

func TestPlannedChangesMissAndDoubleNothing(t *testing.T) {
	forEachSeed(t, 100, func(seed uint64) string {
		w := New(healthyConfig(seed))
		settled := w.startCluster(3)
		w.Start("node-3")
		w.Run(20 * time.Second)
		w.Node("node-1").Leave()
		w.Run(20 * time.Second)
		w.Start("node-1")
		w.Run(30 * time.Second)
		return w.checkExactlyOnce(settled)
	}, 1025)
}

// rollingRestart restarts n nodes one after the other; each is gone for ten
// seconds.
func (w *World) rollingRestart(n int) {
	for i := range n {
		w.Node(nodeName(i)).Leave()
		w.Run(15 * time.Second)
		w.Start(nodeName(i))
		w.Run(15 * time.Second)
	}
	w.Run(20 * time.Second)
}

func TestARollingRestartMissesAndDoublesNothing(t *testing.T) {
	forEachSeed(t, 20, func(seed uint64) string {
		w := New(healthyConfig(seed))
		settled := w.startCluster(5)
		w.rollingRestart(5)
		return w.checkExactlyOnce(settled)
	})
}

// Scaling from three nodes to ten and back.
func TestScalingUpAndDownMissesAndDoublesNothing(t *testing.T) {
	forEachSeed(t, 15, func(seed uint64) string {
		w := New(healthyConfig(seed))
		settled := w.startCluster(3)
		for i := 3; i < 10; i++ {
			w.Start(nodeName(i))
			w.Run(time.Second)
		}
		w.Run(30 * time.Second)
		for i := 3; i < 10; i++ {
			w.Node(nodeName(i)).Leave()
			w.Run(time.Second)
		}
		w.Run(30 * time.Second)
		return w.checkExactlyOnce(settled)
	})
}

// The nodes are restarted one by one, so the quorum always holds.
func TestPlannedChangesWithAQuorumOfAllButOneMissAndDoubleNothing(t *testing.T) {
	forEachSeed(t, 24, func(seed uint64) string {
		c := healthyConfig(seed)
		nodes := 3 + int(seed%3)
		c.Quorum = owner.Quorum{Size: 1 + int(seed)%(nodes-1)}
		if seed%2 == 0 {
			c.Quorum.Size = nodes - 1
		}
		w := New(c)
		settled := w.startCluster(nodes)
		w.rollingRestart(nodes)
		return w.checkExactlyOnce(settled)
	})
}

// All nodes must agree on the deadline.
func TestNoSlotIsServedBelowTheQuorumBeforeTheDeadline(t *testing.T) {
	forEachSeed(t, 30, func(seed uint64) string {
		c := healthyConfig(seed)
		size := 2 + int(seed%4)
		c.Quorum = owner.Quorum{Size: size, Timeout: 60 * time.Second}
		w := New(c)
		for i := range size - 1 {
			w.Start(nodeName(i))
			w.Run(8 * time.Second)
		}
		if got := w.Tally(0, w.Now()); got.Missed != got.Slots {
			return "served below the quorum: " + got.String()
		}
		last := w.Now()
		w.Start(nodeName(size - 1))
		w.Run(30 * time.Second)
		if failure := w.checkExactlyOnce(last + 15*time.Second); failure != "" {
			return "with a quorum: " + failure
		}
		gone := w.Now()
		w.Node(nodeName(size - 1)).Leave()
		w.Run(100 * time.Second)
		if got := w.Tally(gone+6*time.Second, gone+60*time.Second); got.Missed != got.Slots {
			return "served before the deadline: " + got.String()
		}
		if failure := w.checkExactlyOnce(gone + 70*time.Second); failure != "" {
			return "after the deadline: " + failure
		}
		return ""
	})
}
