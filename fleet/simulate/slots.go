package simulate

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// A slotOutcome is the result of simulating one slot.
type slotOutcome struct {
	served int  // number of times
	late   bool // a successor caught it up
	cause  int  // index of the responsible event; -1: the slot precedes all events
}

// countSlots adds each late, missed or doubled slot to the step that caused it.
func (sim *simulation) countSlots(steps []Step) {
	for _, s := range sim.listAffectedRanges() {
		for i := range sim.cfg.Targets {
			t := &sim.cfg.Targets[i]
			first := owner.NextSlot(t.Key, t.Interval, s.from.Add(-1))
			for slot := first; !slot.After(s.to); slot = slot.Add(t.Interval) {
				o := sim.simulateSlot(t, slot)
				if o.cause < 0 {
					continue
				}

				switch step := &steps[o.cause]; {
				case o.served == 0:
					step.Missed++
				case o.served > 1:
					step.Doubled++
				case o.late:
					step.Late++
				}
			}
		}
	}
}

// simulateSlot determines whether the owner serves a slot on time, and whether a successor serves
// it after a death is detected.
func (sim *simulation) simulateSlot(t *Target, slot time.Time) slotOutcome {
	i := sim.findViewIndex(slot)
	former, owned := sim.views[i].view.OwnerOf(t.locator(), slot)
	o := slotOutcome{cause: sim.findLastEvent(slot)}
	if owned {
		inc := sim.findIncarnation(former)
		if inc.isAlive(slot) {
			o.served++
		}
		if !inc.diedAt.IsZero() {
			o.cause = inc.cause
		}
	}

	// Only the latest slot is caught up, so only deaths detected before the next slot matter.
	next := slot.Add(t.Interval)
	for i++; i < len(sim.views) && sim.views[i].at.Before(next); i++ {
		e := sim.views[i]
		successor, ok := e.view.OwnerOf(t.locator(), slot)

		inherits := ok && !isSameOwner(successor, former, owned)
		hasTime := next.Sub(e.at) >= minGap
		if inherits && sim.findIncarnation(successor).isAlive(e.at) && hasTime {
			o.served++
			o.late = true
		}
		former, owned = successor, ok
	}
	return o
}

// isSameOwner reports whether the successor for a slot is the incarnation that already owned it.
func isSameOwner(successor, former owner.Member, owned bool) bool {
	return owned && successor.Name == former.Name && successor.From.Equal(former.From)
}

// findLastEvent returns the index of the last event at or before a slot, or -1.
func (sim *simulation) findLastEvent(slot time.Time) int {
	for i, v := range slices.Backward(sim.cfg.Events) {
		if !start.Add(v.At).After(slot) {
			return i
		}
	}
	return -1
}
