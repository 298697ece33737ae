package balance

import "slices"

// loadPenalty is the cost function that shedding minimises. It rises steeply above a fair share.
func loadPenalty(load, fair Load) float64 {
	// With a high power, the fuller dimension of the busiest node dominates the sum: 2 % more load nearly
	// doubles the penalty.
	return raiseTo32(load[0]/max(fair[0], 1e-9)) + raiseTo32(load[1]/max(fair[1], 1e-9))
}

// raiseTo32 returns x to the power of 32.
func raiseTo32(x float64) float64 {
	for range 5 {
		x *= x
	}
	return x
}

// A candidateMove is a piece of an arc with its recipient.
type candidateMove struct {
	arc *arc
	end int // the piece is arc.runs[arc.first:end]
	to  *node
}

// shedLoad moves runs away from the busiest nodes while the budget lasts.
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

// pickDonor returns the busiest node that should shed load, and marks it as shedding. It returns
// nil if there is none.
func (p *plan) pickDonor(load func(*node) Load) (from *node) {
	most := 0.0
	for _, n := range p.nodes {
		threshold := shedAbove
		if n.shedding {
			threshold = shedTo
		}
		if over := load(n).ratioTo(n.fair); !n.exhausted && over > threshold && over > most {
			from = n
			most = over
		}
	}

	if from != nil {
		from.shedding = true
	}
	return from
}

// remainingBudget returns how many targets may still move.
func (p *plan) remainingBudget() int {
	fraction := moveBudget
	if p.hasFullNode {
		fraction = fullMoveBudget
	}
	return max(minMoveBudget, int(fraction*float64(p.targets))) - p.moved
}

// findBestMove returns the move that lowers the total penalty most per moved target. Its recipient
// is nil if no move lowers the penalty.
func (p *plan) findBestMove(from *node) (best candidateMove) {
	recipients := p.listRecipients(from)

	// A larger piece would leave the donor further below shedTo than it is above it now.
	maxLoad := 2 * (from.projected.ratioTo(from.fair) - shedTo)

	// The number of loans is limited, so each one costs as much as moving 1/500 of a node's targets.
	// That favours few large pieces over many small ones.
	loanCost := 0.002 * float64(p.targets) / float64(len(p.nodes))

	penalty := loadPenalty(from.projected, from.fair)
	most := 0.0 // the gain of best

	for _, a := range from.arcs {
		if a.held {
			continue
		}

		var load Load
		targets := 0
		for i := a.first; i < a.last; i++ {
			load = load.Plus(a.runs[i].Load)
			targets += a.runs[i].Targets
			shedsTooMuch := targets > 1 && load.ratioTo(from.fair) > maxLoad
			if targets > p.remainingBudget() || shedsTooMuch {
				break
			}

			relief := penalty - loadPenalty(from.projected.minus(load), from.fair)
			if relief/(float64(targets)+loanCost) <= most {
				continue // no better even without a penalty for the recipient
			}

			for _, to := range recipients {
				// The limit applies to the actual load, because heavy targets may leave only in a later plan.
				// Above receiveLimit, the margin keeps a recipient from becoming as busy as the busiest node
				// was.
				if to.load.Plus(load).ratioTo(to.fair) > max(receiveLimit, p.worst-0.02) {
					continue
				}

				burden := loadPenalty(to.projected.Plus(load), to.fair) - to.penalty
				if gain := (relief - burden) / (float64(targets) + loanCost); gain > most {
					best = candidateMove{a, i + 1, to.node}
					most = gain
				}
			}
		}
	}
	return best
}

// A recipient is a node that can receive targets, with its loadPenalty.
type recipient struct {
	*node
	penalty float64
}

// listRecipients returns the nodes with the lowest penalty, excluding the donor and full nodes. It
// runs for each move, so it does not sort all nodes.
func (p *plan) listRecipients(donor *node) []recipient {
	list := make([]recipient, 0, maxRecipients+1)
	for _, n := range p.nodes {
		if n == donor || n.full {
			continue
		}

		r := recipient{n, loadPenalty(n.projected, n.fair)}
		at := len(list)
		for at > 0 && r.penalty < list[at-1].penalty {
			at--
		}

		list = slices.Insert(list, at, r)
		list = list[:min(len(list), maxRecipients)]
	}
	return list
}
