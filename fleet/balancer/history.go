package balancer

import (
	"math"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/cluster/owner"
)

const (
	// Loads that shift as fast as plans correct them would move targets forever. Each plan has a small budget,
	// so several get the chance to make progress together.
	minGain             = 0.02 // least reduction of the highest load that counts as progress
	maxIneffectivePlans = 10   // consecutive plans without progress

	// planBackoff equals the time for which moved targets are held. After it, a plan has new choices.
	planBackoff = time.Hour // the wait after them; also how long a plan is reused for unchanged loads

	// Loads always vary a little, so an exact comparison would never reuse a plan.
	loadTolerance = 0.01 // relative difference up to which a load counts as unchanged
)

// A roundHistory is the state that the adviser keeps between rounds. Losing it causes extra
// requests and moves, but never a missed slot.
type roundHistory struct {
	nodes    []string  // the serving nodes, sorted
	initial  []string  // the nodes at the last reset
	changed  time.Time // the time of that reset
	last     lastPlan
	progress progressTracker
}

// updateNodes records the serving nodes. It resets the history once more of them have changed than
// a plan may leave out.
func (h *roundHistory) updateNodes(view owner.View, now time.Time) {
	var nodes []string
	for _, member := range view.Members() {
		if member.Serves(now) {
			nodes = append(nodes, member.Name)
		}
	}

	if countChanges(nodes, h.initial) > maxExcluded(len(nodes)) {
		*h = roundHistory{initial: nodes, changed: now}
	}
	h.nodes = nodes
}

// A lastPlan is the latest plan that was computed from arcs.
type lastPlan struct {
	at     time.Time
	loads  []loadReport // at that time
	advice balance.Advice
}

// isValidFor reports whether a new plan for these loads would have the same result.
func (p lastPlan) isValidFor(loads []loadReport, now time.Time) bool {
	return now.Sub(p.at) < planBackoff && slices.EqualFunc(p.loads, loads, areEquivalent)
}

// areEquivalent reports whether two reports of a node lead to the same plan.
func areEquivalent(a, b loadReport) bool {
	isNear := func(x, y float64) bool { return math.Abs(x-y) <= loadTolerance*x }

	hasSameSetup := a.Name == b.Name && a.View == b.View && a.Config == b.Config
	hasSameMemory := a.Capacity == b.Capacity && a.isFull() == b.isFull()
	hasSameLoad := isNear(a.Load[0], b.Load[0]) && isNear(a.Load[1], b.Load[1])
	return hasSameSetup && hasSameMemory && hasSameLoad
}

// A progressTracker counts consecutive plans without progress.
type progressTracker struct {
	baseline float64 // the highest load when counting started
	count    int
	until    time.Time // end of the backoff
}

// allowPlan counts a plan and reports whether it may be applied. worst is the current highest load.
func (t *progressTracker) allowPlan(now time.Time, worst float64) bool {
	if now.Before(t.until) {
		return false
	}

	if t.count == 0 || worst < t.baseline-minGain {
		t.baseline = worst
		t.count = 0
	}

	t.count++
	if t.count > maxIneffectivePlans {
		t.count = 0
		t.until = now.Add(planBackoff)
		return false
	}
	return true
}
