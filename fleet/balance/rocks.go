package balance

import (
	"cmp"
	"slices"
)

// A rock is a heavy target in a plan.
type rock struct {
	arc      *arc
	run      int // of the arc
	load     Load
	at, goal *node // who has it, and who is to have it
}

// goes reports whether the rock is still to move.
func (r *rock) goes() bool { return r.at != r.goal }

// movable reports whether this plan may move the rock.
func (r *rock) movable() bool { return !r.arc.held && r.run >= r.arc.first }

// maxExchanged is up to how many rocks exchanges are looked for: they take long.
const maxExchanged = 3000

// placeRocks gives rocks goals, so that no node has more than its share in rocks
// alone: nothing else that it could give would help then. Each step is the move or
// the exchange that helps the worst node most.
func (p *plan) placeRocks() {
	for _, r := range p.rocks {
		r.at.rocks = r.at.rocks.Plus(r.load)
	}
	for range 4 * len(p.rocks) {
		worst := p.giver(func(n *node) Load { return n.rocks })
		if worst == nil {
			break
		}
		r, to, back := p.bestExchange(worst, worst.rocks.of(worst.fair)-0.002)
		if r == nil {
			worst.spent = true
			continue
		}
		if r.aim(to); back != nil {
			back.aim(worst)
		}
	}
	for _, n := range p.nodes {
		n.gives, n.spent = false, false
	}
	for _, r := range p.rocks {
		if r.goes() {
			r.at.will, r.goal.will = r.at.will.minus(r.load), r.goal.will.Plus(r.load)
			r.arc.last = min(r.arc.last, r.run)
		}
	}
}

// aim gives the rock another goal.
func (r *rock) aim(to *node) {
	r.goal.rocks, to.rocks = r.goal.rocks.minus(r.load), to.rocks.Plus(r.load)
	r.goal = to
}

// bestExchange returns which rock is to leave a node, where to, and which one comes
// back, if any, so that the busier of the two nodes has least: less than limit.
func (p *plan) bestExchange(from *node, limit float64) (best *rock, to *node, back *rock) {
	for _, r := range p.rocks {
		if r.goal != from || !r.movable() {
			continue
		}
		rest := from.rocks.minus(r.load)
		for _, n := range p.nodes {
			if n == from || n.full {
				continue
			}
			if over := max(rest.of(from.fair), n.rocks.Plus(r.load).of(n.fair)); over < limit {
				best, to, back, limit = r, n, nil, over
			}
		}
		if len(p.rocks) > maxExchanged {
			continue
		}
		for _, o := range p.rocks {
			if o.goal == from || o.goal.full || !o.movable() || o.load[0]+o.load[1] >= r.load[0]+r.load[1] {
				continue
			}
			over := max(rest.Plus(o.load).of(from.fair), o.goal.rocks.Plus(r.load).minus(o.load).of(o.goal.fair))
			if over < limit-0.01 { // one move is better than two
				best, to, back, limit = r, o.goal, o, over
			}
		}
	}
	return best, to, back
}

// moveRocks moves rocks where they are to be, if there is room by now, or if two
// nodes can exchange theirs. Those of the busiest nodes come first. A node has room
// if it then has less, by margin, than the giver has now.
func (p *plan) moveRocks(margin float64) {
	slices.SortStableFunc(p.rocks, func(a, b *rock) int { return cmp.Compare(b.at.has.of(b.at.fair), a.at.has.of(a.at.fair)) })
	for again := true; again; {
		again = false
		for _, r := range p.rocks {
			if !r.goes() || !r.movable() || p.left() <= 0 {
				continue
			}
			if p.fits(r, nil, margin) {
				p.give(r.at, r.arc, r.run+1, r.goal)
				again = true
				continue
			}
			i := slices.IndexFunc(p.rocks, func(o *rock) bool {
				return o.at == r.goal && o.goal == r.at && o.movable() && p.fits(r, o, margin)
			})
			if i >= 0 {
				back := p.rocks[i]
				p.give(r.at, r.arc, r.run+1, r.goal)
				p.give(back.at, back.arc, back.run+1, back.goal)
				again = true
			}
		}
	}
}

// fits reports whether a rock can move now, while another one comes back.
func (p *plan) fits(r, back *rock, margin float64) bool {
	load, targets := r.arc.part(r.run + 1)
	returned, more := Load{}, 0
	if back != nil {
		returned, more = back.arc.part(back.run + 1)
	}
	before := r.at.has.of(r.at.fair)
	limit := max(until+0.015, min(before, p.worst)-margin)
	return targets+more <= max(p.left(), 2) &&
		r.goal.has.Plus(load).minus(returned).of(r.goal.fair) <= limit &&
		r.at.has.minus(load).Plus(returned).of(r.at.fair) <= max(limit, before)
}
