package sim

import (
	"fmt"
	"iter"
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A Tally summarises the slots of a period.
type Tally struct {
	Slots, Missed, Doubled, Late int
	Hole                         time.Duration // longest gap between two served slots of a key
}

func (t Tally) String() string {
	return fmt.Sprintf("%d slots: %d missed, %d doubled, %d late, longest hole %s",
		t.Slots, t.Missed, t.Doubled, t.Late, t.Hole)
}

// Tally counts the slots between two times since the start.
func (w *World) Tally(from, to time.Duration) Tally {
	return w.TallyOf(from, to, func(*Node) bool { return true })
}

// TallyOf is like Tally, but considers only the nodes for which ok returns true.
func (w *World) TallyOf(from, to time.Duration, ok func(*Node) bool) Tally {
	var t Tally
	for i := range w.keys {
		last := w.start.Add(from)
		for s := range w.slotsBetween(i, from, to) {
			got := w.findSlotRecord(i, s).filterNodes(ok)
			t.addSlot(s, got, tickEvery+w.cfg.Skew)
			if got.count > 0 && got.at[0].After(last) {
				t.Hole = max(t.Hole, got.at[0].Sub(last))
				last = got.at[0]
			}
		}
		t.Hole = max(t.Hole, w.start.Add(to).Sub(last))
	}
	return t
}

func (t *Tally) addSlot(slot time.Time, got slotRecord, tolerance time.Duration) {
	t.Slots++
	switch {
	case got.count == 0:
		t.Missed++
		return
	case got.count > 1:
		t.Doubled++
	}

	if got.at[0].Sub(slot) > tolerance {
		t.Late++
	}
}

// slotsBetween returns the slots of a key between two times since the start.
func (w *World) slotsBetween(key int, from, to time.Duration) iter.Seq[time.Time] {
	return func(yield func(time.Time) bool) {
		end := w.start.Add(to)
		for s := owner.NextSlot(w.keys[key], w.cfg.Interval, w.start.Add(from)); s.Before(end) && yield(s); {
			s = s.Add(w.cfg.Interval)
		}
	}
}

// findSlotRecord returns the record of a slot of a key, which is empty if the slot was not served.
func (w *World) findSlotRecord(key int, slot time.Time) *slotRecord {
	if n := w.slotIndex(slot); n < len(w.served[key]) {
		return &w.served[key][n]
	}
	return &slotRecord{}
}

// Agreed reports whether all running nodes name the same serving owner for every key.
func (w *World) Agreed() bool { return w.Owners() != nil }

// Owners returns the name of every key's owner, or nil if nodes disagree or an owner is not
// serving.
func (w *World) Owners() []string {
	serving := map[string]bool{}
	for _, n := range w.nodes {
		if n.isRunning() && n.roster.Stage() == roster.Serving {
			serving[n.Name] = true
		}
	}

	var owners []string
	for _, n := range w.nodes {
		if !n.isRunning() {
			continue
		}

		view := w.viewOf(n.roster)
		for i, e := range w.entries {
			m, ok := view.OwnerOf(owner.Locator{Key: e.Key, Fetch: e.Fetch, Place: e.Place}, n.clock())
			switch {
			case !ok || !serving[m.Name]:
				return nil
			case len(owners) <= i:
				owners = append(owners, m.Name)
			case owners[i] != m.Name:
				return nil
			}
		}
	}
	return owners
}
