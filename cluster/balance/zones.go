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

// crossZoneBudget is the largest fraction of all targets that one plan moves between zones. It spreads the
// handovers of a large imbalance over several plans, as moveBudget does.
const crossZoneBudget = 0.05

// hasLocalArcs reports whether a node serves in the zone of any arc.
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
	advice := p.newAdvice()
	busy := p.listBusyNodes()

	c := crossZonePlan{p, groupZones(p.nodes)}
	c.returnArcs()
	for _, z := range c.zones {
		if z.loadWith(Load{}) > Trigger {
			c.relieveZone(z, shedTo, func(a *arc) bool { return !z.isHomeOf(a) })
		}
		if z.loadWith(Load{}) > overflowAt {
			c.relieveZone(z, overflowTo, z.isHomeOf)
		}
	}

	if p.moved > 0 {
		advice.Busy = slices.DeleteFunc(busy, func(name string) bool {
			return !slices.ContainsFunc(p.moves, func(m Move) bool { return m.From == name })
		})
	} else {
		// planWithin starts from the original arcs, so it cannot follow moves between zones in the same plan.
		for _, z := range c.zones {
			advice.Busy = append(advice.Busy, z.planWithin(p)...)
		}
	}

	advice.Moves = p.moves
	advice.After = p.newAdvice().Worst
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

// loadWith returns the load of z with an addition, as a multiple of its fair share.
func (z *zone) loadWith(added Load) float64 {
	fair := Load{}
	for _, n := range z.nodes {
		added = added.Plus(n.load)
		fair = fair.Plus(n.fair)
	}
	return added.ratioTo(fair)
}

// findRecipient returns the least loaded node that is not short of memory, or nil.
func (z *zone) findRecipient() (best *node) {
	for _, n := range z.nodes {
		if n.full {
			continue
		}
		if best == nil || n.load.ratioTo(n.fair) < best.load.ratioTo(best.fair) {
			best = n
		}
	}
	return best
}

// planWithin adds the moves within z to p, and returns the nodes that they relieve.
func (z *zone) planWithin(p *plan) (busy []string) {
	nodes := make([]Node, len(z.nodes))
	byName := map[string]*node{}
	for i, n := range z.nodes {
		nodes[i] = *n.Node
		byName[n.Name] = n
	}

	advice := planGroup(nodes)
	for _, m := range advice.Moves {
		from, to := byName[m.From], byName[m.To]
		from.load = from.load.minus(m.Load)
		to.load = to.load.Plus(m.Load)
		p.moves = append(p.moves, m)
	}

	if len(advice.Moves) == 0 {
		return nil
	}
	return advice.Busy
}

// A crossZonePlan is a plan of moves between zones.
type crossZonePlan struct {
	*plan
	zones []*zone
}

// returnArcs moves arcs back to their zones, as far as these have room.
func (c crossZonePlan) returnArcs() {
	for _, home := range c.zones {
		for _, from := range c.nodes {
			for _, a := range from.arcs {
				if from.Zone == home.name || !home.isHomeOf(a) {
					continue
				}

				to := home.findRecipient()
				fits := func(l Load) bool { return home.loadWith(l) <= returnLimit }
				if end, _ := c.findPiece(a, to, fits); end > 0 {
					c.moveRuns(from, a, end, to)
				}
			}
		}
	}
}

// relieveZone moves the eligible arcs of z to the least loaded zone, until z is down to a limit.
func (c crossZonePlan) relieveZone(z *zone, limit float64, isEligible func(*arc) bool) {
	compareNodes := func(a, b *node) int { return cmp.Compare(a.load.ratioTo(a.fair), b.load.ratioTo(b.fair)) }
	compareZones := func(a, b *zone) int { return cmp.Compare(a.loadWith(Load{}), b.loadWith(Load{})) }

	donors := slices.Clone(z.nodes)
	for len(donors) > 0 && z.loadWith(Load{}) > limit {
		from := slices.MaxFunc(donors, compareNodes)
		other := slices.MinFunc(c.zones, compareZones)

		// A move must not make the other zone the busier one, or it would only shift the overload.
		helps := func(l Load) bool { return other.loadWith(l) <= z.loadWith(Load{}.minus(l)) }

		// Choose the largest piece, because large pieces need few loans.
		best := candidateMove{to: other.findRecipient()}
		most := 0.0
		for _, a := range from.arcs {
			if !isEligible(a) {
				continue
			}

			end, load := c.findPiece(a, best.to, helps)
			if share := load.ratioTo(from.fair); share > most {
				best.arc = a
				best.end = end
				most = share
			}
		}

		if best.arc == nil {
			donors = slices.DeleteFunc(donors, func(n *node) bool { return n == from })
			continue
		}
		c.moveRuns(from, best.arc, best.end, best.to)
	}
}

// findPiece returns the end and the load of the longest piece of an arc that may move to a node and
// that fits. The end is 0 if there is none.
func (c crossZonePlan) findPiece(a *arc, to *node, fits func(Load) bool) (end int, load Load) {
	if a.held || to == nil {
		return 0, Load{}
	}

	left := max(minMoveBudget, int(crossZoneBudget*float64(c.targets))) - c.moved
	for i := a.first; i < len(a.runs); i++ {
		more := load.Plus(a.runs[i].Load)
		left -= a.runs[i].Targets
		overloads := to.load.Plus(more).ratioTo(to.fair) > max(c.worst, overflowAt)
		if left < 0 || overloads || !fits(more) {
			break
		}

		end = i + 1
		load = more
	}
	return end, load
}
