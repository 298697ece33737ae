package sim

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

func TestACrashLeavesAHoleOfIntervalAndFiveSeconds(t *testing.T) {
	forEachSeed(t, 80, func(seed uint64) string {
		w := New(healthyConfig(seed))
		settled := w.startCluster(3+int(seed%8)) - 5*time.Second
		w.Run(time.Duration(seed%50) * 100 * time.Millisecond)
		if victim := w.Node("node-1"); seed%2 == 0 {
			victim.Kill()
		} else {
			victim.Vanish()
		}
		w.Run(30 * time.Second)
		return w.checkCrashBounds(settled, 5*time.Second)
	})
}

// A crash in a large cluster moves only the dead node's keys.
func TestACrashInALargeClusterLeavesAHoleOfIntervalAndTenSeconds(t *testing.T) {
	if testing.Short() {
		t.Skip("takes seconds")
	}
	t.Parallel()
	c := healthyConfig(1)
	c.Keys = 300
	w := New(c)
	nodes := testenv.Pick(200, 1000)
	w.StartSettled(nodes)
	w.Run(6 * time.Second)
	before := w.Owners()
	if before == nil {
		t.Fatal("the nodes disagree before the crash")
	}
	killed, dead := w.Now(), w.Node(before[0])
	dead.Kill()
	w.Run(21 * time.Second)
	after := w.Owners()
	if after == nil {
		t.Fatal("the nodes disagree after the crash")
	}
	for i := range before {
		if before[i] != after[i] && before[i] != dead.Name {
			t.Errorf("key %d moved from %s to %s", i, before[i], after[i])
		}
	}
	if got := w.Tally(killed-c.Interval, w.Now()-c.Interval); got.Hole > c.Interval+10*time.Second {
		t.Errorf("%s", got)
	}
}

// A node that restarts one second after kill -9 regains its keys by a planned join. No other keys
// move.
func TestARestartInPlaceIsADeathAndAJoin(t *testing.T) {
	forEachSeed(t, 50, func(seed uint64) string {
		w := New(healthyConfig(seed))
		settled := w.startCluster(3)
		w.Node("node-1").Kill()
		w.Run(time.Second)
		w.Start("node-1")
		w.Run(40 * time.Second)
		if failure := w.checkExactlyOnce(settled + 15*time.Second); failure != "" {
			return "after the restart: " + failure
		}
		return w.checkCrashBounds(settled-5*time.Second, 5*time.Second)
	})
}

func TestAJoinerThatDiesBeforeItsFromChangesNothing(t *testing.T) {
	forEachSeed(t, 50, func(seed uint64) string {
		w := New(healthyConfig(seed))
		settled := w.startCluster(3)
		joiner := w.Start("node-3")
		w.Run(3 * time.Second)
		joiner.Kill()
		w.Run(40 * time.Second)
		return w.checkExactlyOnce(settled)
	})
}

// A joiner that dies at any moment of its lead time, without a connection being
// reset, leaves at most the hole of a crash.
func TestAJoinerThatVanishesInItsLeadTimeIsACrash(t *testing.T) {
	forEachSeed(t, 70, func(seed uint64) string {
		w := New(healthyConfig(seed))
		settled := w.startCluster(3)
		joiner := w.Start("node-3")
		w.Run(time.Duration(seed%70) * 100 * time.Millisecond)
		joiner.Vanish()
		w.Run(40 * time.Second)
		return w.checkCrashBounds(settled-5*time.Second, 5*time.Second)
	})
}

// A death during the lead time of a leave is an ordinary crash, even if the leaving node dies.
func TestACrashDuringALeadTimeHasSuccessors(t *testing.T) {
	forEachSeed(t, 120, func(seed uint64) string {
		w := New(healthyConfig(seed))
		settled := w.startCluster(4)
		w.Node("node-1").Leave()
		w.Run(time.Duration(seed%60) * 100 * time.Millisecond)
		if victim := w.Node(nodeName(1 + int(seed%2))); victim.alive {
			victim.Kill()
		}
		w.Run(40 * time.Second)
		return w.checkCrashBounds(settled-5*time.Second, 5*time.Second)
	})
}

// A second process with a node's name serves no slots and does not affect the others until the
// first one is gone.
func TestTheSecondOfTwoNodesWithOneNameServesNothing(t *testing.T) {
	forEachSeed(t, 50, func(seed uint64) string {
		w := New(healthyConfig(seed))
		settled := w.startCluster(3)
		second := w.StartAs("node-1", "elsewhere")
		w.Run(40 * time.Second)
		if s := second.roster.Stage(); s != roster.Displaced {
			return fmt.Sprintf("the second is %s", s)
		}
		if failure := w.checkExactlyOnce(settled); failure != "" {
			return failure
		}
		settled = w.Now()
		w.Node("node-1").Leave()
		w.Run(40 * time.Second)
		if s := second.roster.Stage(); s != roster.Serving {
			return fmt.Sprintf("the second is %s after the first has gone", s)
		}
		return w.checkExactlyOnce(settled)
	})
}

// A node whose clock is 30 s off sees the cluster but serves no slots.
func TestANodeWithAWrongClockServesNothing(t *testing.T) {
	forEachSeed(t, 30, func(seed uint64) string {
		w := New(healthyConfig(seed))
		settled := w.startCluster(3)
		skew := 30 * time.Second
		if seed%2 == 0 {
			skew = -skew
		}
		off := w.startWith("node-3", "node-3", skew)
		w.Run(60 * time.Second)
		if off.roster.Stage() == roster.Serving {
			return fmt.Sprintf("a node whose clock is %s off serves", off.skew)
		}
		return w.checkExactlyOnce(settled)
	})
}

// One or two nodes are paused for a random time while they or other nodes serve, join or leave.
// Successors take over their slots and repeat only unreported ones. A resumed node repeats no slot
// from before it resumed.
func TestAPauseOfAnyLengthStaysWithinTolerances(t *testing.T) {
	forEachSeed(t, 250, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 4))
		w := New(healthyConfig(seed))
		size := 3 + rnd.IntN(4)
		settled := w.startCluster(size)
		randomMillis := func(ms int) time.Duration { return time.Duration(rnd.IntN(ms)) * time.Millisecond }
		w.Run(randomMillis(12_000))
		switch rnd.IntN(4) { // a concurrent change
		case 0:
			w.Start("joiner")
			w.Run(randomMillis(7000))
		case 1:
			w.Node("node-0").Leave()
			w.Run(randomMillis(6000))
			size--
		}
		longest, alive := time.Duration(0), w.Alive()
		for range 1 + rnd.IntN(2) {
			n := alive[rnd.IntN(len(alive))]
			if !n.isRunning() || size < 3 {
				continue
			}
			d := drawPause(rnd)
			n.Pause(d)
			longest = max(longest, d)
			w.Run(randomMillis(4000))
		}
		w.Run(longest + 40*time.Second)
		if failure := w.FindStaleSlot(0); failure != "" {
			return failure
		}
		if failure := w.FindUnexplainedSlot(settled, w.Now()-5*time.Second); failure != "" {
			return failure
		}
		return w.checkAgreement()
	})
}

// A pause of one node leaves the same gap as a crash.
func TestAPauseLeavesAHoleOfIntervalAndFiveSeconds(t *testing.T) {
	forEachSeed(t, 100, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 5))
		w := New(healthyConfig(seed))
		settled := w.startCluster(3 + int(seed%3))
		w.Run(time.Duration(rnd.IntN(5000)) * time.Millisecond)
		d := drawPause(rnd)
		w.Node("node-1").Pause(d)
		w.Run(d + 30*time.Second)
		return w.checkCrashBounds(settled-5*time.Second, 5*time.Second)
	})
}

// The samples of a node's last scrapes end with its process, even if a pulse has followed them.
func TestSuccessorsRepeatUnstoredScrapes(t *testing.T) {
	forEachSeed(t, 20, func(seed uint64) string {
		c := healthyConfig(seed)
		c.Keys, c.Skew = 300, 0
		w := New(c)
		w.startCluster(3)
		w.Run(time.Duration(seed) * 53 * time.Millisecond)
		killed, victim := w.Now(), w.Node("node-1")
		victim.Kill()
		w.Run(10 * time.Second)
		for i := range w.keys {
			for slot := range w.slotsBetween(i, killed-commitTime+time.Millisecond, killed) {
				if got := w.findSlotRecord(i, slot); got.count == 1 && got.by[0] == victim {
					return w.describeSlot(i, slot)
				}
			}
		}
		return ""
	})
}
