package balance

import (
	"cmp"
	"slices"
)

// A heavyTarget is a target that a plan places individually.
type heavyTarget struct {
	arc         *arc
	run         int // index into arc.runs
	load        Load
	owner, dest *node // current owner and planned destination
}

// isMovePending reports whether the target has yet to move to its destination.
func (t *heavyTarget) isMovePending() bool { return t.owner != t.dest }

// isMovable reports whether this plan may move the target.
func (t *heavyTarget) isMovable() bool { return !t.arc.held && t.run >= t.arc.first }

// maxSwapCandidates is the number of heavy targets up to which the slow search for swaps runs.
const maxSwapCandidates = 3000

// assignHeavyTargets chooses destinations so that no node exceeds its share with heavy targets
// alone, which shedding other targets could not fix. Each step is the move or swap that helps the
// busiest node most.
func (p *plan) assignHeavyTargets() {
	for _, r := range p.heavy {
		r.owner.heavy = r.owner.heavy.Plus(r.load)
	}

	// A target may change its destination several times. The limit only bounds the time of a plan.
	for range 4 * len(p.heavy) {
		worst := p.pickDonor(func(n *node) Load { return n.heavy })
		if worst == nil {
			break
		}

		// The minimum gain keeps targets from being swapped between nearly equal nodes.
		r, to, back := p.findBestSwap(worst, worst.heavy.ratioTo(worst.fair)-0.002)
		if r == nil {
			worst.exhausted = true
			continue
		}

		r.setDestination(to)
		if back != nil {
			back.setDestination(worst)
		}
	}

	// shedLoad picks its donors by another load, so it starts afresh.
	for _, n := range p.nodes {
		n.shedding = false
		n.exhausted = false
	}

	for _, r := range p.heavy {
		if r.isMovePending() {
			r.owner.projected = r.owner.projected.minus(r.load)
			r.dest.projected = r.dest.projected.Plus(r.load)

			// A loan moves an arc from its start, so shedding a later run would take the heavy target along.
			r.arc.last = min(r.arc.last, r.run)
		}
	}
}

// setDestination changes the destination, and updates the heavy load of both nodes.
func (t *heavyTarget) setDestination(to *node) {
	t.dest.heavy = t.dest.heavy.minus(t.load)
	to.heavy = to.heavy.Plus(t.load)
	t.dest = to
}

// findBestSwap returns the heavy target that should leave from, its destination, and the target
// that moves back in exchange, if any. It minimises the load of the busier of the two nodes, which
// must end below limit.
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
				best, to = r, n
				back = nil
				limit = over
			}
		}

		if len(p.heavy) > maxSwapCandidates {
			continue
		}
		for _, o := range p.heavy {
			// Only a smaller target in return lowers the load of from.
			isSmaller := o.load[0]+o.load[1] < r.load[0]+r.load[1]
			canReceive := o.dest != from && !o.dest.full
			if !isSmaller || !canReceive || !o.isMovable() {
				continue
			}

			destLoad := o.dest.heavy.Plus(r.load).minus(o.load)
			over := max(rest.Plus(o.load).ratioTo(from.fair), destLoad.ratioTo(o.dest.fair))
			if over < limit-0.01 { // one move is better than two
				best, to = r, o.dest
				back = o
				limit = over
			}
		}
	}
	return best, to, back
}

// moveHeavyTargets moves heavy targets to their destinations, if these have room or two nodes can
// swap targets. It starts with the busiest owners. A node has room if its new load is at least
// margin below the current load of the donor.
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
				isOpposite := o.owner == r.dest && o.dest == r.owner
				return isOpposite && o.isMovable() && p.canMove(r, o, margin)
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

// canMove reports whether r can move now, in exchange for back unless that is nil.
func (p *plan) canMove(r, back *heavyTarget, margin float64) bool {
	load, targets := r.arc.sumRuns(r.run + 1)
	var returned Load
	var more int
	if back != nil {
		returned, more = back.arc.sumRuns(back.run + 1)
	}

	before := r.owner.load.ratioTo(r.owner.fair)

	// A destination that stays below shedAbove always has room, because it need not shed afterwards.
	limit := max(shedTo+0.015, min(before, p.worst)-margin)

	// A swap moves at least two targets, and may do so with the last unit of the budget.
	isInBudget := targets+more <= max(p.remainingBudget(), 2)
	destHasRoom := r.dest.load.Plus(load).minus(returned).ratioTo(r.dest.fair) <= limit
	ownerHasRoom := r.owner.load.minus(load).Plus(returned).ratioTo(r.owner.fair) <= max(limit, before)
	return isInBudget && destHasRoom && ownerHasRoom
}
