package balance

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"strconv"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

// A testCluster holds nodes and their targets.
type testCluster struct {
	now     time.Time
	view    owner.View
	targets []Cost
}

// sizeDistributions has functions that return the size of a target from its rank.
var sizeDistributions = map[string]func(rank, targets int) float64{
	"equal":    func(int, int) float64 { return 1000 },
	"zipf 0.8": func(rank, _ int) float64 { return 1e6 / math.Pow(float64(rank+1), 0.8) },
	"zipf 1.1": func(rank, _ int) float64 { return 1e6 / math.Pow(float64(rank+1), 1.1) },
	"giant": func(rank, targets int) float64 {
		if rank == 0 {
			return 1000 * float64(targets) // newTestCluster caps it
		}
		return 1000
	},
}

// newTestCluster returns a cluster in which no target exceeds maxShare times a fair share.
func newTestCluster(seed uint64, nodes, targets int, mix string, maxShare float64) *testCluster {
	rnd := rand.New(rand.NewPCG(seed, 7))
	w := &testCluster{now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	var members []owner.Member
	for i := range nodes {
		members = append(members, owner.Member{Name: fmt.Sprintf("divvy-%03d", i)})
	}
	w.view = owner.NewView(members...)
	series := make([]float64, targets)
	for i := range series {
		series[i] = sizeDistributions[mix](i, targets)
	}
	for range 20 {
		total := 0.0
		for _, s := range series {
			total += s
		}
		for i := range series {
			series[i] = min(series[i], max(maxShare*total/float64(nodes), 1))
		}
		if mix == "equal" {
			break
		}
	}
	for _, s := range series {
		w.targets = append(w.targets, Cost{Key: owner.Key(rnd.Uint64()), Load: Load{s, s / 30}})
	}
	return w
}

// maxLoadRatio returns the load of the busiest node divided by the mean.
func (tc *testCluster) maxLoadRatio() float64 {
	load, total := map[string]float64{}, 0.0
	for _, t := range tc.targets {
		m, _ := tc.view.Owner(t.Key, tc.now)
		load[m.Name] += t.Load[0]
		total += t.Load[0]
	}
	most := 0.0
	for _, l := range load {
		most = max(most, l)
	}
	return most / total * float64(tc.view.Size(tc.now))
}

// seedCount returns the number of seeds for each case. BALANCE_N overrides it.
func seedCount(t *testing.T) uint64 {
	if n, err := strconv.ParseUint(os.Getenv("BALANCE_N"), 10, 64); err == nil {
		return n
	}
	if testenv.IsShort(t) {
		return 1
	}
	return testenv.Pick[uint64](2, 20)
}

func TestLoadsBecomeEven(t *testing.T) {
	f := func(nodes, targets int, mix string) {
		t.Helper()
		for seed := range seedCount(t) {
			w := newTestCluster(seed+1, nodes, targets, mix, 0.9)
			before := w.maxLoadRatio()
			o := Settle(w.view, w.now, w.targets, nil)
			w.view, w.now = o.View, w.now.Add(time.Hour)
			after := w.maxLoadRatio()
			if after > 1.0501 || o.Most > max(targets/50, minMoveBudget)+1 {
				t.Errorf("%d nodes, %d targets, %s, seed %d: from %.2f to %.3f after %d plans of up to %d targets", nodes, targets, mix, seed+1, before, after, o.Plans, o.Most)
			}
			t.Logf("%3d nodes, %6d targets, %-8s: from %.2f to %.3f, %3d plans, %4.1f %% moved, at most %.2f %%, %d loans",
				nodes, targets, mix, before, after, o.Plans, 100*float64(o.Moved)/float64(targets), 100*float64(o.Most)/float64(targets), len(w.view.Loans()))
		}
	}
	for _, mix := range []string{"equal", "giant", "zipf 0.8", "zipf 1.1"} {
		f(3, 200, mix)
		f(10, 200, mix)
		f(10, 2000, mix)
		f(30, 20_000, mix)
	}
}

// For any input, a plan terminates, stays within its budget, and does not raise the maximum load.
func TestPlanNeverRaisesMaxLoad(t *testing.T) {
	for seed := range 300 * seedCount(t) {
		rnd := rand.New(rand.NewPCG(seed, 3))
		nodes, targets := make([]Node, 1+rnd.IntN(8)), 0
		load, total := map[string]Load{}, Load{}
		for i := range nodes {
			n := &nodes[i]
			n.Name = fmt.Sprint("node-", i)
			if rnd.IntN(4) == 0 {
				n.Capacity = 0.5 + 2*rnd.Float64()
			}
			for range rnd.IntN(30) {
				a := Arc{Held: rnd.IntN(5) == 0}
				for range 1 + rnd.IntN(4) {
					r := Run{End: owner.Key(rnd.Uint64()), Targets: 1 + rnd.IntN(3)*rnd.IntN(10)}
					r.Load = Load{math.Pow(10, 4*rnd.Float64()), math.Pow(10, 3*rnd.Float64())}
					a.Runs = append(a.Runs, r)
					targets += r.Targets
					load[n.Name], total = load[n.Name].Plus(r.Load), total.Plus(r.Load)
				}
				n.Arcs = append(n.Arcs, a)
			}
		}
		capacity := 0.0
		for _, n := range nodes {
			capacity += cmp.Or(n.Capacity, 1)
		}
		worst := func() (most float64) {
			for _, n := range nodes {
				most = max(most, load[n.Name].ratioTo(fairShare(total, cmp.Or(n.Capacity, 1)/capacity)))
			}
			return most
		}
		before, moved := worst(), 0
		advice := Plan(nodes)
		for _, m := range advice.Moves {
			load[m.From], load[m.To] = load[m.From].minus(m.Load), load[m.To].Plus(m.Load)
			moved += m.Targets
		}
		if after := worst(); after > before+1e-9 || advice.After > advice.Worst || moved > max(targets/50, minMoveBudget)+1 {
			t.Errorf("seed %d: %d targets of %d move, the worst goes from %.3f to %.3f", seed, moved, targets, before, after)
		}
	}
}

// Each log uses the same memory regardless of its line rate. Both memory and lines are balanced,
// with and without metrics.
func TestLogsBecomeEvenToo(t *testing.T) {
	f := func(nodes, targets, logs int) {
		t.Helper()
		w := newTestCluster(3, nodes, targets, "zipf 0.8", 0.9)
		rnd := rand.New(rand.NewPCG(8, 9))
		for i := range logs {
			lines := 200 / math.Pow(float64(i+1), 0.8)
			w.targets = append(w.targets, Cost{Key: owner.Key(rnd.Uint64()), Load: Others(40_000, 10e-6*lines)})
		}
		o := Settle(w.view, w.now, w.targets, nil)
		t.Logf("%d nodes, %d targets, %d logs: from %.2f to %.3f after %d plans", nodes, targets, logs, o.Before, o.Worst, o.Plans)
		if o.Worst > 1.05 {
			t.Errorf("%d nodes, %d targets, %d logs: the busiest has %.2f times its share", nodes, targets, logs, o.Worst)
		}
	}
	f(3, 0, 300)
	f(10, 0, 2000)
	f(10, 2000, 2000)
}

func BenchmarkPlan100NodesMillionTargets(b *testing.B) {
	w := newTestCluster(1, 100, 1_000_000, "zipf 0.8", 0.9)
	nodes := Survey(w.view, w.now, w.now, w.targets)
	for b.Loop() {
		Plan(nodes)
	}
}
