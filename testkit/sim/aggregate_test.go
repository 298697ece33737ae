package sim

import (
	"cmp"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/metrics/aggregate/sharding"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	rules "github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/testkit/testenv"
)

const podInterval = 5 * time.Second

// A pod exposes a classic histogram, a native histogram and a gauge.
type pod struct {
	key      owner.Key
	isPushed bool // through a load balancer
	hasEnded bool

	low, high, count, native, gauge wire.Series
	fast, slow                      float64 // the observations in its two buckets
}

// newAggregation returns a settled cluster whose shards run, and which has no pods yet.
func newAggregation(seed uint64, standAside bool) *aggregation {
	r := &deliveryRun{random: rand.New(rand.NewPCG(seed, 58))}
	c := healthyConfig(seed)
	c.Keys, c.Interval = 4, 15*time.Second
	if standAside {
		c.Keys, c.Interval = 40, 10*time.Second
		c.StandAside = true
	}
	r.World = New(c)
	if options.single && testing.Verbose() {
		r.trace = func(text string) { fmt.Println(r.formatTime(r.now), text) }
	}

	latency := time.Duration(r.random.IntN(400)) * time.Millisecond
	r.Delivery = r.Deliver(DeliveryConfig{Policy: order.ForSamples(time.Hour), Speedup: 100, Latency: latency})
	r.startCluster(3 + r.random.IntN(2))

	a := &aggregation{
		deliveryRun: r,
		network:     rand.New(rand.NewPCG(seed, 59)),
		processes:   map[*Node]*aggregator{},
		files:       map[string][]byte{},
		handovers:   map[string][]byte{},
		series:      map[string]int{},
		descriptors: map[wire.GroupID]string{},
		raw:         map[wire.GroupID]map[uint64][]timedValue{},
		outputs:     map[outputID][]timedValue{},
	}
	a.pollProcesses()
	a.Run(2*aggregateInterval + aggregateDelay)
	return a
}

func (a *aggregation) identify(function rules.Function, pairs ...string) wire.Series {
	var id wire.Identity
	id.Compute(&rules.Rule{Without: []string{"pod"}, Function: function}, labels.FromStrings(pairs...), nil)
	a.descriptors[id.Group] = string(id.Descriptor)
	return id.Series
}

// startPod starts a pod of a service, whose counters begin at the given value.
func (a *aggregation) startPod(service int, start float64) *pod {
	p := &pod{key: owner.Key(a.random.Uint64()), isPushed: a.random.IntN(3) == 0, fast: start, slow: start}
	identify := func(function rules.Function, name string, more ...string) wire.Series {
		return a.identify(function, append(more, "__name__", name, "job", fmt.Sprint(service), "pod", fmt.Sprint(p.key))...)
	}
	p.low = identify(rules.ByName, "d_bucket", "le", "1")
	p.high = identify(rules.ByName, "d_bucket", "le", "+Inf")
	p.count = identify(rules.ByName, "d_count")
	p.gauge = identify(rules.Sum, "g")
	a.histograms = append(a.histograms, [3]wire.GroupID{p.low.Group, p.high.Group, p.count.Group})

	base := identify(rules.ByName, "n")
	p.native = wire.Series{Group: base.Group.ForHistogram(&histogram.FloatHistogram{}), Source: base.Source}
	a.descriptors[p.native.Group] = a.descriptors[base.Group]
	a.ratios = append(a.ratios, [2]wire.GroupID{p.count.Group, p.native.Group})

	a.after(time.Duration(a.random.Int64N(int64(podInterval))), func() { a.scrapePod(p) })
	return p
}

// startPods starts three old pods for each of three services, and waits for their first outputs.
func (a *aggregation) startPods() (pods []*pod) {
	for i := range 9 {
		pods = append(pods, a.startPod(i%3, 1e6))
	}
	a.Run(2*aggregateInterval + aggregateDelay)
	return pods
}

// scrapePod gives the next samples of a pod to each node that regards it as its own, or to any node.
func (a *aggregation) scrapePod(p *pod) {
	p.fast += 3
	p.slow += 2
	t := a.now.UnixMilli()
	count := p.fast + p.slow
	values := map[wire.Series]float64{p.low: p.fast, p.high: count, p.count: count, p.native: count, p.gauge: float64(a.random.IntN(9))}
	h := &histogram.FloatHistogram{Count: count, PositiveSpans: []histogram.Span{{Length: 2}}, PositiveBuckets: []float64{p.fast, p.slow}}

	nodes := slices.DeleteFunc(a.Alive(), func(n *Node) bool {
		m, _ := n.view.Owner(p.key, a.now)
		isOwner := m.Name == n.Name && !m.Peer
		return !n.isRunning() || a.processes[n] == nil || !(isOwner || p.isPushed)
	})
	if p.isPushed && len(nodes) > 0 {
		nodes = nodes[a.random.IntN(len(nodes)):][:1]
	}

	for _, series := range []wire.Series{p.low, p.high, p.count, p.native, p.gauge} {
		v := values[series]
		if p.hasEnded {
			v = staleMarker
		}
		for i, n := range nodes {
			if i == 0 {
				a.recordRaw(series, t, v)
			}
			if to := a.processes[n]; series == p.native && !p.hasEnded {
				to.node.AddHistogram(to.findInput(series), t, h)
			} else {
				to.node.Add(to.findInput(series), t, v)
			}
		}
	}

	if !p.hasEnded || len(nodes) == 0 {
		a.after(podInterval, func() { a.scrapePod(p) })
	}
}

// churnPods replaces an old pod, or resets its counters. The first pod of each service continues.
func (a *aggregation) churnPods(pods []*pod) {
	i := 3 + a.random.IntN(len(pods)-3)
	switch p := pods[i]; {
	case a.random.IntN(2) == 0:
		p.hasEnded = true
		pods[i] = a.startPod(i%3, 0)
	case p.fast >= 1e6: // the reset shows in every bucket
		p.fast, p.slow = 0, 0
	}
}

func (a *aggregation) hasComponent(host string) bool {
	p := a.processes[a.Node(host)]
	return a.HasProcess(host) || (p != nil && p.exists())
}

// changePlanned makes a join, a leave, a restart, loans, a reload or a short pause.
func (a *aggregation) changePlanned() {
	n := a.pickServing()
	host := nodeName(a.random.IntN(deliveryHosts))
	switch kind := a.random.IntN(7); {
	case kind == 0 && len(a.listServing()) > 0:
		a.lendShards()
	case kind == 1 || n == nil:
		if !a.hasComponent(host) && !slices.Contains(a.crashed, host) {
			a.Start(host)
		}
	case kind == 2:
		n.Leave()
	case kind == 3:
		a.processes[n].node.SetTiming(aggregateInterval, aggregateDelay)
		clear(a.processes[n].inputs)
	case kind == 4:
		n.Pause(time.Duration(a.random.Int64N(int64(2 * time.Second))))
	default:
		n.Leave()
		a.restartWhenEnded(n)
	}
}

// lendShards lends a random shard to a node.
func (a *aggregation) lendShards() {
	n := a.listServing()[0]
	key := sharding.ShardKey(fmt.Sprint("prometheus.aggregate.", a.World.cfg.Seed), a.random.IntN(aggregateShards))
	n.roster.Lend(n.clock(), n.clock().Add(5*time.Second), []owner.Key{key}, nil)
	n.performActions()
}

func (a *aggregation) restartWhenEnded(n *Node) {
	a.after(time.Second, func() {
		switch {
		case a.Node(n.Host) != n:
		case a.hasComponent(n.Host):
			a.restartWhenEnded(n)
		default:
			a.Start(n.Host)
		}
	})
}

// settle ends the faults, and returns the time up to which all outputs must be written.
func (a *aggregation) settle() (end int64) {
	a.SetOutage(NoOutage)
	a.Cut(nil)
	a.Repair()
	a.Run(70 * time.Second)
	return a.now.Add(-2 * aggregateInterval).UnixMilli()
}

func (a *aggregation) toggleOutage() {
	switch a.random.IntN(4) {
	case 0:
		a.beginOutage()
	case 1:
		a.SetOutage(NoOutage)
	}
}

// A lost response to a handover ends the run if the owner changes again at once. So a history has
// either lost messages or bursts of changes.
func playPlannedAggregation(seed uint64) string {
	standsAside := seed%32 == 0
	a := newAggregation(seed, standsAside)
	isLossy := a.random.IntN(2) == 0
	if isLossy {
		a.requestLoss = 0.1
	}
	pods := a.startPods()

	if standsAside {
		a.BlockTargets(a.pickServing().Host, 1)
		a.Run(takeover)
		if a.countSteps() == 0 {
			return "no node has stood aside"
		}
	}
	for range 2 + a.random.IntN(4) {
		a.toggleOutage()
		a.churnPods(pods)
		if !standsAside {
			a.changePlanned()
		}
		if isLossy {
			a.Run(20 * time.Second)
		}
		a.runUpTo(a.random, 12*time.Second)
	}

	a.settle()
	if a.FindUnsent() != "" {
		a.Run(order.DefaultTimeout) // a queue may wait that long for a node that has left
	}

	end := a.now.Add(-2 * aggregateInterval).UnixMilli()
	return cmp.Or(a.failure, a.checkExact(end), a.checkNoSpike(), a.checkBuckets(), a.checkMatches(), a.checkLaws())
}

// killNode returns the time for which the crash may miscount, which is 0 unless it hits a write.
func (a *aggregation) killNode(n *Node) (tolerance int64) {
	n.Kill()
	if a.now.Sub(a.processes[n].lastWrite) < 2*time.Second {
		return aggregateInterval.Milliseconds()
	}
	return 0
}

func playCrashedAggregation(seed uint64) string {
	a := newAggregation(seed, false)
	a.startPods()
	a.toggleOutage()
	n := a.pickServing()
	if a.random.IntN(2) == 0 {
		a.Start(nodeName(deliveryHosts))
	}
	a.runUpTo(a.random, 12*time.Second)

	tolerance := a.killNode(n)
	a.runUpTo(a.random, 20*time.Second)
	if a.random.IntN(2) == 0 {
		a.Start(n.Host)
	}

	end := a.settle()
	return cmp.Or(a.failure, a.checkTotals(end, tolerance), a.checkNoSpike(), a.checkBuckets(), a.checkMatches(), a.FindDelay())
}

// All nodes stop or are killed together, and start one after the other with their disks.
func playRestartedAggregation(seed uint64) string {
	a := newAggregation(seed, false)
	a.startPods()
	a.runUpTo(a.random, aggregateInterval)

	var tolerance int64
	nodes := a.Alive()
	isKilled := a.random.IntN(2) == 0
	for _, n := range nodes {
		if isKilled {
			tolerance = max(tolerance, a.killNode(n))
		} else {
			n.Leave()
		}
	}

	a.Run(20 * time.Second)
	for _, n := range nodes {
		a.runUpTo(a.random, 4*time.Second)
		a.Start(n.Host)
	}

	end := a.settle()
	if !isKilled && len(a.outputs) != len(a.raw) {
		a.failf("%d groups have %d output series after a clean stop", len(a.raw), len(a.outputs))
	}
	return cmp.Or(a.failure, a.checkTotals(end, tolerance), a.checkNoSpike(), a.checkBuckets(), a.checkMatches(), a.FindDelay())
}

func playFaultyAggregation(seed uint64) string {
	a := newAggregation(seed, false)
	a.requestLoss = 0.1
	pods := a.startPods()
	backups := map[string][]byte{}

	for range 3 + a.random.IntN(6) {
		n := a.pickServing()
		switch kind := a.random.IntN(8); {
		case kind < 2:
			a.crashOrRestart()
		case n == nil || kind == 2:
			a.changePlanned()
		case kind == 3:
			n.Pause(drawPause(a.random) / 3)
		case kind == 4:
			a.Cut(func(x, y string) bool { return (x == n.Host) != (y == n.Host) })
		case kind == 5:
			n.StepClock(time.Duration(a.random.IntN(8000)-4000) * time.Millisecond)
		case kind == 6:
			backups[n.Host] = a.files[n.Host]
		default:
			a.Cut(nil)
		}

		for _, host := range a.crashed {
			a.files[host] = backups[host]
		}
		a.churnPods(pods)
		a.runUpTo(a.random, 20*time.Second)
	}

	a.settle()
	return cmp.Or(a.failure, a.checkNoSpike(), a.FindDelay())
}

func TestAggregatesObeyTheirLaws(t *testing.T) {
	histories := []func(uint64) string{
		playPlannedAggregation, playCrashedAggregation, playPlannedAggregation, playFaultyAggregation,
		playPlannedAggregation, playRestartedAggregation, playCrashedAggregation, playFaultyAggregation,
	}
	forEachSeed(t, testenv.Pick(80, 2000), func(seed uint64) string { return histories[seed%8](seed) }, 368, 933, 1112, 1658)
}
