// Package balance decides which keys nodes lend each other, so that each carries
// its fair share of the load and not just of the number of targets.
//
// Each node says what it owns, arc by arc: the keys that one of its tokens serves.
// Plan answers with Moves, each of which is one owner.Loan: a token for another
// node at the end of some runs of an arc, which takes them over from the arc's
// beginning on.
//
//	token ├──── run ────┼ rock ┼── run ──┤ token
//	                    ▲ a loan here moves the first run, and no other
//
// Two loads count, the series that a node holds in memory and the samples that it
// takes in each second. The first is the strict one, because memory kills. Logs and
// profiles have neither, so they count as the metrics that would cost the same memory
// and the same CPU time: see Others. A rock
// is a target so heavy that it is placed by itself. Plan first finds out where the
// rocks are to be. Then the busiest nodes give away what relieves them most for each
// target that moves, also to make room for rocks. At last rocks move where there is
// room by now; others wait for another plan, which comes to the same places again,
// since nothing is remembered from one to the next.
//
// Fair shares follow the capacity of nodes. One that is short of memory all the same,
// takes nothing and gives some of its own, whatever the others have.
//
// With a locality, the nodes of each zone get a plan of their own; zones.go decides what
// moves between zones.
//
// Invariant: a plan never leaves any node busier than the busiest one was, or than room; with
// zones, or than overflowAt.
// Invariant: equal arguments give equal plans.
package balance

import (
	"cmp"
	"slices"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// Trigger is the load, as a multiple of a fair share, up to which nothing moves.
const Trigger = 1.045

// Others that are such multiples.
const (
	shedAbove      = 1.035 // who has more gives, if something moves
	shedTo         = 1.015 // down to this
	receiveLimit   = 1.04  // up to this others take
	heavyThreshold = 0.01  // a target with more is a rock
)

const (
	sampleTolerance = 1.1  // by how much more samples may be uneven than series
	moveBudget      = 0.02 // part of all targets that one plan moves at most, but
	minMoveBudget   = 6    // so many it always may
	minBenefit      = 0.2  // load that a plan must take off busy nodes, for each part of the targets that it moves
	maxRecipients   = 8    // nodes that are considered for each piece: those with most room
)

// A Load is series in memory, and samples per second.
type Load [2]float64

// What metrics cost, as measured: docs/benchmarks.md has the figures of scenarios million
// and rw1.
const (
	seriesMemory = 100    // bytes
	sampleCPU    = 0.7e-6 // seconds
)

// Others returns the load of what has no series: of logs and profiles that take so many
// bytes of memory and so many seconds of CPU time per second. These are constants times
// lines or bytes, not what the machine shows: all nodes agree on them, and a busy
// neighbour moves nothing.
func Others(memory, cpu float64) Load { return Load{memory / seriesMemory, cpu / sampleCPU} }

// Plus returns the sum of two loads.
func (l Load) Plus(o Load) Load  { return Load{l[0] + o[0], l[1] + o[1]} }
func (l Load) minus(o Load) Load { return Load{l[0] - o[0], l[1] - o[1]} }

// ratioTo returns l as a multiple of a fair share: the greater one of the two.
func (l Load) ratioTo(fair Load) float64 {
	return max(l[0]/max(fair[0], 1e-9), l[1]/max(fair[1], 1e-9))
}

// A Node is one that takes part, with what it owns.
type Node struct {
	Name     string
	Capacity float64 // of its fair share, as a multiple of the others'; 0: 1
	Memory   float64 // part of what it may use that is in use; 0: not known
	Zone     string  // "": it has none, or zones do not count
	Arcs     []Arc
}

// An Arc is the keys that one token serves, clockwise.
type Arc struct {
	Runs []Run `json:"r"`
	Held bool  `json:"h,omitempty"` // it moved lately, and stays for now

	Zone string `json:"z,omitempty"` // of its targets, as in owner.Token
}

// Fixed returns an arc that stands for a load that cannot move.
func Fixed(l Load) Arc { return Arc{Held: true, Runs: []Run{{Load: l}}} }

// A Run is keys that follow each other.
type Run struct {
	End     owner.Key `json:"e,string"` // the last of them
	Targets int       `json:"n"`
	Load    Load      `json:"l"`
}

// A Move is keys that another node is to serve: those up to At.
type Move struct {
	At       owner.Key `json:"at,string"`
	From, To string
	Targets  int
	Load     Load
	Zone     string `json:",omitempty"` // as in Arc
}

// Token returns the token that To gets.
func (m Move) Token() owner.Token { return owner.Token{At: m.At, Zone: m.Zone} }

// A Giant is a target that is more than any node's fair share. No placement helps.
type Giant struct {
	Key   owner.Key
	Node  string
	Load  Load
	Share float64 // as a multiple of the fair share of the greatest node
}

// An Advice is what Plan comes to.
type Advice struct {
	Busiest string
	Worst   float64 // load of the busiest node, as a multiple of its fair share; of a Giant only what is fair counts
	After   float64 // the same after the moves
	Loads   []Share // of each node now, a Giant's whole load included
	Moves   []Move
	Giants  []Giant
	Busy    []string // nodes for whose sake the moves are made, the busiest first; others give only to make room
	Full    []string // nodes that are short of memory
}

// Plan returns what brings the nodes closer to their fair shares. It has no moves
// if they are close enough, or if none is worth it.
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
	p.assignHeavyTargets()
	p.shedLoad()
	if p.moveHeavyTargets(0.1); p.moved == 0 {
		p.moveHeavyTargets(0.02) // only the giver can take what is in the way, once the rock has left it
	}
	after := p.findBusiest(func(n *node) Load { return n.load })
	fraction := float64(p.moved) / float64(p.targets)
	relieves := before-p.excessLoad() >= minBenefit*fraction || advice.Worst-after.load.ratioTo(after.fair) >= fraction/2
	if p.moved > 0 && relieves {
		advice.After, advice.Moves = after.load.ratioTo(after.fair), p.moves
	}
	return advice
}

// newAdvice returns the advice of a plan in which nothing has moved.
func (p *plan) newAdvice() Advice {
	advice := Advice{Giants: p.giants, Loads: p.loads, Full: p.listFullNodes()}
	if len(p.nodes) > 0 {
		busiest := p.findBusiest(func(n *node) Load { return n.load })
		advice.Busiest, advice.Worst = busiest.Name, busiest.load.ratioTo(busiest.fair)
		advice.After = advice.Worst
	}
	return advice
}

// A plan is one that is being made.
type plan struct {
	nodes   []*node
	heavy   []*heavyTarget
	giants  []Giant
	loads   []Share
	worst   float64 // load of the busiest node at the beginning, whatever memory it has left
	targets int     // of all nodes
	moved   int     // of them, so far
	moves   []Move
}

// A node is one in a plan.
type node struct {
	*Node
	fair      Load // its share
	load      Load // now, with what has moved so far
	projected Load // the same as if all rocks were where they are to be
	heavy     Load // of those that are to be here
	arcs      []*arc
	full      bool // it is short of memory
	shedding  bool // it was busy enough to begin
	exhausted bool // it has nothing to give that helps
}

// An arc is one in a plan.
type arc struct {
	runs  []Run
	heavy []*heavyTarget
	zone  string
	held  bool
	first int // runs before it have moved
	last  int // from this one on runs wait for a rock to move
}

// sumRuns returns what the runs from first to end are together.
func (a *arc) sumRuns(end int) (load Load, targets int) {
	for _, r := range a.runs[a.first:end] {
		load, targets = load.Plus(r.Load), targets+r.Targets
	}
	return load, targets
}

// newPlan returns a plan in which nothing moves.
func newPlan(nodes []Node) *plan {
	p := &plan{}
	total, capacity, greatest := Load{}, 0.0, 0.0
	for i := range nodes {
		n := &node{Node: &nodes[i]}
		for _, a := range n.Arcs {
			n.arcs = append(n.arcs, &arc{runs: slices.Clone(a.Runs), zone: a.Zone, held: a.Held, last: len(a.Runs)})
			for _, r := range a.Runs {
				total, p.targets = total.Plus(r.Load), p.targets+r.Targets
			}
		}
		capacity += cmp.Or(n.Capacity, 1)
		greatest = max(greatest, cmp.Or(n.Capacity, 1))
		p.nodes = append(p.nodes, n)
	}
	if len(nodes) == 0 {
		return p
	}
	for _, n := range p.nodes {
		load := Load{}
		for _, a := range n.arcs {
			whole, _ := a.sumRuns(len(a.runs))
			load = load.Plus(whole)
		}
		p.loads = append(p.loads, Share{n.Name, load.ratioTo(fairShare(total, cmp.Or(n.Capacity, 1)/capacity))})
	}
	total = p.capGiants(total, greatest/capacity)
	mean := fairShare(total, 1/float64(len(nodes)))
	for _, n := range p.nodes {
		n.fair = fairShare(total, cmp.Or(n.Capacity, 1)/capacity)
		for _, a := range n.arcs {
			for i, r := range a.runs {
				n.load = n.load.Plus(r.Load)
				if r.Targets == 1 && r.Load.ratioTo(mean) > heavyThreshold {
					a.heavy = append(a.heavy, &heavyTarget{arc: a, run: i, load: r.Load, owner: n, dest: n})
				}
			}
			p.heavy = append(p.heavy, a.heavy...)
		}
		n.projected = n.load
		p.worst = max(p.worst, n.load.ratioTo(n.fair))
		n.reduceShareIfFull()
	}
	return p
}

// fairShare returns a part of a load as the share that is fair.
func fairShare(total Load, fraction float64) Load {
	return Load{total[0] * fraction, total[1] * fraction * sampleTolerance}
}

// capGiants leaves of a target that is above the fair share of the greatest node,
// which is a part of the total, only that share. So the others are evened among
// themselves. It returns the new total.
func (p *plan) capGiants(total Load, fraction float64) Load {
	for range 20 { // what is cut makes the shares smaller
		fair, capped := fairShare(total, fraction), false
		for _, n := range p.nodes {
			for _, a := range n.arcs {
				for i := range a.runs {
					r := &a.runs[i]
					if r.Targets != 1 || r.Load.ratioTo(fair) <= 1.001 {
						continue
					}
					p.recordGiant(n.Name, *r, r.Load.ratioTo(fair))
					limited := Load{min(r.Load[0], fair[0]), min(r.Load[1], fair[1])}
					total, r.Load, capped = total.minus(r.Load.minus(limited)), limited, true
				}
			}
		}
		if !capped {
			break
		}
	}
	return total
}

// recordGiant remembers a giant as it was first seen.
func (p *plan) recordGiant(name string, r Run, share float64) {
	if !slices.ContainsFunc(p.giants, func(g Giant) bool { return g.Key == r.End }) {
		p.giants = append(p.giants, Giant{Key: r.End, Node: name, Load: r.Load, Share: share})
	}
}

// findBusiest returns the node with the greatest load, as a multiple of its share.
func (p *plan) findBusiest(load func(*node) Load) *node {
	return slices.MaxFunc(p.nodes, func(a, b *node) int { return cmp.Compare(load(a).ratioTo(a.fair), load(b).ratioTo(b.fair)) })
}

// listBusyNodes returns the names of the nodes that have enough to give, the busiest first.
func (p *plan) listBusyNodes() (names []string) {
	byLoad := func(a, b *node) int { return cmp.Compare(b.load.ratioTo(b.fair), a.load.ratioTo(a.fair)) }
	for _, n := range slices.SortedStableFunc(slices.Values(p.nodes), byLoad) {
		if n.load.ratioTo(n.fair) > shedAbove {
			names = append(names, n.Name)
		}
	}
	return names
}

// excessLoad returns the load above what is to be, as a part of all load.
func (p *plan) excessLoad() (sum float64) {
	for _, n := range p.nodes {
		sum += max(0, n.projected.ratioTo(n.fair)-shedTo)
	}
	return sum / float64(len(p.nodes))
}

// moveRuns moves what is left of an arc before end, with the rocks that are there.
func (p *plan) moveRuns(from *node, a *arc, end int, to *node) {
	load, targets := a.sumRuns(end)
	for _, r := range a.heavy {
		switch {
		case r.run < a.first || r.run >= end:
		case r.isMovePending(): // it was counted where it is to be
			from.projected, to.projected = from.projected.Plus(r.load), to.projected.minus(r.load)
			r.owner = to
		default:
			r.owner, r.dest = to, to
		}
	}
	p.moves = append(p.moves, Move{At: a.runs[end-1].End, From: from.Name, To: to.Name, Targets: targets, Load: load, Zone: a.zone})
	p.moved += targets
	a.first = end
	from.load, to.load = from.load.minus(load), to.load.Plus(load)
	from.projected, to.projected = from.projected.minus(load), to.projected.Plus(load)
}
