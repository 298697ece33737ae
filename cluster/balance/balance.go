// Package balance decides which keys nodes lend each other, so that each node has its fair share of
// the load and not just of the number of targets.
//
// Each node reports its load by arc, the range of keys that one of its ring tokens serves. Plan
// returns Moves, each of which becomes one owner.Loan: a token for another node at the end of a run
// of keys. That node takes over the arc from its start up to the new token.
//
//	token ├──── run ────┼ heavy target ┼── run ──┤ token
//	                    ▲ a loan here moves the first run, and no other
//
// A loan is a token that a node holds in addition to its own, between two effective times, so that
// load can move in small amounts. This package only computes plans. Package balancer polls the nodes
// for their loads, and has the holders announce the loans.
//
// Load has two dimensions: series in memory, and samples per second. The limit on series is
// stricter, because a node that runs out of memory is killed. Logs and profiles have neither, so
// they count as the metrics that would use the same memory and CPU time: see Others.
//
// A heavy target is large enough to be placed individually. Plan first assigns a destination to
// each heavy target. Then the busiest nodes shed the runs with the most benefit per moved target,
// which also makes room for heavy targets. Finally, heavy targets move if their destination has
// room. The others wait for a later plan, which computes the same destinations, because plans keep
// no state.
//
// Fair shares are proportional to the capacity of nodes. A node that is still short of memory
// receives no targets and sheds some of its own, regardless of the load of the others.
//
// With a locality, each zone gets a separate plan; zones.go plans the moves between zones.
//
// Invariant: a plan never leaves a node busier than both the previous maximum and receiveLimit
// (with zones, overflowAt).
//
// Invariant: equal arguments give equal plans.
package balance

import (
	"cmp"
	"slices"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// Trigger is the load, as a multiple of a fair share, above which targets are moved.
// It is just below 1.05, the most that a node should have once the plans have settled.
const Trigger = 1.045

// Further thresholds, as multiples of a fair share.
// The limits for nodes are below Trigger, so that a small change of the load after a plan does
// not cause another one.
const (
	shedAbove    = 1.035 // once a plan is triggered, a node with more load sheds targets
	shedTo       = 1.015 // it sheds down to this load
	receiveLimit = 1.04  // other nodes receive targets up to this load

	// A smaller target fits easily between shedTo and receiveLimit, and needs no place of its own.
	heavyThreshold = 0.01 // a target with more load is a heavy target
)

const (
	// Series have the stricter limit, because a node that runs out of memory is killed.
	sampleTolerance = 1.1 // factor by which samples may be more uneven than series

	// Each move costs a handover, so plans take small steps. A full node cannot wait for many plans. With few
	// targets, the fraction alone would allow no move or swap.
	moveBudget     = 0.02 // largest fraction of all targets that one plan moves
	fullMoveBudget = 0.1  // the same while a node is full
	minMoveBudget  = 6    // number of targets that a plan may always move

	// Without minBenefit, a load that cannot be balanced would keep moving targets for negligible gains.
	minBenefit = 0.2 // least ratio of the excess load removed to the fraction of targets moved

	// Load has two dimensions, so the least loaded node is not always the best. Trying all nodes would make
	// plans slow in a large cluster.
	maxRecipients = 8 // number of least loaded nodes that are considered for each move
)

// A Load is series in memory, and samples per second.
type Load [2]float64

// Measured costs of metrics: see the scenarios million and rw1 in docs/dev/benchmarks.md.
const (
	seriesMemory = 100    // bytes
	sampleCPU    = 0.7e-6 // seconds
)

// Others returns the load of logs and profiles, given their memory in bytes and their CPU time in
// seconds per second. Both are estimated from line or byte counts and not measured, so all nodes
// agree on them, and a noisy neighbour causes no moves.
func Others(memory, cpu float64) Load { return Load{memory / seriesMemory, cpu / sampleCPU} }

// Plus returns the sum of two loads.
func (l Load) Plus(o Load) Load { return Load{l[0] + o[0], l[1] + o[1]} }

func (l Load) minus(o Load) Load { return Load{l[0] - o[0], l[1] - o[1]} }

// ratioTo returns l as a multiple of a fair share, in the dimension where that is greater.
func (l Load) ratioTo(fair Load) float64 {
	return max(l[0]/max(fair[0], 1e-9), l[1]/max(fair[1], 1e-9))
}

// A Node is a serving node with the arcs that it owns.
type Node struct {
	Name     string
	Capacity float64 // relative weight of its fair share; 0 means 1
	Memory   float64 // its memory use, on a scale on which it is full above FullAt; 0: not known
	Zone     string  // "": it has none, or zones are ignored
	Arcs     []Arc
}

// An Arc is the range of keys that one token serves, clockwise.
type Arc struct {
	Runs []Run `json:"r"`
	Held bool  `json:"h,omitempty"` // it moved recently, and must not move again yet

	Zone string `json:"z,omitempty"` // of its targets, as in owner.Token
}

// Fixed returns an arc that stands for a load that cannot move.
func Fixed(l Load) Arc { return Arc{Held: true, Runs: []Run{{Load: l}}} }

// A Run is a sequence of adjacent keys.
type Run struct {
	End     owner.Key `json:"e,string"` // the last key
	Targets int       `json:"n"`
	Load    Load      `json:"l"`
}

// A Move transfers the keys of an arc up to At to another node.
type Move struct {
	At       owner.Key `json:"at,string"`
	From, To string
	Targets  int
	Load     Load
	Zone     string `json:",omitempty"` // as in Arc
}

// Token returns the token that To gets.
func (m Move) Token() owner.Token { return owner.Token{At: m.At, Zone: m.Zone} }

// An OversizedTarget is a target whose load exceeds the fair share of every node, so no placement balances it.
type OversizedTarget struct {
	Key   owner.Key
	Node  string
	Load  Load
	Share float64 // as a multiple of the largest fair share
}

// An Advice is the result of Plan.
type Advice struct {
	Busiest          string
	Worst            float64 // load of the busiest node, as a multiple of its fair share; OversizedTargets are capped at a fair share
	After            float64 // the same after the moves
	Loads            []Share // current load of each node, including the whole load of OversizedTargets
	Moves            []Move
	OversizedTargets []OversizedTarget
	Busy             []string // nodes that the moves relieve, busiest first; other nodes shed only to make room
	Full             []string // nodes that are short of memory
}

// Plan computes moves that bring the nodes closer to their fair shares. It returns no moves if the
// nodes are close enough, or if the benefit is too small.
func Plan(nodes []Node) Advice {
	if hasLocalArcs(nodes) {
		return planZones(nodes)
	}
	return planGroup(nodes)
}

// planGroup is Plan for nodes of which any may serve any arc.
func planGroup(nodes []Node) Advice {
	p := newPlan(nodes)
	advice := p.newAdvice()
	if len(nodes) <= 1 || advice.Worst <= Trigger {
		return advice
	}

	advice.Busy = p.listBusyNodes()
	before := p.excessLoad()

	// The destinations come first, so that shedding makes room there before the heavy targets move.
	p.assignHeavyTargets()
	p.shedLoad()

	// The wide margin comes first, because a move with the narrow one leaves the destination nearly as busy as
	// the donor was.
	p.moveHeavyTargets(0.1)
	if p.moved == 0 {
		p.moveHeavyTargets(0.02) // the destination can shed only to the donor, once the heavy target has left it
	}

	// The moves must be worth their cost, for the whole cluster or for its busiest node. One node
	// hardly changes the excess of a large cluster, so it has a condition of its own: each percent of
	// the targets that moves must lower its load by half a percent of its share.
	busiest := p.findBusiest(func(n *node) Load { return n.load })
	after := busiest.load.ratioTo(busiest.fair)
	fraction := float64(p.moved) / float64(p.targets)
	reducesExcess := before-p.excessLoad() >= minBenefit*fraction
	relievesBusiest := advice.Worst-after >= fraction/2
	isWorthwhile := reducesExcess || relievesBusiest
	if p.moved > 0 && isWorthwhile {
		advice.After = after
		advice.Moves = p.moves
	}
	return advice
}

// newAdvice returns an Advice with the current loads of p and no moves.
func (p *plan) newAdvice() Advice {
	advice := Advice{OversizedTargets: p.oversizedTargets, Loads: p.loads, Full: p.listFullNodes()}
	if p.targets < len(p.nodes) {
		advice.OversizedTargets = nil // a target of any size exceeds the share of a node
	}

	if len(p.nodes) > 0 {
		busiest := p.findBusiest(func(n *node) Load { return n.load })
		advice.Busiest = busiest.Name
		advice.Worst = busiest.load.ratioTo(busiest.fair)
		advice.After = advice.Worst
	}
	return advice
}

// A plan is the working state of Plan.
type plan struct {
	nodes            []*node
	heavy            []*heavyTarget
	oversizedTargets []OversizedTarget
	loads            []Share
	worst            float64 // initial load of the busiest node, ignoring its free memory
	targets          int     // total over all nodes
	moved            int     // targets moved so far
	moves            []Move

	hasFullNode bool
}

// A node is the state of a Node during planning.
type node struct {
	*Node
	fair      Load // its fair share
	load      Load // including the moves so far
	projected Load // load as if all heavy targets were at their destinations
	heavy     Load // load of the heavy targets whose destination it is
	arcs      []*arc
	full      bool // it is short of memory
	shedding  bool // it has exceeded shedAbove
	exhausted bool // it has no useful move left
}

// An arc is the state of an Arc during planning.
type arc struct {
	runs  []Run
	heavy []*heavyTarget
	zone  string
	held  bool
	first int // the runs before this index have moved
	last  int // the runs from this index on wait for a heavy target to move
}

// sumRuns returns the totals of a.runs[a.first:end].
func (a *arc) sumRuns(end int) (load Load, targets int) {
	for _, r := range a.runs[a.first:end] {
		load = load.Plus(r.Load)
		targets += r.Targets
	}
	return load, targets
}

// newPlan returns a plan without moves.
func newPlan(nodes []Node) *plan {
	p := &plan{}
	var total Load
	var capacity, greatest float64
	for i := range nodes {
		n := &node{Node: &nodes[i]}
		for _, a := range n.Arcs {
			n.arcs = append(n.arcs, &arc{runs: slices.Clone(a.Runs), zone: a.Zone, held: a.Held, last: len(a.Runs)})
			for _, r := range a.Runs {
				total = total.Plus(r.Load)
				p.targets += r.Targets
			}
		}
		capacity += cmp.Or(n.Capacity, 1)
		greatest = max(greatest, cmp.Or(n.Capacity, 1))
		p.nodes = append(p.nodes, n)
	}

	if len(nodes) == 0 {
		return p
	}

	// The reported loads include the whole load of OversizedTargets, so they are computed before the capping.
	for _, n := range p.nodes {
		load := Load{}
		for _, a := range n.arcs {
			whole, _ := a.sumRuns(len(a.runs))
			load = load.Plus(whole)
		}
		p.loads = append(p.loads, Share{n.Name, load.ratioTo(fairShare(total, cmp.Or(n.Capacity, 1)/capacity))})
	}

	total = p.capOversizedTargets(total, greatest/capacity)
	mean := fairShare(total, 1/float64(len(nodes)))

	for _, n := range p.nodes {
		n.fair = fairShare(total, cmp.Or(n.Capacity, 1)/capacity)
		n.measureArcs(mean)
		for _, a := range n.arcs {
			p.heavy = append(p.heavy, a.heavy...)
		}

		n.projected = n.load
		p.worst = max(p.worst, n.load.ratioTo(n.fair))
		n.reduceShareIfFull()
		p.hasFullNode = p.hasFullNode || n.full
	}
	return p
}

// measureArcs adds up the load of n, and finds the heavy targets of its arcs. mean is the fair share
// of an average node.
func (n *node) measureArcs(mean Load) {
	for _, a := range n.arcs {
		for i, r := range a.runs {
			n.load = n.load.Plus(r.Load)
			if r.Targets == 1 && r.Load.ratioTo(mean) > heavyThreshold {
				a.heavy = append(a.heavy, &heavyTarget{arc: a, run: i, load: r.Load, owner: n, dest: n})
			}
		}
	}
}

// fairShare returns a fraction of the total load, with the tolerance for samples applied.
func fairShare(total Load, fraction float64) Load {
	return Load{total[0] * fraction, total[1] * fraction * sampleTolerance}
}

// capOversizedTargets caps the load of each target at the largest fair share, which is the given fraction of
// the total. So the remaining load is balanced among the other nodes. It returns the new total.
func (p *plan) capOversizedTargets(total Load, fraction float64) Load {
	for range 20 { // capping reduces the total, and so the shares
		fair := fairShare(total, fraction)
		capped := false
		for _, n := range p.nodes {
			for _, a := range n.arcs {
				for i := range a.runs {
					r := &a.runs[i]

					// The shares only approach their limit, so the loop needs a tolerance to end early.
					if r.Targets != 1 || r.Load.ratioTo(fair) <= 1.001 {
						continue
					}

					p.recordOversizedTarget(n.Name, *r, r.Load.ratioTo(fair))
					limited := Load{min(r.Load[0], fair[0]), min(r.Load[1], fair[1])}
					total = total.minus(r.Load.minus(limited))
					r.Load = limited
					capped = true
				}
			}
		}

		if !capped {
			break
		}
	}
	return total
}

// recordOversizedTarget records an OversizedTarget once, with its load before capping.
func (p *plan) recordOversizedTarget(name string, r Run, share float64) {
	if !slices.ContainsFunc(p.oversizedTargets, func(g OversizedTarget) bool { return g.Key == r.End }) {
		p.oversizedTargets = append(p.oversizedTargets, OversizedTarget{Key: r.End, Node: name, Load: r.Load, Share: share})
	}
}

// findBusiest returns the node with the greatest load, as a multiple of its share.
func (p *plan) findBusiest(load func(*node) Load) *node {
	return slices.MaxFunc(p.nodes, func(a, b *node) int {
		return cmp.Compare(load(a).ratioTo(a.fair), load(b).ratioTo(b.fair))
	})
}

// listBusyNodes returns the names of the nodes above shedAbove, the busiest first.
func (p *plan) listBusyNodes() (names []string) {
	byLoad := func(a, b *node) int { return cmp.Compare(b.load.ratioTo(b.fair), a.load.ratioTo(a.fair)) }
	for _, n := range slices.SortedStableFunc(slices.Values(p.nodes), byLoad) {
		if n.load.ratioTo(n.fair) > shedAbove {
			names = append(names, n.Name)
		}
	}
	return names
}

// excessLoad returns the projected load above shedTo, as a fraction of all load.
func (p *plan) excessLoad() (sum float64) {
	for _, n := range p.nodes {
		sum += max(0, n.projected.ratioTo(n.fair)-shedTo)
	}
	return sum / float64(len(p.nodes))
}

// moveRuns moves the remaining runs of an arc before end, including their heavy targets.
func (p *plan) moveRuns(from *node, a *arc, end int, to *node) {
	load, targets := a.sumRuns(end)
	for _, r := range a.heavy {
		switch {
		case r.run < a.first || r.run >= end:
		case r.isMovePending(): // projected already counts it at its destination
			from.projected = from.projected.Plus(r.load)
			to.projected = to.projected.minus(r.load)
			r.owner = to
		default:
			r.owner = to
			r.dest = to
		}
	}

	p.moves = append(p.moves, Move{
		At:      a.runs[end-1].End,
		From:    from.Name,
		To:      to.Name,
		Targets: targets,
		Load:    load,
		Zone:    a.zone,
	})
	p.moved += targets
	a.first = end

	from.load = from.load.minus(load)
	from.projected = from.projected.minus(load)
	to.load = to.load.Plus(load)
	to.projected = to.projected.Plus(load)
}
