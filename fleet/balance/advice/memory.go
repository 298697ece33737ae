package advice

import (
	"math"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/balance"
	"github.com/divvy-collector/divvy/fleet/owner"
)

const (
	minGain = 0.02      // by which some plans in a row must lower the worst load
	maxVain = 10        // plans in a row that do not
	respite = time.Hour // after them; also how long a plan holds while nothing changes
	drift   = 0.01      // part by which a load may differ and count as unchanged
)

// A memory is what the adviser keeps from one round to the next. Losing it costs some
// questions and moves, never a slot.
type memory struct {
	nodes   []string  // that serve, by name
	initial []string  // the nodes at the last reset
	changed time.Time // the time of that reset
	last    lastPlan
	vain    vain
}

// meet records the serving nodes. It resets the memory once more of them have changed than a plan
// may leave out.
func (m *memory) meet(view owner.View, now time.Time) {
	var nodes []string
	for _, member := range view.Members() {
		if member.Serves(now) {
			nodes = append(nodes, member.Name)
		}
	}
	if countChanges(nodes, m.initial) > maxExcluded(len(nodes)) {
		*m = memory{initial: nodes, changed: now}
	}
	m.nodes = nodes
}

// A lastPlan is the last one that was made of arcs.
type lastPlan struct {
	at     time.Time
	loads  []holding // at that time
	advice balance.Advice
}

// holdsFor reports whether another plan would come to the same.
func (p lastPlan) holdsFor(loads []holding, now time.Time) bool {
	near := func(a, b float64) bool { return math.Abs(a-b) <= drift*a }
	return now.Sub(p.at) < respite && slices.EqualFunc(p.loads, loads, func(a, b holding) bool {
		return a.Name == b.Name && a.View == b.View && a.Config == b.Config && a.Capacity == b.Capacity && a.full() == b.full() &&
			near(a.Load[0], b.Load[0]) && near(a.Load[1], b.Load[1])
	})
}

// A vain counts plans that did not help.
type vain struct {
	mark  float64 // the worst load when counting began
	count int
	until time.Time // no plan is made before
}

// tries reports whether a plan is to be made although the worst load is still so high.
func (v *vain) tries(now time.Time, worst float64) bool {
	if now.Before(v.until) {
		return false
	}
	if v.count == 0 || worst < v.mark-minGain {
		v.mark, v.count = worst, 0
	}
	if v.count++; v.count > maxVain {
		v.count, v.until = 0, now.Add(respite)
		return false
	}
	return true
}
