package balance

import (
	"cmp"
	"slices"
)

// loadPenalty is how bad a load is. It rises steeply above a fair share.
func loadPenalty(load, fair Load) float64 {
	return raiseTo32(load[0]/max(fair[0], 1e-9)) + raiseTo32(load[1]/max(fair[1], 1e-9))
}

// raiseTo32 returns x to the power of 32.
func raiseTo32(x float64) float64 {
	for range 5 {
		x *= x
	}
	return x
}

// A candidateMove is a piece of an arc, and who takes it.
type candidateMove struct {
	arc *arc
	end int // the piece is what is left of the arc before this run
	to  *node
}

// shedLoad lets the busiest nodes give away what relieves them, while the budget lasts.
func (p *plan) shedLoad() {
	for {
		from := p.pickDonor(func(n *node) Load { return n.projected })
		if from == nil {
			return
		}
		if o := p.findBestMove(from); o.to != nil {
			p.moveRuns(from, o.arc, o.end, o.to)
		} else {
			from.exhausted = true
		}
	}
}

// pickDonor returns the node that is to give something because it has most of a load, or
// nil.
func (p *plan) pickDonor(load func(*node) Load) (from *node) {
	most := 0.0
	for _, n := range p.nodes {
		threshold := shedAbove
		if n.shedding {
			threshold = shedTo
		}
		if over := load(n).ratioTo(n.fair); !n.exhausted && over > threshold && over > most {
			from, most = n, over
		}
	}
	if from != nil {
		from.shedding = true
	}
	return from
}

// remainingBudget returns how many targets may still move.
func (p *plan) remainingBudget() int {
	return max(minMoveBudget, int(moveBudget*float64(p.targets))) - p.moved
}

// findBestMove returns what lowers the pressure most for each target that moves. It has
// no taker if nothing does.
func (p *plan) findBestMove(from *node) (best candidateMove) {
	recipients := p.listRecipients(from)
	maxLoad := 2 * (from.projected.ratioTo(from.fair) - shedTo)
	loanCost := 0.002 * float64(p.targets) / float64(len(p.nodes)) // a loan has a price, too
	penalty, most := loadPenalty(from.projected, from.fair), 0.0
	for _, a := range from.arcs {
		if a.held {
			continue
		}
		load, targets := Load{}, 0
		for i := a.first; i < a.last; i++ {
			load, targets = load.Plus(a.runs[i].Load), targets+a.runs[i].Targets
			if targets > p.remainingBudget() || targets > 1 && load.ratioTo(from.fair) > maxLoad {
				break
			}
			relief := penalty - loadPenalty(from.projected.minus(load), from.fair)
			if relief/(float64(targets)+loanCost) <= most {
				continue // even if it burdened nobody
			}
			for _, to := range recipients {
				if to.load.Plus(load).ratioTo(to.fair) > max(receiveLimit, p.worst-0.02) {
					continue
				}
				burden := loadPenalty(to.projected.Plus(load), to.fair) - to.penalty
				if gain := (relief - burden) / (float64(targets) + loanCost); gain > most {
					best, most = candidateMove{a, i + 1, to.node}, gain
				}
			}
		}
	}
	return best
}

// A recipient is a node with room, and its pressure.
type recipient struct {
	*node
	penalty float64
}

// listRecipients returns the takers with least pressure, but for one node.
func (p *plan) listRecipients(donor *node) []recipient {
	list := make([]recipient, 0, len(p.nodes))
	for _, n := range p.nodes {
		if n != donor && !n.full {
			list = append(list, recipient{n, loadPenalty(n.projected, n.fair)})
		}
	}
	slices.SortStableFunc(list, func(a, b recipient) int { return cmp.Compare(a.penalty, b.penalty) })
	return list[:min(len(list), maxRecipients)]
}
