package advice

import (
	"math"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/balance"
	"github.com/divvy-collector/divvy/fleet/owner"
)

const (
	minGain             = 0.02      // by which some plans in a row must lower the worst load
	maxIneffectivePlans = 10        // plans in a row that do not
	planBackoff         = time.Hour // after them; also how long a plan holds while nothing changes
	loadTolerance       = 0.01      // part by which a load may differ and count as unchanged
)

// A roundHistory is what the adviser keeps from one round to the next. Losing it costs some
// questions and moves, never a slot.
type roundHistory struct {
	nodes    []string  // that serve, by name
	initial  []string  // the nodes at the last reset
	changed  time.Time // the time of that reset
	last     lastPlan
	progress progressTracker
}

// updateNodes records the serving nodes. It resets the memory once more of them have changed than a plan
// may leave out.
func (m *roundHistory) updateNodes(view owner.View, now time.Time) {
	var nodes []string
	for _, member := range view.Members() {
		if member.Serves(now) {
			nodes = append(nodes, member.Name)
		}
	}
	if countChanges(nodes, m.initial) > maxExcluded(len(nodes)) {
		*m = roundHistory{initial: nodes, changed: now}
	}
	m.nodes = nodes
}

// A lastPlan is the last one that was made of arcs.
type lastPlan struct {
	at     time.Time
	loads  []loadReport // at that time
	advice balance.Advice
}

// isValidFor reports whether another plan would come to the same.
func (p lastPlan) isValidFor(loads []loadReport, now time.Time) bool {
	near := func(a, b float64) bool { return math.Abs(a-b) <= loadTolerance*a }
	return now.Sub(p.at) < planBackoff && slices.EqualFunc(p.loads, loads, func(a, b loadReport) bool {
		return a.Name == b.Name && a.View == b.View && a.Config == b.Config && a.Capacity == b.Capacity && a.isFull() == b.isFull() &&
			near(a.Load[0], b.Load[0]) && near(a.Load[1], b.Load[1])
	})
}

// A progressTracker counts plans that did not help.
type progressTracker struct {
	baseline float64 // the worst load when counting began
	count    int
	until    time.Time // no plan is made before
}

// allowPlan reports whether a plan is to be made although the worst load is still so high.
func (v *progressTracker) allowPlan(now time.Time, worst float64) bool {
	if now.Before(v.until) {
		return false
	}
	if v.count == 0 || worst < v.baseline-minGain {
		v.baseline, v.count = worst, 0
	}
	if v.count++; v.count > maxIneffectivePlans {
		v.count, v.until = 0, now.Add(planBackoff)
		return false
	}
	return true
}
