package sim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
	"github.com/divvy-collector/divvy/fleet/owner"
)

// lend lets some nodes take loans of keys that there are, and give some up, as soon as
// they may. It returns how many of them did.
func (w *World) lend(rnd *rand.Rand) (lending int) { return w.lendIn(rnd, 5*time.Second) }

// lendIn is lend with another time until that counts.
func (w *World) lendIn(rnd *rand.Rand, ahead time.Duration) (lending int) {
	serving := w.serving()
	for range 1 + rnd.IntN(len(serving)) {
		n := serving[rnd.IntN(len(serving))]
		if w.old[n.Name] {
			continue
		}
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
		n.act()
	}
	return lending
}

// serving returns the nodes that serve and do not leave.
func (w *World) serving() []*Node {
	return slices.DeleteFunc(w.Alive(), func(n *Node) bool { return n.roster.Stage() != roster.Serving })
}

// lent returns how many loans living nodes have or will have.
func (w *World) lent() (count int) {
	for _, n := range w.Alive() {
		for _, l := range n.roster.Self().Loans.List {
			if l.Until.IsZero() {
				count++
			}
		}
	}
	return count
}

func (w *World) runSome(rnd *rand.Rand, most time.Duration) {
	w.Run(time.Duration(rnd.Int64N(int64(most))))
}

func TestLoansMissAndDoubleNothing(t *testing.T) {
	playSeeds(t, budget{seeds: 16, divisor: 4}, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		w := New(calm(seed))
		settled, lending := w.begin(5), 0
		for i := range 30 {
			lending += w.lend(rnd)
			w.runSome(rnd, 7*time.Second)
			switch serving := w.serving(); rnd.IntN(8) {
			case 0:
				w.Start(name(5 + i))
			case 1:
				if len(serving) > 3 {
					serving[rnd.IntN(len(serving))].Leave()
				}
			}
		}
		w.Run(20 * time.Second)
		if lending == 0 {
			return "nobody lent anything"
		}
		return w.flawless(settled)
	})
}

func TestOnlyKeysOfTheChangedNodeMoveBesideLoans(t *testing.T) {
	playSeeds(t, budget{seeds: 12, divisor: 4}, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		w := New(calm(seed))
		w.begin(5)
		w.lend(rnd)
		w.Run(10 * time.Second)
		for i := range 6 {
			before, alive := w.Owners(), w.Alive()
			n := alive[rnd.IntN(len(alive))]
			switch {
			case len(alive) < 4 || rnd.IntN(2) == 0:
				n = w.Start(name(5 + i))
			case rnd.IntN(2) == 0:
				n.Kill()
			default:
				n.Leave()
			}
			w.Run(90 * time.Second) // those that are gone are forgotten meanwhile
			after := w.Owners()
			if before == nil || after == nil {
				return w.disagreement()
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
	each(t, 40, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		w := New(calm(seed))
		settled := w.begin(5)
		for range 5 {
			w.lend(rnd)
			w.runSome(rnd, 7*time.Second)
		}
		w.Alive()[rnd.IntN(5)].Kill()
		w.runSome(rnd, 3*time.Second)
		w.lend(rnd)
		w.Run(30 * time.Second)
		return w.survived(settled, 5*time.Second)
	})
}

func TestPartsOfAPartitionLendAndFindOneViewAgain(t *testing.T) {
	each(t, 20, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		w := New(calm(seed))
		w.begin(5)
		w.lend(rnd)
		w.Run(10 * time.Second)
		left := func(s string) bool { return s == "node-0" || s == "node-1" }
		w.Cut(func(a, b string) bool { return left(a) != left(b) })
		for range 9 {
			w.Run(10 * time.Second)
			w.lend(rnd)
		}
		w.Run(6 * time.Second)
		return w.heals()
	})
}

// A node joins whose build knows no loans, and leaves or dies. It tells others of
// others. No loan counts while it serves, and none comes back when it is forgotten.
func TestANodeThatKnowsNoLoansEndsThem(t *testing.T) {
	each(t, 30, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		w := New(calm(seed))
		w.old = map[string]bool{"old": true}
		settled := w.begin(4)
		for range 4 {
			w.lend(rnd)
			w.runSome(rnd, 4*time.Second)
		}
		w.Start("old")
		w.runSome(rnd, 12*time.Second)
		w.Start("new") // beside it, so that some hear of one by the other
		for range 5 {
			w.Run(3 * time.Second)
			w.lend(rnd)
		}
		if n := w.lent(); n > 0 {
			return fmt.Sprintf("%d loans beside a node that knows none", n)
		}
		kill := seed%2 == 0
		if kill {
			w.Node("old").Kill()
		} else {
			w.Node("old").Leave()
		}
		w.Run(100 * time.Second)
		if w.lent() > 0 || w.lend(rnd)+w.lend(rnd) == 0 {
			return "loans do not begin anew"
		}
		w.Run(20 * time.Second)
		if kill {
			return w.survived(settled, 5*time.Second)
		}
		return w.flawless(settled)
	})
}

// Two nodes cannot talk to each other, so that each hears of the other's loans by the
// one between them, who may know none and passes on none. Loans have the date that the
// adviser gives them.
func TestTwoThatCannotTalkMissAndDoubleNothing(t *testing.T) {
	for _, old := range []bool{false, true} {
		t.Run(fmt.Sprintf("the one between them is old: %t", old), func(t *testing.T) {
			each(t, 40, func(seed uint64) string {
				rnd := rand.New(rand.NewPCG(seed, 9))
				w := New(calm(seed))
				w.old = map[string]bool{"node-1": old}
				settled := w.begin(3)
				w.Cut(func(a, b string) bool { return a != "node-1" && b != "node-1" && a != b })
				for range 6 {
					w.lendIn(rnd, 10*time.Second)
					w.runSome(rnd, 20*time.Second)
				}
				w.Run(11 * time.Second)
				if wrong := w.flawless(settled); wrong != "" {
					return "while they cannot talk: " + wrong
				}
				w.Cut(nil)
				w.Run(20 * time.Second)
				if lending := w.lend(rnd) + w.lend(rnd); !old && lending == 0 {
					return "nobody lends when all can talk again"
				}
				w.Run(10 * time.Second)
				return w.flawless(settled)
			})
		})
	}
}

// Nodes are upgraded one by one from a build that knows no loans, and lend as soon
// as they may.
func TestARollingUpgradeToLoansMissesAndDoublesNothing(t *testing.T) {
	playSeeds(t, budget{seeds: 15, divisor: 2}, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		w := New(calm(seed))
		w.old = map[string]bool{}
		for i := range 4 {
			w.old[name(i)] = true
		}
		settled := w.begin(4)
		for i := range 4 {
			w.Node(name(i)).Leave()
			w.Run(15 * time.Second)
			w.Start(fmt.Sprint("new-", i))
			w.lend(rnd)
			w.Run(15 * time.Second)
		}
		lending := 0
		for range 20 {
			lending += w.lend(rnd)
			w.runSome(rnd, 12*time.Second)
		}
		if lending == 0 {
			return "nobody lends after the upgrade"
		}
		w.Run(20 * time.Second)
		return w.flawless(settled)
	})
}

func TestARollingRestartGivesEveryKeyBack(t *testing.T) {
	playSeeds(t, budget{seeds: 12, divisor: 2}, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		w := New(calm(seed))
		settled := w.begin(5)
		for range 5 {
			w.lend(rnd)
			w.Run(7 * time.Second)
		}
		before, lent := w.Owners(), w.lent()
		w.rollingRestart(5)
		after := w.Owners()
		if w.lent() != lent || before == nil || after == nil {
			return fmt.Sprintf("%d loans before, %d after; %s", lent, w.lent(), w.disagreement())
		}
		for key := range before {
			if before[key] != after[key] {
				return fmt.Sprintf("key %d was with %s and is with %s", key, before[key], after[key])
			}
		}
		return w.flawless(settled)
	})
}

// What a node had when it died it takes again, but not after a short life: its loans
// may be what it dies of.
func TestLoansComeBackAfterACrashOnce(t *testing.T) {
	playSeeds(t, budget{seeds: 5, divisor: 4}, func(seed uint64) string {
		c := calm(seed)
		c.Loss = 0 // see takeBack in package roster
		w := New(c)
		w.begin(3)
		n := w.Node("node-1")
		n.roster.Lend(n.clock(), n.clock().Add(5*time.Second), w.keys[:5], nil)
		n.act()
		w.Run(11 * time.Minute)
		if got := w.lent(); got != 5 {
			return fmt.Sprintf("%d loans before any crash", got)
		}
		for _, want := range []int{5, 0} {
			w.Node("node-1").Kill()
			w.Run(10 * time.Second)
			w.Start("node-1")
			w.Run(30 * time.Second)
			if got := w.lent(); got != want {
				return fmt.Sprintf("%d loans after a crash; want %d", got, want)
			}
		}
		return w.disagreement()
	})
}

func TestLoansInAStormEndInOneView(t *testing.T) {
	playSeeds(t, budget{seeds: 15, divisor: 2}, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		c := calm(seed)
		c.Delay, c.Loss = 2*time.Second, 0.05
		w := New(c)
		w.begin(5)
		w.Run(30 * time.Second)
		for range 10 {
			w.lend(rnd)
			w.Run(10 * time.Second)
		}
		for end := w.Now() + maxSplit; !w.Agreed() && w.Now() < end; {
			w.Run(tickEvery)
		}
		return w.disagreement()
	})
}

// Messages are up to two seconds late, and one in twenty is lost. Loans have the date that the
// adviser gives them.
func TestLoansInAStormMissAndDoubleNothing(t *testing.T) {
	playSeeds(t, budget{seeds: 15, divisor: 2}, func(seed uint64) string {
		rnd := rand.New(rand.NewPCG(seed, 9))
		c := calm(seed)
		c.Delay, c.Loss = 2*time.Second, 0.05
		w := New(c)
		w.begin(5)
		w.Run(30 * time.Second)
		settled := w.Now()
		for range 10 {
			w.lendIn(rnd, 10*time.Second)
			w.Run(12 * time.Second)
		}
		w.Run(20 * time.Second)
		return w.flawless(settled)
	})
}
