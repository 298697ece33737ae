package schedule

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// The phase of a target follows from its key, so a changed label changes the phase. A jump would
// leave up to two intervals between two slots. A target therefore continues the slots of the one
// that it replaces, and shifts them to its own phase by a quarter of the interval at a time.
//
// The replaced target is an earlier entry of this Agenda, or an entry of the previous owner (see
// Move and Align). It has the same fetch key. Targets that share a fetch key are paired in the
// order of their labels.

// maxLead is how far ahead a move is announced at most.
const maxLead = 10 * time.Minute

// findNextSlot returns the slot of e after the one at slot.
func (e *scheduledEntry) findNextSlot(slot int64) int64 {
	next := slot + int64(e.Interval)
	if !e.isShifted || next <= e.holdUntil {
		return next
	}

	shift := -time.Duration(next - owner.Slot(e.Key, e.Interval, time.Unix(0, next)).UnixNano())
	canShiftBack := shift >= -e.Interval/2 && !e.Continuous
	if shift < 0 && !canShiftBack {
		shift += e.Interval
	}

	tick := owner.Tick(e.Interval)
	limit := max((e.Interval / 4).Truncate(tick), tick)
	e.isShifted = shift.Abs() > limit
	return next + int64(min(max(shift, -limit), limit))
}

// numberEntries sets the ordinals of the listed entries that have one of the fetch keys.
func (a *Agenda) numberEntries(fetchKeys map[owner.Key]bool) {
	delete(fetchKeys, 0)
	if len(fetchKeys) == 0 {
		return
	}

	byFetch := make(map[owner.Key][]*scheduledEntry, len(fetchKeys))
	for t := range a.queue.all {
		if fetchKeys[t.Fetch] && !t.Gone && !t.isDeleted {
			byFetch[t.Fetch] = append(byFetch[t.Fetch], t)
		}
	}

	for _, list := range byFetch {
		if len(list) > 1 {
			sortByLabels(list)
		}
		for i, t := range list {
			t.ordinal = int32(i)
		}
	}
}

// sortByLabels sorts entries by their labels, ignoring names that begin with two underscores.
func sortByLabels(list []*scheduledEntry) {
	public := make(map[*scheduledEntry]labels.Labels, len(list))
	b := labels.NewScratchBuilder(8)
	for _, t := range list {
		b.Reset()
		t.Labels.Range(func(l labels.Label) {
			if !strings.HasPrefix(l.Name, "__") {
				b.Add(l.Name, l.Value)
			}
		})
		public[t] = b.Labels()
	}

	slices.SortFunc(list, func(a, b *scheduledEntry) int {
		return cmp.Or(labels.Compare(public[a], public[b]), cmp.Compare(a.Key, b.Key))
	})
}

// moveKey returns the key of e in a Move.
func (e *scheduledEntry) moveKey() owner.Key { return e.Fetch + owner.Key(e.ordinal) }

// continueReplaced lets each added entry continue the slots of a removed one with its fetch key.
func continueReplaced(added, removed []*scheduledEntry) {
	if len(added) == 0 || len(removed) == 0 {
		return
	}

	byOrdinal := func(a, b *scheduledEntry) int { return cmp.Compare(a.ordinal, b.ordinal) }
	slices.SortFunc(added, byOrdinal)
	slices.SortFunc(removed, byOrdinal)

	byFetch := map[owner.Key][]*scheduledEntry{}
	for _, old := range removed {
		if old.Fetch != 0 {
			byFetch[old.Fetch] = append(byFetch[old.Fetch], old)
		}
	}

	for _, t := range added {
		list := byFetch[t.Fetch]
		if len(list) > 0 && list[0].Interval == t.Interval && list[0].next > t.passed {
			t.continueSlots(list[0])
			byFetch[t.Fetch] = list[1:]
		}
	}
}

// continueSlots makes e continue the schedule of old, the entry that it replaces.
func (e *scheduledEntry) continueSlots(old *scheduledEntry) {
	e.since = old.since
	if old.served.last >= e.served.last {
		e.served = old.served
		e.beforeStep = old.beforeStep
	}

	e.previous = old.previous
	e.next = old.next
	e.aligned = old.aligned
	e.holdUntil = old.holdUntil
	e.isShifted = true
}

// announceMoves adds the targets that leave this node at an upcoming effective time to the round.
func (a *Agenda) announceMoves(now time.Time) {
	datesOf := a.view.EffectiveTimesByLocator(now, now.Add(maxLead))
	for t := range a.queue.all {
		if t.Fetch == 0 || t.Gone {
			continue
		}

		effectiveTimes := datesOf(t.toLocator())
		for i, effectiveTime := range effectiveTimes {
			isLeaving := a.ownsSlot(t, effectiveTime.Add(-1)) && !a.ownsSlot(t, effectiveTime)
			if isLeaving && a.view.UsesFetchKeys(effectiveTime) {
				a.announceMove(t, effectiveTimes[i:])
			}
		}
	}

	if len(a.round.Moves) > 0 {
		a.queue.rebuild()
	}
}

// announceMove adds a Move for each node that owns t between effectiveTimes[0] and its first slot
// after that. Only the owner of the previous slot, and the nodes that it has notified, have the
// time of that slot. The slots do not shift until then.
func (a *Agenda) announceMove(t *scheduledEntry, effectiveTimes []time.Time) {
	next := t.next
	effectiveTime := effectiveTimes[0].UnixNano()
	if t.previous < effectiveTime && next-int64(t.Interval) >= effectiveTime {
		next = t.previous + int64(t.Interval) // the new owner would infer another slot before a delayed one
	}

	first := time.Unix(0, findFirstSlot(next, t.Interval, effectiveTime))
	before := first.Add(-t.Interval)
	if first.UnixNano() == next {
		before = time.Unix(0, t.previous)
	}
	if t.aligned != first.UnixNano() && !a.ownsSlot(t, before) {
		return
	}

	for _, effectiveTime := range effectiveTimes {
		m, ok := a.findOwner(t, a.view, effectiveTime)
		if !ok || m.Name == a.self || effectiveTime.After(first) {
			continue
		}

		if next != t.next {
			t.next = next
			t.isShifted = true
		}
		t.holdUntil = max(t.holdUntil, first.UnixNano())
		a.round.Moves = append(a.round.Moves, Move{Key: t.moveKey(), Slot: first, Owner: m.Name})
	}
}

func (a *Agenda) ownsSlot(t *scheduledEntry, at time.Time) bool {
	m, ok := a.findOwner(t, a.view, at)
	return ok && a.isSelf(m)
}

// findFirstSlot returns the first instant from a time on that is a multiple of interval away from slot.
func findFirstSlot(slot int64, interval time.Duration, from int64) int64 {
	rest := (slot - from) % int64(interval)
	if rest < 0 {
		rest += int64(interval)
	}
	return from + rest
}

// Align makes targets that move to this node continue the slots of their former owner. firstSlots
// has the Slot of each Move, by its Key.
func (a *Agenda) Align(now time.Time, firstSlots map[owner.Key]time.Time) {
	for t := range a.queue.all {
		if t.Fetch == 0 || t.Gone {
			continue
		}
		first := firstSlots[t.moveKey()]
		if !first.After(now) || first.Sub(now) > maxLead+t.Interval {
			continue
		}

		if t.isOwned { // the target moves away and back, so the message repeats the slots of this node
			t.holdUntil = max(t.holdUntil, first.UnixNano())
			continue
		}

		next := findFirstSlot(first.UnixNano(), t.Interval, max(now.UnixNano(), t.passed)+1)
		a.isRealigned = a.isRealigned || next != t.next || first.UnixNano() > t.aligned

		t.previous = next - int64(t.Interval)
		t.next = next
		t.aligned = first.UnixNano()
		t.holdUntil = max(t.holdUntil, t.aligned)
		t.isShifted = true
	}

	if a.isRealigned {
		a.queue.rebuild()
	}
}
