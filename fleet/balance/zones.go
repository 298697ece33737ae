package balance

import (
	"cmp"
	"slices"
)

// An arc is local if a node serves in the zone of its targets. Such an arc leaves its zone only
// when the zone is overloaded, and returns when the zone has room again. Other arcs cross zones
// anyway, so they even out the zones first.

// Loads of a zone, as multiples of the fair shares of its nodes. The gaps prevent oscillation.
const (
	overflowAt  = 1.2  // a zone with more gives local arcs away,
	overflowTo  = 1.15 // down to this
	returnLimit = 1.1  // up to this it takes them back
)

// crossingBudget is the part of all targets that one plan moves between zones at most.
const crossingBudget = 0.05

func hasLocalArcs(nodes []Node) bool {
	isServed := map[string]bool{}
	for _, n := range nodes {
		isServed[n.Zone] = n.Zone != ""
	}
	return slices.ContainsFunc(nodes, func(n Node) bool {
		return slices.ContainsFunc(n.Arcs, func(a Arc) bool { return isServed[a.Zone] })
	})
}

// planZones moves arcs between zones if that is needed, and otherwise within each zone.
func planZones(nodes []Node) Advice {
	p := newPlan(nodes)
	advice, c := p.describe(), crossing{p, groupZones(p.nodes)}
	busy := p.busy()
	c.returnArcs()
	for _, z := range c.zones {
		if z.load(Load{}) > Trigger {
			c.relieve(z, until, func(a *arc) bool { return !z.isHomeOf(a) })
		}
		if z.load(Load{}) > overflowAt {
			c.relieve(z, overflowTo, z.isHomeOf)
		}
	}
	if p.moved > 0 {
		advice.Busy = slices.DeleteFunc(busy, func(name string) bool {
			return !slices.ContainsFunc(p.moves, func(m Move) bool { return m.From == name })
		})
	} else {
		for _, z := range c.zones {
			advice.Busy = append(advice.Busy, z.planWithin(p)...)
		}
	}
	advice.Moves, advice.After = p.moves, p.describe().Worst
	return advice
}

// A zone has the nodes of a plan with the same Node.Zone.
type zone struct {
	name  string
	nodes []*node
}

// groupZones returns the zones by name.
func groupZones(nodes []*node) (zones []*zone) {
	byZone := func(a, b *node) int { return cmp.Compare(a.Zone, b.Zone) }
	for _, n := range slices.SortedStableFunc(slices.Values(nodes), byZone) {
		if len(zones) == 0 || zones[len(zones)-1].name != n.Zone {
			zones = append(zones, &zone{name: n.Zone})
		}
		z := zones[len(zones)-1]
		z.nodes = append(z.nodes, n)
	}
	return zones
}

func (z *zone) isHomeOf(a *arc) bool { return a.zone != "" && a.zone == z.name }

// load returns the load of z with an addition, as a multiple of its fair share.
func (z *zone) load(added Load) float64 {
	fair := Load{}
	for _, n := range z.nodes {
		added, fair = added.Plus(n.has), fair.Plus(n.fair)
	}
	return added.of(fair)
}

// findTaker returns the least loaded node that is not short of memory, or nil.
func (z *zone) findTaker() (taker *node) {
	for _, n := range z.nodes {
		if !n.full && (taker == nil || n.has.of(n.fair) < taker.has.of(taker.fair)) {
			taker = n
		}
	}
	return taker
}

// planWithin adds the moves within z to p, and returns the nodes that they relieve.
func (z *zone) planWithin(p *plan) (busy []string) {
	nodes, byName := make([]Node, len(z.nodes)), map[string]*node{}
	for i, n := range z.nodes {
		nodes[i], byName[n.Name] = *n.Node, n
	}
	advice := planGroup(nodes)
	for _, m := range advice.Moves {
		from, to := byName[m.From], byName[m.To]
		from.has, to.has, p.moves = from.has.minus(m.Load), to.has.Plus(m.Load), append(p.moves, m)
	}
	if len(advice.Moves) == 0 {
		return nil
	}
	return advice.Busy
}

// A crossing is a plan of moves between zones.
type crossing struct {
	*plan
	zones []*zone
}

// returnArcs moves arcs back to their zones, as far as these have room.
func (c crossing) returnArcs() {
	for _, home := range c.zones {
		for _, from := range c.nodes {
			for _, a := range from.arcs {
				if from.Zone == home.name || !home.isHomeOf(a) {
					continue
				}
				to := home.findTaker()
				if end, _ := c.findPiece(a, to, func(l Load) bool { return home.load(l) <= returnLimit }); end > 0 {
					c.give(from, a, end, to)
				}
			}
		}
	}
}

// relieve moves the eligible arcs of z to the least loaded zone, until z is down to a limit.
func (c crossing) relieve(z *zone, limit float64, isEligible func(*arc) bool) {
	for givers := slices.Clone(z.nodes); len(givers) > 0 && z.load(Load{}) > limit; {
		from := slices.MaxFunc(givers, func(a, b *node) int { return cmp.Compare(a.has.of(a.fair), b.has.of(b.fair)) })
		other := slices.MinFunc(c.zones, func(a, b *zone) int { return cmp.Compare(a.load(Load{}), b.load(Load{})) })
		helps := func(l Load) bool { return other.load(l) <= z.load(Load{}.minus(l)) }
		best, most := offer{to: other.findTaker()}, 0.0
		for _, a := range from.arcs {
			if !isEligible(a) {
				continue
			}
			if end, load := c.findPiece(a, best.to, helps); load.of(from.fair) > most { // large pieces need few loans
				best.arc, best.end, most = a, end, load.of(from.fair)
			}
		}
		if best.arc == nil {
			givers = slices.DeleteFunc(givers, func(n *node) bool { return n == from })
			continue
		}
		c.give(from, best.arc, best.end, best.to)
	}
}

// findPiece returns the end and the load of the longest piece of an arc that may move to a node and
// that fits. The end is 0 if there is none.
func (c crossing) findPiece(a *arc, to *node, fits func(Load) bool) (end int, load Load) {
	if a.held || to == nil {
		return 0, Load{}
	}
	left := max(few, int(crossingBudget*float64(c.targets))) - c.moved
	for i := a.first; i < len(a.runs); i++ {
		more := load.Plus(a.runs[i].Load)
		if left -= a.runs[i].Targets; left < 0 || to.has.Plus(more).of(to.fair) > max(c.worst, overflowAt) || !fits(more) {
			break
		}
		end, load = i+1, more
	}
	return end, load
}
