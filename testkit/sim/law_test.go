package sim

import (
	"cmp"
	"fmt"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// The law: a node gives up work only to a peer that can do it, and takes only work that it can do. In
// doubt, a target is scraped twice or late, rather than not at all.

// A rhythm pauses nodes again and again.
type rhythm struct {
	pause, period time.Duration
	isTogether    bool // the nodes pause at the same instant, and not in turn
}

var rhythms = []rhythm{
	{pause: 1500 * time.Millisecond, period: 5 * time.Second},
	{pause: 3 * time.Second, period: 6 * time.Second},
	{pause: 3 * time.Second, period: 6 * time.Second, isTogether: true},
	{pause: 4 * time.Second, period: 4500 * time.Millisecond},
	{pause: 8 * time.Second, period: 11 * time.Second},
	{pause: 13 * time.Second, period: 20 * time.Second},
	{pause: 13 * time.Second, period: 20 * time.Second, isTogether: true},
}

func (r rhythm) String() string {
	return fmt.Sprintf("pauses of %s in %s, together %t", r.pause, r.period, r.isTogether)
}

// schedulePauses starves the nodes in a rhythm for the next minute.
func (w *World) schedulePauses(r rhythm, nodes []*Node) {
	for i, n := range nodes {
		first := r.period * time.Duration(i) / time.Duration(len(nodes))
		if r.isTogether {
			first = 0
		}

		for at := first; at+r.pause <= time.Minute; at += r.period {
			w.after(at, func() { n.Starve(r.pause) })
		}
	}
}

// forEachExtent plays seeds with a fault on one node, on most, and on all.
func forEachExtent(t *testing.T, seeds int, play func(seed uint64, selectFaulty func(*World) []*Node) string) {
	t.Parallel()
	f := func(name string, count func(nodes int) int) {
		selectFaulty := func(w *World) []*Node { return w.Alive()[:count(len(w.Alive()))] }
		t.Run(name, func(t *testing.T) {
			playSeeds(t, budget{seeds: seeds, divisor: 10}, func(seed uint64) string { return play(seed, selectFaulty) })
		})
	}

	f("one", func(int) int { return 1 })
	f("most", func(nodes int) int { return nodes - 1 })
	f("all", func(nodes int) int { return nodes })
}

func pickRhythm(seed uint64) rhythm { return rhythms[seed%uint64(len(rhythms))] }

// newLawWorld returns a settled cluster of two to six nodes. A single node would miss none of its slots in
// any of the rhythms.
func newLawWorld(seed uint64) *World {
	c := healthyConfig(seed)
	c.Interval = 15 * time.Second
	c.Keys = 100
	c.Loss = 0
	c.StandAside = true

	w := New(c)
	w.startCluster(2 + int(seed%5))
	return w
}

// checkShare returns an error text unless the given percentage of the slots since from was served, in each
// half minute.
func (w *World) checkShare(from time.Duration, percent int) string {
	const window = 30 * time.Second
	for ; from+window+w.cfg.Interval <= w.Now(); from += window {
		if got := w.Tally(from, from+window); 100*(got.Slots-got.Missed) < percent*got.Slots {
			return fmt.Sprintf("from %s: %s", from, got)
		}
	}
	return ""
}

// checkExactAfterAMinute returns an error text unless each slot is served once, from a minute after now.
func (w *World) checkExactAfterAMinute() string {
	w.Run(time.Minute)
	recovered := w.Now()

	w.Run(2 * w.cfg.Interval)
	if got := w.Tally(recovered, recovered+w.cfg.Interval); got.Missed+got.Doubled+got.Late > 0 {
		return "a minute after the fault: " + got.String()
	}

	// A node that stands aside may be returning at this instant.
	if !w.Agreed() {
		w.Run(time.Second)
	}
	return w.checkAgreement()
}

func TestPausedNodesKeepScraping(t *testing.T) {
	forEachExtent(t, 35, func(seed uint64, selectFaulty func(*World) []*Node) string {
		w := newLawWorld(seed)
		begin := w.Now()

		w.schedulePauses(pickRhythm(seed), selectFaulty(w))
		w.Run(time.Minute)

		if failure := cmp.Or(w.checkExactAfterAMinute(), w.checkShare(begin, 95)); failure != "" {
			return fmt.Sprintf("%d nodes, %s: %s", len(w.nodes), pickRhythm(seed), failure)
		}
		return ""
	})
}

// The nodes run too briefly to hear from their peers. That may cost slots only after the first pauses.
func TestStarvedNodesStopWaitingForTheirPeers(t *testing.T) {
	playSeeds(t, budget{seeds: 5, divisor: 20}, func(seed uint64) string {
		w := New(healthyConfig(seed))
		begin := w.startCluster(3)

		w.schedulePauses(rhythm{pause: 4 * time.Second, period: 4500 * time.Millisecond}, w.Alive())
		w.Run(time.Minute)
		return w.checkShare(begin+25*time.Second, 100)
	})
}

func TestANodeThatPausesAloneDoublesNothingAfterItsPauses(t *testing.T) {
	playSeeds(t, budget{seeds: 20, divisor: 10}, func(seed uint64) string {
		w := newLawWorld(seed)
		begin := w.Now()

		pause := 2*time.Second + time.Duration(seed%31)*100*time.Millisecond
		w.schedulePauses(rhythm{pause: pause, period: 2 * pause}, w.Alive()[:1])
		w.Run(90 * time.Second)

		return cmp.Or(w.FindStaleSlot(0), w.checkCrashBounds(begin, detectionTime))
	})
}

func TestANodeDoesNotStandAsideForStarvedPeers(t *testing.T) {
	playSeeds(t, budget{seeds: 5, divisor: 20}, func(seed uint64) string {
		w := newLawWorld(5*seed + 1) // three nodes
		w.schedulePauses(rhythm{pause: 2 * time.Second, period: 7 * time.Second}, w.nodes[:1])
		w.Run(30 * time.Second)
		if len(w.ListAside()) != 1 {
			return "the node that pauses alone does not stand aside"
		}

		w.schedulePauses(rhythms[2], w.nodes[1:])
		w.Run(30 * time.Second)
		if len(w.ListAside()) > 0 {
			return w.describeStages()
		}
		return ""
	})
}

func TestStarvedNodesStillTakeOverFromADeadOne(t *testing.T) {
	playSeeds(t, budget{seeds: 20, divisor: 10}, func(seed uint64) string {
		w := newLawWorld(seed)
		w.schedulePauses(rhythms[seed%3], w.Alive())
		w.Run(15 * time.Second)

		victim := w.Alive()[0]
		if seed%2 == 0 {
			victim.Kill()
			w.Run(12 * time.Second)
		} else {
			victim.Vanish()
			w.Run(30 * time.Second)
		}

		for _, n := range w.Alive() {
			if !n.roster.Ended(n.clock(), victim.Name, victim.instance) {
				return n.Name + " still leaves targets to the dead node"
			}
		}
		return ""
	})
}

func TestStarvedNodesJoinAndLeave(t *testing.T) {
	playSeeds(t, budget{seeds: 15, divisor: 10}, func(seed uint64) string {
		w := newLawWorld(seed)
		begin := w.Now()

		joiner := w.Start("joiner")
		leaver := w.Alive()[0]
		w.schedulePauses(rhythms[seed%3], w.Alive())
		w.Run(20 * time.Second)

		leaver.deliverInput(leaver.Leave)
		w.Run(30 * time.Second)
		if joiner.roster.Stage() != roster.Serving || leaver.alive {
			return w.describeStages()
		}
		return cmp.Or(w.checkExactAfterAMinute(), w.checkShare(begin, 95))
	})
}

// As when the host of several nodes is suspended.
func TestFrozenNodesResumeWithinSeconds(t *testing.T) {
	forEachExtent(t, 10, func(seed uint64, selectFaulty func(*World) []*Node) string {
		w := newLawWorld(seed)
		for _, n := range selectFaulty(w) {
			n.Pause(2 * time.Minute)
		}

		w.Run(2*time.Minute + 2*time.Second)
		resumed := w.Now()
		return cmp.Or(w.checkExactAfterAMinute(), w.checkShare(resumed, 100))
	})
}

// No node may be left with the work of all others.
func TestMostNodesServeWhateverTheirClocks(t *testing.T) {
	forEachExtent(t, 10, func(seed uint64, selectFaulty func(*World) []*Node) string {
		w := newLawWorld(seed)
		for i, n := range selectFaulty(w) {
			n.StepClock(time.Duration(i+1) * 3 * time.Second)
		}
		w.Run(30 * time.Second)

		settled := w.Now()
		w.Run(time.Minute)
		if 2*w.countServing() < len(w.nodes) {
			return w.describeStages()
		}
		return w.checkShare(settled, 100)
	})
}

func TestPausedNodesKeepReadingLogsAndRunningTasks(t *testing.T) {
	forEachExtent(t, 7, func(seed uint64, selectFaulty func(*World) []*Node) string {
		c := healthyConfig(seed)
		c.Keys = 10
		c.Loss = 0

		w := New(c)
		logs := w.ReadLogs()
		w.startCluster(3)
		tasks := w.RunTasks()

		w.schedulePauses(pickRhythm(seed), selectFaulty(w))
		w.Run(time.Minute)

		// Each false death may repeat the lines since a checkpoint.
		most := 2 * len(w.nodes)
		if failure := cmp.Or(logs.FindBadLine(most), tasks.FindBadLine(most)); failure != "" {
			return fmt.Sprintf("%s: %s", pickRhythm(seed), failure)
		}

		w.Run(30 * time.Second)
		tasks.CheckSingleOwner()
		w.Run(10 * time.Second)
		return tasks.CheckSingleOwner()
	})
}

func TestPausedNodesKeepSharingDiscovery(t *testing.T) {
	forEachExtent(t, 7, func(seed uint64, selectFaulty func(*World) []*Node) string {
		w, _ := newPlacedWorld(seed, owner.Locality(seed%3), true)
		begin := w.Now()

		w.schedulePauses(rhythms[seed%3], selectFaulty(w))
		w.Run(time.Minute)
		return cmp.Or(w.checkExactAfterAMinute(), w.checkShare(begin, 90))
	})
}

func TestPausedNodesKeepAggregatingAndCountNothingTwice(t *testing.T) {
	forEachExtent(t, 14, func(seed uint64, selectFaulty func(*World) []*Node) string {
		a := newAggregation(seed, false)
		a.startPods()
		a.runUpTo(a.random, aggregateInterval)

		r := pickRhythm(seed)
		if seed%4 == 0 { // long enough for a successor to start a run
			r = rhythm{pause: time.Duration(15+seed%13) * time.Second, period: 40 * time.Second}
		}

		faulty := selectFaulty(a.World)
		a.schedulePauses(r, faulty)
		a.Run(time.Minute)
		end := a.settle()

		// If both the owner of a shard and its successor are found dead, it is as if they had crashed.
		a.mayLose = len(faulty) > 1 && r.pause > detectionTime
		if failure := cmp.Or(a.failure, a.checkTotals(end, 0), a.checkNoSpike()); failure != "" {
			return fmt.Sprintf("%s: %s", r, failure)
		}
		return ""
	})
}

// For a minute, all nodes are short of CPU time. Then each gets the tenth of a core that the chart requests.
func TestALargeClusterRecoversFromAShortageOfCPUTime(t *testing.T) {
	t.Parallel()
	f := func(name string, starve func(*World)) {
		t.Run(name, func(t *testing.T) {
			nodes := testenv.Pick(40, 250)
			c := healthyConfig(cmp.Or(options.only, 1))
			c.Keys = 2 * nodes
			c.Interval = 15 * time.Second
			c.Delay = 10 * time.Millisecond
			c.Loss = 0
			c.IsLarge = true
			c.StandAside = true

			w := New(c)
			w.StartSettled(nodes)
			w.Run(6 * time.Second)
			begin := w.Now()

			// A message to all peers takes four seconds.
			w.limitCPU(float64(nodes) * requestCost.Seconds() / 4)
			starve(w)
			w.Run(time.Minute)
			w.limitCPU(0.1)

			if failure := cmp.Or(w.checkExactAfterAMinute(), w.checkShare(begin, 90)); failure != "" {
				t.Error(failure)
			}

			// A node may tell all peers of a few deaths and of its return, and send two other requests a second.
			limit := 4*nodes + 2*int(w.Now().Seconds())
			t.Logf("%d requests for each node; %s", w.requests/nodes, w.Tally(begin, w.Now()-c.Interval))
			if w.requests/nodes > limit {
				t.Errorf("want at most %d requests", limit)
			}
		})
	}

	f("all pause", func(w *World) { w.schedulePauses(rhythm{pause: 2 * time.Second, period: 4 * time.Second}, w.Alive()) })
	f("a fifth freezes", func(w *World) {
		for _, n := range w.Alive()[:len(w.nodes)/5] {
			n.Starve(8 * time.Second)
		}
	})
}

func (w *World) limitCPU(share float64) {
	for _, n := range w.Alive() {
		n.LimitCPU(share)
	}
}
