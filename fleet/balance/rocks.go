package balance

import (
	"cmp"
	"slices"
)

// A heavyTarget is a heavy target in a plan.
type heavyTarget struct {
	arc         *arc
	run         int // of the arc
	load        Load
	owner, dest *node // who has it, and who is to have it
}

// isMovePending reports whether the rock is still to move.
func (r *heavyTarget) isMovePending() bool { return r.owner != r.dest }

// isMovable reports whether this plan may move the rock.
func (r *heavyTarget) isMovable() bool { return !r.arc.held && r.run >= r.arc.first }

// maxSwapCandidates is up to how many rocks exchanges are looked for: they take long.
const maxSwapCandidates = 3000

// assignHeavyTargets gives rocks goals, so that no node has more than its share in rocks
// alone: nothing else that it could give would help then. Each step is the move or
// the exchange that helps the worst node most.
func (p *plan) assignHeavyTargets() {
	for _, r := range p.heavy {
		r.owner.heavy = r.owner.heavy.Plus(r.load)
	}
	for range 4 * len(p.heavy) {
		worst := p.pickDonor(func(n *node) Load { return n.heavy })
		if worst == nil {
			break
		}
		r, to, back := p.findBestSwap(worst, worst.heavy.ratioTo(worst.fair)-0.002)
		if r == nil {
			worst.exhausted = true
			continue
		}
		if r.setDestination(to); back != nil {
			back.setDestination(worst)
		}
	}
	for _, n := range p.nodes {
		n.shedding, n.exhausted = false, false
	}
	for _, r := range p.heavy {
		if r.isMovePending() {
			r.owner.projected, r.dest.projected = r.owner.projected.minus(r.load), r.dest.projected.Plus(r.load)
			r.arc.last = min(r.arc.last, r.run)
		}
	}
}

// setDestination gives the rock another goal.
func (r *heavyTarget) setDestination(to *node) {
	r.dest.heavy, to.heavy = r.dest.heavy.minus(r.load), to.heavy.Plus(r.load)
	r.dest = to
}

// findBestSwap returns which rock is to leave a node, where to, and which one comes
// back, if any, so that the busier of the two nodes has least: less than limit.
func (p *plan) findBestSwap(from *node, limit float64) (best *heavyTarget, to *node, back *heavyTarget) {
	for _, r := range p.heavy {
		if r.dest != from || !r.isMovable() {
			continue
		}
		rest := from.heavy.minus(r.load)
		for _, n := range p.nodes {
			if n == from || n.full {
				continue
			}
			if over := max(rest.ratioTo(from.fair), n.heavy.Plus(r.load).ratioTo(n.fair)); over < limit {
				best, to, back, limit = r, n, nil, over
			}
		}
		if len(p.heavy) > maxSwapCandidates {
			continue
		}
		for _, o := range p.heavy {
			if o.dest == from || o.dest.full || !o.isMovable() || o.load[0]+o.load[1] >= r.load[0]+r.load[1] {
				continue
			}
			over := max(rest.Plus(o.load).ratioTo(from.fair), o.dest.heavy.Plus(r.load).minus(o.load).ratioTo(o.dest.fair))
			if over < limit-0.01 { // one move is better than two
				best, to, back, limit = r, o.dest, o, over
			}
		}
	}
	return best, to, back
}

// moveHeavyTargets moves rocks where they are to be, if there is room by now, or if two
// nodes can exchange theirs. Those of the busiest nodes come first. A node has room
// if it then has less, by margin, than the giver has now.
func (p *plan) moveHeavyTargets(margin float64) {
	slices.SortStableFunc(p.heavy, func(a, b *heavyTarget) int {
		return cmp.Compare(b.owner.load.ratioTo(b.owner.fair), a.owner.load.ratioTo(a.owner.fair))
	})
	for again := true; again; {
		again = false
		for _, r := range p.heavy {
			if !r.isMovePending() || !r.isMovable() || p.remainingBudget() <= 0 {
				continue
			}
			if p.canMove(r, nil, margin) {
				p.moveRuns(r.owner, r.arc, r.run+1, r.dest)
				again = true
				continue
			}
			i := slices.IndexFunc(p.heavy, func(o *heavyTarget) bool {
				return o.owner == r.dest && o.dest == r.owner && o.isMovable() && p.canMove(r, o, margin)
			})
			if i >= 0 {
				back := p.heavy[i]
				p.moveRuns(r.owner, r.arc, r.run+1, r.dest)
				p.moveRuns(back.owner, back.arc, back.run+1, back.dest)
				again = true
			}
		}
	}
}

// canMove reports whether a rock can move now, while another one comes back.
func (p *plan) canMove(r, back *heavyTarget, margin float64) bool {
	load, targets := r.arc.sumRuns(r.run + 1)
	returned, more := Load{}, 0
	if back != nil {
		returned, more = back.arc.sumRuns(back.run + 1)
	}
	before := r.owner.load.ratioTo(r.owner.fair)
	limit := max(shedTo+0.015, min(before, p.worst)-margin)
	return targets+more <= max(p.remainingBudget(), 2) &&
		r.dest.load.Plus(load).minus(returned).ratioTo(r.dest.fair) <= limit &&
		r.owner.load.minus(load).Plus(returned).ratioTo(r.owner.fair) <= max(limit, before)
}
