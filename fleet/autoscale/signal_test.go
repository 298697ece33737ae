package autoscale

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	mib   = 1 << 20
	seeds = 12
)

// A model is a cluster without load balancing. Targets go to nodes by rendezvous hashing. A heap
// shrinks half a minute after its series have gone.
type model struct {
	seed         uint64
	limit, fixed int64
	seriesBytes  int64
	targets      []int // series of each
	nodes        int

	now      time.Time
	restarts uint64
	heaps    map[int][]int64 // by node, at the last polls
	rejected int             // targets at the last poll
	signal   signal
}

// newModel returns a cluster of three nodes, whose targets fill the room of about the given number.
func newModel(seed uint64, nodesFull float64) *model {
	rnd := rand.New(rand.NewPCG(seed, 1))
	m := &model{
		seed:        seed,
		limit:       (75 + rnd.Int64N(75)) * mib,
		fixed:       (10 + rnd.Int64N(15)) * mib,
		seriesBytes: 100 + rnd.Int64N(150),
		nodes:       3,
		now:         time.Unix(1e9, 0),
		heaps:       map[int][]int64{},
	}

	mean := int((targetUsage*float64(m.limit) - float64(m.fixed)) / float64(m.seriesBytes) / 60)
	for range int(60 * nodesFull) {
		m.targets = append(m.targets, mean/2+rnd.IntN(mean))
	}
	return m
}

func (m *model) findOwner(target int) (node int) {
	var best uint64
	for n := range m.nodes {
		if weight := rand.NewPCG(m.seed<<32|uint64(target), uint64(n)).Uint64(); weight > best {
			node, best = n, weight
		}
	}
	return node
}

// measure returns the usage of the nodes.
func (m *model) measure() []usage {
	heaps := make([]int64, m.nodes)
	costs := make([][]status.Cost, m.nodes)
	m.rejected = 0
	for i, series := range m.targets {
		n := m.findOwner(i)
		bytes := int64(series) * m.seriesBytes
		if m.fixed+heaps[n]+bytes > m.limit {
			costs[n] = append(costs[n], status.Cost{RejectedBytes: int64(series) * chargedSeriesBytes})
			m.rejected++
			continue
		}
		heaps[n] += bytes
		costs[n] = append(costs[n], status.Cost{Series: series})
	}

	usages := make([]usage, m.nodes)
	for n := range usages {
		m.heaps[n] = append(m.heaps[n][max(len(m.heaps[n])-2, 0):], heaps[n])
		usages[n] = usage{Limit: m.limit, Fixed: m.fixed, Heap: m.fixed + slices.Max(m.heaps[n]), Served: time.Hour}
		usages[n].addTargets(costs[n])
	}
	return usages
}

// run polls for d, and returns the signals. fault may change each poll. If follows is set, the size
// of the cluster follows the signal.
func (m *model) run(d time.Duration, follows bool, fault func(*cluster)) (needed []int) {
	for range d / (15 * time.Second) {
		m.now = m.now.Add(15 * time.Second)
		c := cluster{now: m.now, usages: m.measure(), serving: m.nodes, period: time.Minute, settle: 30 * time.Second}
		c.members = m.restarts<<32 | uint64(m.nodes)
		if fault != nil {
			fault(&c)
		}

		m.signal = decide(m.signal, c)
		needed = append(needed, m.signal.Needed)
		if follows {
			m.nodes = m.signal.Needed
		}
	}
	return needed
}

func TestClusterThatFollowsTheSignalGrowsAndShrinksWithoutOscillation(t *testing.T) {
	for seed := range uint64(seeds) {
		m := newModel(seed, 6.4)
		all := m.targets
		m.targets = all[:len(all)/4]
		m.run(10*time.Minute, true, nil)
		original := m.nodes

		m.targets = all
		m.run(5*time.Minute, true, nil)
		if m.rejected > 0 || m.nodes > 10 {
			t.Errorf("seed %d: after five minutes, %d nodes reject %d targets", seed, m.nodes, m.rejected)
		}

		m.run(10*time.Minute, true, nil)
		if steady := slices.Compact(m.run(30*time.Minute, true, nil)); len(steady) > 1 {
			t.Errorf("seed %d: a constant load gives %v", seed, steady)
		}

		m.targets = all[:len(all)/4]
		for range 15 * 4 {
			before := m.nodes
			m.run(15*time.Second, true, nil)
			if m.rejected > 0 || m.nodes > before || m.nodes < before-1 {
				t.Fatalf("seed %d: from %d to %d nodes, with %d rejected targets", seed, before, m.nodes, m.rejected)
			}
		}
		if m.nodes != original {
			t.Errorf("seed %d: %d nodes at the end; want %d", seed, m.nodes, original)
		}
	}
}

func TestSignalHardlyDependsOnTheSizeOfTheCluster(t *testing.T) {
	for seed := range uint64(seeds) {
		var needed []int
		for _, size := range []int{1, 3, 8, 14} {
			m := newModel(seed, 2+float64(seed)/10)
			m.nodes = size
			m.run(20*time.Minute, false, nil)
			needed = append(needed, m.signal.Needed)
		}
		if slices.Max(needed)-slices.Min(needed) > 1 {
			t.Errorf("seed %d: %v", seed, needed)
		}
	}
}

// Load balancing keeps the busiest node within a tenth of the mean.
func TestNeededNodesHoldTheLoadAfterACrash(t *testing.T) {
	for seed := range uint64(seeds) {
		m := newModel(seed, 1+float64(seed)/5)
		m.run(15*time.Minute, true, nil)

		var bytes int64
		for _, series := range m.targets {
			bytes += int64(series) * m.seriesBytes
		}
		if busiest := m.fixed + bytes/int64(m.nodes-1)*11/10; busiest > m.limit {
			t.Errorf("seed %d: one of %d nodes needs %d bytes of %d", seed, m.nodes-1, busiest, m.limit)
		}
	}
}

func TestSignalRisesButNeverFallsDuringFaults(t *testing.T) {
	f := func(name string, fault func(*model, *cluster)) {
		t.Helper()
		for seed := range uint64(seeds / 3) {
			m := newModel(seed, 8)
			all := m.targets
			m.targets = all[:len(all)/2]
			m.run(10*time.Minute, true, nil)
			before := m.nodes

			m.targets = all[:10]
			needed := m.run(20*time.Minute, false, func(c *cluster) { fault(m, c) })
			if slices.Min(needed) < before {
				t.Errorf("%s, seed %d: from %d to %d", name, seed, before, slices.Min(needed))
			}

			m.targets = all
			m.run(2*time.Minute, false, func(c *cluster) { fault(m, c) })
			if m.signal.Needed <= before {
				t.Errorf("%s, seed %d: %d nodes reject targets, and the signal is %d", name, seed, before, m.signal.Needed)
			}
		}
	}

	f("backlog", func(_ *model, c *cluster) { c.usages[0].Obstacle = "a has a backlog" })
	f("aside", func(_ *model, c *cluster) { c.usages[0] = usage{Limit: 1, Obstacle: "a does not serve"} })
	f("silent", func(_ *model, c *cluster) { c.usages, c.silent = c.usages[1:], []string{"a"} })
	f("rolling restart", func(m *model, c *cluster) {
		m.restarts = uint64(c.now.Unix() / 150)
		c.members = m.restarts << 32
	})
}

func TestRejectionsRaiseTheSignalOnlyIfMoreNodesCanHelp(t *testing.T) {
	f := func(want int, reason string, fault func(*cluster)) {
		t.Helper()
		m := newModel(1, 1.5)
		m.run(5*time.Minute, false, nil)
		m.run(2*time.Minute, false, fault)
		if s := m.signal; s.Needed != want || !strings.Contains(s.Reason, reason) {
			t.Errorf("got %d, %q; want %d, %q", s.Needed, s.Reason, want, reason)
		}
	}
	reject := func(bytes int64) func(*cluster) {
		return func(c *cluster) { c.usages[0].addTargets([]status.Cost{{RejectedBytes: bytes}}) }
	}

	f(3, "3 nodes hold the load", nil)
	f(4, "1 target is rejected for memory", reject(mib))
	f(3, "too large for the memory of a node", reject(1000*mib))
	f(6, "", func(c *cluster) { c.quorum = 5 })
	f(3, "leaves no room", func(c *cluster) {
		for i := range c.usages {
			c.usages[i].Fixed = c.usages[i].Limit
		}
	})
}

func TestSignalDoesNotReturnToASizeThatRejectedTheSameLoad(t *testing.T) {
	m := newModel(1, 1.5)
	rejectWithThree := func(c *cluster) {
		if c.serving == 3 {
			c.usages[0].addTargets([]status.Cost{{RejectedBytes: mib}})
		}
	}

	if needed := slices.Compact(m.run(time.Hour, true, rejectWithThree)); !slices.Equal(needed, []int{3, 4}) {
		t.Errorf("the signals are %v", needed)
	}
}

// The figures are measured: each node had 162,000 series before.
func TestUnusedCapacityAfterAPeakIsNoDemand(t *testing.T) {
	u := usage{Limit: 42 * mib, Fixed: 7 * mib, Heap: 17 * mib, Series: 40_000, MostSeries: 162_000, Served: time.Hour}
	sum := sumUsage([]usage{u, u, u})
	if needed := countNodes(sum.held, sum.room); needed != 2 {
		t.Errorf("%d nodes are needed; want 2", needed)
	}
}
