package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// newSettledWorld returns a cluster whose lifelines are all open.
func newSettledWorld(seed uint64, nodes int) *World {
	c := healthyConfig(seed)
	c.Keys = 1
	w := New(c)
	w.StartSettled(nodes)
	w.Run(6 * time.Second)
	return w
}

// selectThird returns a third of the nodes that are adjacent in the given order, or scattered
// if the order is nil.
func selectThird(w *World, order func(a, b *Node) int) []*Node {
	rnd := rand.New(rand.NewPCG(w.cfg.Seed, 31))
	nodes := w.Alive()
	rnd.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
	if order != nil {
		slices.SortFunc(nodes, order)
	}
	first := rnd.IntN(len(nodes))
	return slices.Concat(nodes, nodes)[first : first+len(nodes)/3]
}

// checkDetection makes the victims vanish. It returns an error text unless every survivor lists
// exactly the other survivors within the limit, and no survivor is ever found dead.
func checkDetection(t *testing.T, w *World, victims []*Node, limit time.Duration) string {
	for _, n := range victims {
		n.Vanish()
	}
	start := w.Now()
	requests := w.requests
	survivors := w.Alive()
	isBehind := func(n *Node) bool { return len(n.roster.Living(n.clock())) != len(survivors)-1 }
	for slices.ContainsFunc(survivors, isBehind) {
		if w.Now()-start >= limit {
			behind := slices.DeleteFunc(survivors, func(n *Node) bool { return !isBehind(n) })
			return fmt.Sprintf("%d survivors do not know all %d deaths after %s", len(behind), len(victims), limit)
		}
		w.Run(100 * time.Millisecond)
	}
	took := w.Now() - start
	w.Run(5 * time.Second)
	t.Logf("seed %d: %d deaths known after %s, with %d requests", w.cfg.Seed, len(victims), took, w.requests-requests)
	for _, n := range survivors {
		if c := n.roster.Counts(n.clock()); c.Deaths != len(victims) || c.FalseDeaths > 0 {
			return fmt.Sprintf("%s counts %+v after %d deaths", n.Name, c, len(victims))
		}
		if n.roster.Contact(n.clock()).WasInterrupted {
			return n.Name + " found no witness"
		}
	}
	return w.checkAgreement()
}

func TestVanishedThirdIsDetectedWithinFiveSeconds(t *testing.T) {
	f := func(name string, order func(a, b *Node) int) {
		t.Run(name, func(t *testing.T) {
			playSeeds(t, budget{seeds: testenv.Pick(2, 1), divisor: 1000}, func(seed uint64) string {
				w := newSettledWorld(seed, testenv.Pick(100, 500))
				return checkDetection(t, w, selectThird(w, order), 5*time.Second)
			})
		})
	}
	t.Parallel()
	f("adjacent", func(a, b *Node) int { return strings.Compare(a.Name, b.Name) })
	f("scattered", nil)
}

// Adjacent hashes are the worst case: most victims lose all their watchers, so a second round of
// detection is needed.
func TestVanishedThirdWithAdjacentHashesIsDetectedWithinFiveSeconds(t *testing.T) {
	playSeeds(t, budget{seeds: testenv.Pick(2, 1), divisor: 1000}, func(seed uint64) string {
		w := newSettledWorld(seed, testenv.Pick(120, 500))
		byHash := func(a, b *Node) int { return cmp.Compare(xxhash.Sum64String(a.Name), xxhash.Sum64String(b.Name)) }
		if failure := checkDetection(t, w, selectThird(w, byHash), 5*time.Second); failure != "" {
			return failure
		}
		w.Run(10 * time.Second)
		if n := countMostLifelines(w); n > 15 {
			return fmt.Sprintf("a node still keeps %d lifelines", n)
		}
		return ""
	})
}

// countMostLifelines returns the largest number of lifelines that a node keeps or serves.
func countMostLifelines(w *World) (most int) {
	for _, n := range w.Alive() {
		most = max(most, len(n.watching), len(w.watchers[n.instance]))
	}
	return most
}

func TestIdleTrafficOfANodeDoesNotGrowBeyondSixteenNodes(t *testing.T) {
	t.Parallel()
	measure := func(nodes int) (lifelines int, requests float64) {
		w := newSettledWorld(1, nodes)
		before := w.requests
		w.Run(20 * time.Second)
		return countMostLifelines(w), float64(w.requests-before) / float64(nodes)
	}
	maxLifelines, maxRequests := measure(16)
	if maxLifelines != 15 {
		t.Errorf("16 nodes: %d lifelines; want one to each peer", maxLifelines)
	}
	for _, nodes := range []int{17, 32, 100} {
		if lifelines, requests := measure(nodes); lifelines > maxLifelines || requests > maxRequests {
			t.Errorf("%d nodes: %d lifelines and %g requests each; 16 nodes: %d and %g", nodes, lifelines, requests, maxLifelines, maxRequests)
		}
	}
}

func TestAReloadOfAllNodesCostsFewRequests(t *testing.T) {
	t.Parallel()
	w := newSettledWorld(1, 60)
	before := w.requests
	for _, n := range w.Alive() {
		n.roster.SetConfig(n.clock(), 7)
	}
	w.Run(10 * time.Second)

	if each := (w.requests - before) / len(w.nodes); each > 25 {
		t.Errorf("each node has sent %d requests", each)
	}
	for _, n := range w.Alive() {
		if slices.ContainsFunc(n.roster.Entries(), func(e roster.Entry) bool { return e.Config != 7 }) {
			t.Errorf("%s has missed a reload", n.Name)
		}
	}
}

// A node restarts with an empty disk every ten seconds, during an outage of a minute and until the
// end. Other nodes fall silent for good, and time out after 20 s. The receiver needs an eighth of the outage for the backlog.
func TestBacklogsDrainInOrderWhileSomeNodeIsAlwaysJoiningOrSilent(t *testing.T) {
	playSeeds(t, budget{seeds: 1, divisor: 1000}, func(seed uint64) string {
		nodes, c := testenv.Pick(24, 200), healthyConfig(seed)
		c.Keys, c.Interval = 4*nodes, 15*time.Second
		r := &deliveryRun{World: New(c), random: rand.New(rand.NewPCG(seed, 31))}
		policy := order.ForSamples(time.Hour)
		policy.PeerTimeout = 20 * time.Second
		r.Delivery = r.Deliver(DeliveryConfig{Policy: policy, Speedup: 8})
		r.StartSettled(nodes)
		r.Run(10 * time.Second)
		r.SetOutage(Refusing)
		for round := range 18 {
			if round == 6 {
				r.SetOutage(NoOutage)
			}
			serving := slices.DeleteFunc(r.listServing(), func(n *Node) bool { return n.paused })
			r.random.Shuffle(len(serving), func(i, j int) { serving[i], serving[j] = serving[j], serving[i] })
			serving[0].Leave()
			r.restartAfterExit(serving[0], true)
			if round == 0 || round == 1 {
				serving[1].Pause(time.Hour)
			}
			r.Run(10 * time.Second)
		}
		if len(r.rejected) > 0 {
			return r.FindLoss()
		}

		loss := r.findMissing(func(s *sample) bool { return r.stored[s.sampleID] || s.node.paused })
		return cmp.Or(r.FindDelay(), loss)
	})
}
