package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// changeLoans makes random nodes acquire and release loans, with the shortest lead time. It returns
// the number of accepted changes.
func (w *World) changeLoans(rnd *rand.Rand) (lending int) { return w.changeLoansIn(rnd, 5*time.Second) }

// changeLoansIn is like changeLoans with the given lead time.
func (w *World) changeLoansIn(rnd *rand.Rand, ahead time.Duration) (lending int) {
	serving := w.listServing()
	for range 1 + rnd.IntN(len(serving)) {
		n := serving[rnd.IntN(len(serving))]
		var take, giveUp []owner.Key
		for range rnd.IntN(6) {
			take = append(take, w.keys[rnd.IntN(len(w.keys))])
		}
		for _, l := range n.roster.Self().Loans.List {
			if rnd.IntN(3) == 0 {
				giveUp = append(giveUp, l.At)
			}
		}
		if n.roster.Lend(n.clock(), n.clock().Add(ahead), take, giveUp) == roster.Taken {
			lending++
		}
		n.performActions()
	}
	return lending
}

// listServing returns the nodes that serve and do not leave.
func (w *World) listServing() []*Node {
	return slices.DeleteFunc(w.Alive(), func(n *Node) bool { return n.roster.Stage() != roster.Serving })
}

// countLoans returns how many loans living nodes have or will have.
func (w *World) countLoans() (count int) {
	for _, n := range w.Alive() {
		for _, l := range n.roster.Self().Loans.List {
			if l.Until.IsZero() {
				count++
			}
		}
	}
	return count
}

func (w *World) runUpTo(rnd *rand.Rand, most time.Duration) {
	w.Run(time.Duration(rnd.Int64N(int64(most))))
}

func TestLoansMissAndDoubleNothing(t *testing.T) {
	playSeeds(t, budget{seeds: 16, divisor: 4}, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		w := New(healthyConfig(seed))
		settled, lending := w.startCluster(5), 0
		for i := range 30 {
			lending += w.changeLoans(rnd)
			w.runUpTo(rnd, 7*time.Second)
			switch serving := w.listServing(); rnd.IntN(8) {
			case 0:
				w.Start(nodeName(5 + i))
			case 1:
				if len(serving) > 3 {
					serving[rnd.IntN(len(serving))].Leave()
				}
			}
		}
		w.Run(20 * time.Second)
		if lending == 0 {
			return "no loan was accepted"
		}
		return w.checkExactlyOnce(settled)
	})
}

func TestOnlyKeysOfTheChangedNodeMoveBesideLoans(t *testing.T) {
	playSeeds(t, budget{seeds: 12, divisor: 4}, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		w := New(healthyConfig(seed))
		w.startCluster(5)
		w.changeLoans(rnd)
		w.Run(10 * time.Second)
		for i := range 6 {
			before, alive := w.Owners(), w.Alive()
			n := alive[rnd.IntN(len(alive))]
			switch {
			case len(alive) < 4 || rnd.IntN(2) == 0:
				n = w.Start(nodeName(5 + i))
			case rnd.IntN(2) == 0:
				n.Kill()
			default:
				n.Leave()
			}
			w.Run(90 * time.Second) // departed nodes expire meanwhile
			after := w.Owners()
			if before == nil || after == nil {
				return w.checkAgreement()
			}
			for key := range after {
				if before[key] != after[key] && before[key] != n.Name && after[key] != n.Name {
					return fmt.Sprintf("%s changed, and key %d moved from %s to %s", n.Name, key, before[key], after[key])
				}
			}
		}
		return ""
	})
}

func TestACrashWhileLoansChangeIsACrash(t *testing.T) {
	forEachSeed(t, 40, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		w := New(healthyConfig(seed))
		settled := w.startCluster(5)
		for range 5 {
			w.changeLoans(rnd)
			w.runUpTo(rnd, 7*time.Second)
		}
		w.Alive()[rnd.IntN(5)].Kill()
		w.runUpTo(rnd, 3*time.Second)
		w.changeLoans(rnd)
		w.Run(30 * time.Second)
		return w.checkCrashBounds(settled, 5*time.Second)
	})
}

func TestPartsOfAPartitionLendAndFindOneViewAgain(t *testing.T) {
	forEachSeed(t, 20, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		w := New(healthyConfig(seed))
		w.startCluster(5)
		w.changeLoans(rnd)
		w.Run(10 * time.Second)
		left := func(s string) bool { return s == "node-0" || s == "node-1" }
		w.Cut(func(a, b string) bool { return left(a) != left(b) })
		for range 9 {
			w.Run(10 * time.Second)
			w.changeLoans(rnd)
		}
		w.Run(6 * time.Second)
		return w.checkHealing()
	})
}

// Two nodes receive each other's loans only through a third. Loans have the adviser's lead time.
func TestIndirectlyConnectedNodesMissAndDoubleNothing(t *testing.T) {
	forEachSeed(t, 40, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		w := New(healthyConfig(seed))
		settled := w.startCluster(3)
		w.Cut(func(a, b string) bool { return a != "node-1" && b != "node-1" && a != b })
		for range 6 {
			w.changeLoansIn(rnd, 10*time.Second)
			w.runUpTo(rnd, 20*time.Second)
		}
		w.Run(11 * time.Second)
		if failure := w.checkExactlyOnce(settled); failure != "" {
			return "during the partition: " + failure
		}
		w.Cut(nil)
		w.Run(20 * time.Second)
		if w.changeLoans(rnd)+w.changeLoans(rnd) == 0 {
			return "no loan was accepted after the partition"
		}
		w.Run(10 * time.Second)
		return w.checkExactlyOnce(settled)
	})
}

func TestARollingRestartGivesEveryKeyBack(t *testing.T) {
	playSeeds(t, budget{seeds: 12, divisor: 2}, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		w := New(healthyConfig(seed))
		settled := w.startCluster(5)
		for range 5 {
			w.changeLoans(rnd)
			w.Run(7 * time.Second)
		}
		before, lent := w.Owners(), w.countLoans()
		w.rollingRestart(5)
		after := w.Owners()
		if w.countLoans() != lent || before == nil || after == nil {
			return fmt.Sprintf("%d loans before, %d after; %s", lent, w.countLoans(), w.checkAgreement())
		}
		for key := range before {
			if before[key] != after[key] {
				return fmt.Sprintf("key %d was with %s and is with %s", key, before[key], after[key])
			}
		}
		return w.checkExactlyOnce(settled)
	})
}

// A node regains its loans after a crash, unless it ran only briefly: the loans may be the cause of
// the crash.
func TestLoansComeBackAfterACrashOnce(t *testing.T) {
	playSeeds(t, budget{seeds: 5, divisor: 4}, func(seed uint64) string {
		c := healthyConfig(seed)
		c.Loss = 0 // see inheritLoans in package roster
		w := New(c)
		w.startCluster(3)
		n := w.Node("node-1")
		n.roster.Lend(n.clock(), n.clock().Add(5*time.Second), w.keys[:5], nil)
		n.performActions()
		w.Run(11 * time.Minute)
		if got := w.countLoans(); got != 5 {
			return fmt.Sprintf("%d loans before any crash", got)
		}
		for _, want := range []int{5, 0} {
			w.Node("node-1").Kill()
			w.Run(10 * time.Second)
			w.Start("node-1")
			w.Run(30 * time.Second)
			if got := w.countLoans(); got != want {
				return fmt.Sprintf("%d loans after a crash; want %d", got, want)
			}
		}
		return w.checkAgreement()
	})
}

func TestLoansConvergeOnDegradedNetwork(t *testing.T) {
	playSeeds(t, budget{seeds: 15, divisor: 2}, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		c := healthyConfig(seed)
		c.Delay, c.Loss = 2*time.Second, 0.05
		w := New(c)
		w.startCluster(5)
		w.Run(30 * time.Second)
		for range 10 {
			w.changeLoans(rnd)
			w.Run(10 * time.Second)
		}
		for end := w.Now() + maxSplit; !w.Agreed() && w.Now() < end; {
			w.Run(tickEvery)
		}
		return w.checkAgreement()
	})
}

// Messages are up to two seconds late, and one in twenty is lost. Loans have the adviser's lead
// time.
func TestLoansOnDegradedNetworkMissAndDoubleNothing(t *testing.T) {
	playSeeds(t, budget{seeds: 15, divisor: 2}, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		c := healthyConfig(seed)
		c.Delay, c.Loss = 2*time.Second, 0.05
		w := New(c)
		w.startCluster(5)
		w.Run(30 * time.Second)
		settled := w.Now()
		for range 10 {
			w.changeLoansIn(rnd, 10*time.Second)
			w.Run(12 * time.Second)
		}
		w.Run(20 * time.Second)
		return w.checkExactlyOnce(settled)
	})
}
