package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// restartBatch stops some nodes at the same instant, starts each again under its
// name as soon as it has exited, and returns when all of them serve. It calls
// step ten times a second, and reports whether the batch ended within two minutes.
func (w *World) restartBatch(hosts []string, step func()) bool {
	old := map[*Node]bool{}
	for _, host := range hosts {
		old[w.Node(host)] = true
	}
	waiting := func(host string) bool {
		n := w.Node(host)
		return old[n] || n.roster.Stage() != roster.Serving
	}
	for deadline := w.Now() + 2*time.Minute; slices.ContainsFunc(hosts, waiting); w.Run(100 * time.Millisecond) {
		if w.Now() > deadline {
			return false
		}
		for _, host := range hosts {
			if n := w.Node(host); !n.alive {
				w.Start(host)
			} else if old[n] {
				n.Leave() // a paused process receives the signal when it resumes
			}
		}
		step()
	}
	return true
}

// restartTwenty restarts the 20 nodes of w, five at a time. It returns an error text, or "".
func (w *World) restartTwenty(step func()) string {
	for first := 0; first < 20; first += 5 {
		var hosts []string
		for i := range 5 {
			hosts = append(hosts, nodeName(first+i))
		}
		if !w.restartBatch(hosts, step) {
			return fmt.Sprintf("restart of %v does not end: %s", hosts, w.describeStages())
		}
	}
	w.Run(2 * w.cfg.Interval)
	return ""
}

// newTwenty returns a settled cluster of 20 nodes with 200 targets, and the time
// at which it was settled.
func newTwenty(seed uint64) (*World, time.Duration) {
	c := healthyConfig(seed)
	c.Keys, c.Interval = 200, 15*time.Second
	w := New(c)
	w.StartSettled(20)
	w.Run(2 * time.Second)
	return w, w.Now()
}

// With even seeds, nodes hold loans and change them during the restart.
func TestRestartingFiveOfTwentyAtATimeMissesAndDoublesNothing(t *testing.T) {
	playSeeds(t, budget{seeds: 4, divisor: 10}, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 10))
		w, settled := newTwenty(seed)
		step := func() {}
		if seed%2 == 0 {
			for w.countLoans() == 0 && w.Now() < time.Minute {
				w.changeLoans(rnd)
				w.Run(6 * time.Second)
			}
			if w.countLoans() == 0 {
				return "no node holds a loan"
			}
			step = func() {
				if rnd.IntN(100) == 0 {
					w.changeLoansIn(rnd, 10*time.Second)
				}
			}
		}
		if failure := w.restartTwenty(step); failure != "" {
			return failure
		}
		return w.checkExactlyOnce(settled)
	})
}

// About once a second, a node does not get the CPU for a time that its lease outlasts.
func TestShortStarvationDuringARestartMissesAndDoublesNothing(t *testing.T) {
	playSeeds(t, budget{seeds: 2, divisor: 20}, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 10))
		w, settled := newTwenty(seed)
		starve := func() {
			alive := w.Alive()
			if n := alive[rnd.IntN(len(alive))]; rnd.IntN(10) == 0 && n.isRunning() {
				n.Starve(time.Duration(500+rnd.IntN(700)) * time.Millisecond)
			}
		}
		if failure := w.restartTwenty(starve); failure != "" {
			return failure
		}
		return w.checkExactlyOnce(settled)
	})
}

// All nodes leave at once. Their replacements start shortly before or after that.
func TestReplacingAllNodesLeavesNoSlotWithoutAnOwner(t *testing.T) {
	forEachSeed(t, 60, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 11))
		c := healthyConfig(seed)
		c.Loss = 0 // a lost message may delay a join until the old nodes have stopped
		w := New(c)
		settled := w.startCluster(2 + rnd.IntN(2))
		for _, n := range w.Alive() {
			w.after(5*time.Second, n.Leave)
		}
		for i := range 1 + rnd.IntN(3) {
			w.after(time.Duration(rnd.IntN(7500))*time.Millisecond, func() { w.Start(fmt.Sprint("new-", i)) })
		}
		w.Run(30 * time.Second)
		return w.checkExactlyOnce(settled)
	})
}

// The same with a quorum of two, which the first replacement does not meet alone.
func TestReplacingAllNodesKeepsTheQuorum(t *testing.T) {
	forEachSeed(t, 60, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 12))
		c := healthyConfig(seed)
		c.Loss = 0 // a lost message may delay a join until the old nodes have stopped
		c.Quorum = owner.Quorum{Size: 2}
		w := New(c)
		settled := w.startCluster(3)

		for _, n := range w.Alive() {
			w.after(5*time.Second+time.Duration(rnd.IntN(500))*time.Millisecond, n.Leave)
		}
		for i := range 2 + rnd.IntN(2) {
			w.after(time.Duration(rnd.IntN(7500))*time.Millisecond, func() { w.Start(fmt.Sprint("new-", i)) })
		}
		w.Run(30 * time.Second)
		return w.checkExactlyOnce(settled)
	})
}

// There is one target and one log for each node. The nodes of a batch are stopped within a second, so each
// has its own effective times.
func TestRestartingATenthAtATimeMissesAndDoublesNothing(t *testing.T) {
	t.Parallel()
	nodes := testenv.Pick(30, 100)
	c := healthyConfig(cmp.Or(options.only, 1))
	c.Keys = nodes
	c.FetchKeys = true
	c.IsLarge = true
	c.Loss = 0 // the model does not retry the messages of a handover

	w := New(c)
	logs := w.ReadLogs()
	w.StartSettled(nodes)
	w.Run(2 * time.Second)
	settled := w.Now()

	for batch := range slices.Chunk(w.Alive(), nodes/10) {
		var hosts []string
		for _, n := range batch {
			hosts = append(hosts, n.Host)
			n.Leave()
			w.Run(time.Second / time.Duration(len(batch)))
		}

		if !w.restartBatch(hosts, func() {}) {
			t.Fatalf("restart of %v does not end: %s", hosts, w.describeStages())
		}
		t.Logf("after %s: %d requests for each node; %s", w.Now(), w.requests/nodes, w.Tally(settled, w.Now()-time.Second))
	}

	w.Run(logs.lag)
	if failure := cmp.Or(w.checkExactlyOnce(settled), logs.FindBadLine(1)); failure != "" {
		t.Error(failure)
	}
}
