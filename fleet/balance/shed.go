package balance

import (
	"cmp"
	"slices"
)

// pressure is how bad a load is. It rises steeply above a fair share.
func pressure(load, fair Load) float64 {
	return steep(load[0]/max(fair[0], 1e-9)) + steep(load[1]/max(fair[1], 1e-9))
}

// steep returns x to the power of 32.
func steep(x float64) float64 {
	for range 5 {
		x *= x
	}
	return x
}

// An offer is a piece of an arc, and who takes it.
type offer struct {
	arc *arc
	end int // the piece is what is left of the arc before this run
	to  *node
}

// shed lets the busiest nodes give away what relieves them, while the budget lasts.
func (p *plan) shed() {
	for {
		from := p.giver(func(n *node) Load { return n.will })
		if from == nil {
			return
		}
		if o := p.bestOffer(from); o.to != nil {
			p.give(from, o.arc, o.end, o.to)
		} else {
			from.spent = true
		}
	}
}

// giver returns the node that is to give something because it has most of a load, or
// nil.
func (p *plan) giver(load func(*node) Load) (from *node) {
	most := 0.0
	for _, n := range p.nodes {
		line := start
		if n.gives {
			line = until
		}
		if over := load(n).of(n.fair); !n.spent && over > line && over > most {
			from, most = n, over
		}
	}
	if from != nil {
		from.gives = true
	}
	return from
}

// left returns how many targets may still move.
func (p *plan) left() int { return max(few, int(budget*float64(p.targets))) - p.moved }

// bestOffer returns what lowers the pressure most for each target that moves. It has
// no taker if nothing does.
func (p *plan) bestOffer(from *node) (best offer) {
	takers := p.idlest(from)
	tooMuch := 2 * (from.will.of(from.fair) - until)
	token := 0.002 * float64(p.targets) / float64(len(p.nodes)) // a loan has a price, too
	strain, most := pressure(from.will, from.fair), 0.0
	for _, a := range from.arcs {
		if a.held {
			continue
		}
		load, targets := Load{}, 0
		for i := a.first; i < a.last; i++ {
			load, targets = load.Plus(a.runs[i].Load), targets+a.runs[i].Targets
			if targets > p.left() || targets > 1 && load.of(from.fair) > tooMuch {
				break
			}
			relief := strain - pressure(from.will.minus(load), from.fair)
			if relief/(float64(targets)+token) <= most {
				continue // even if it burdened nobody
			}
			for _, to := range takers {
				if to.has.Plus(load).of(to.fair) > max(room, p.worst-0.02) {
					continue
				}
				burden := pressure(to.will.Plus(load), to.fair) - to.strain
				if gain := (relief - burden) / (float64(targets) + token); gain > most {
					best, most = offer{a, i + 1, to.node}, gain
				}
			}
		}
	}
	return best
}

// A taker is a node with room, and its pressure.
type taker struct {
	*node
	strain float64
}

// idlest returns the takers with least pressure, but for one node.
func (p *plan) idlest(but *node) []taker {
	list := make([]taker, 0, len(p.nodes))
	for _, n := range p.nodes {
		if n != but && !n.full {
			list = append(list, taker{n, pressure(n.will, n.fair)})
		}
	}
	slices.SortStableFunc(list, func(a, b taker) int { return cmp.Compare(a.strain, b.strain) })
	return list[:min(len(list), takers)]
}
