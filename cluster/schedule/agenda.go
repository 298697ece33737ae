package schedule

import (
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// maxLate is how late a slot may be served after this node's window has ended. A longer delay
// implies that the process was suspended, so another node may have served the slot.
const maxLate = 1500 * time.Millisecond

// An Agenda makes the decisions of a Clock. It holds the entries with their next slots, and the
// slots to catch up. It reads no clock and starts no goroutine. It is not safe for concurrent use.
type Agenda struct {
	self        string
	view        owner.View // of the last Turn
	entries     map[owner.Key]*scheduledEntry
	queue       slotHeap
	catchUps    []catchUp // ascending by at
	takenOverAt time.Time // when the unannounced end of a peer last became known
	isRealigned bool      // Align has changed slots that may have been announced
	round       Round     // being built; its slices are reused
}

// A scheduledEntry is an Entry with its position in its schedule. Times are Unix ns.
type scheduledEntry struct {
	Entry
	since  int64 // when the key was set
	next   int64 // slot that comes next
	passed int64 // last slot whose owner was checked; 0: none

	served     slotSpan   // slots that were served here since the last step of the clock; zero: none
	beforeStep []slotSpan // earlier values of served, the oldest first

	previous  int64 // slot before next, whether or not it was checked
	holdUntil int64 // slots up to it do not shift
	aligned   int64 // first slot here, as the former owner has announced it

	ordinal   int32 // among the listed entries with its fetch key
	lost      uint8 // slots that were reported as lost since the last one that was ours
	isOwned   bool  // this node owned the last checked slot
	isShifted bool  // next may be off the phase of the key
	isDeleted bool  // the entry is about to leave the queue
}

// A slotSpan is the time from one slot to another, inclusive, in Unix ns.
type slotSpan struct{ first, last int64 }

// maxSpans limits the memory for a clock that keeps stepping. An error and its correction need two.
const maxSpans = 4

// isServed reports whether this node has served the slot, or slots before and after it without a step
// of the clock in between.
func (e *scheduledEntry) isServed(slot int64) bool {
	hasSlot := func(s slotSpan) bool { return s.first <= slot && slot <= s.last }
	return slot <= e.served.last || slices.ContainsFunc(e.beforeStep, hasSlot)
}

// findOwner returns the owner of a slot of t in view.
func (a *Agenda) findOwner(t *scheduledEntry, view owner.View, slot time.Time) (owner.Member, bool) {
	if t.Here {
		return owner.Member{Name: a.self}, true
	}
	return view.OwnerOf(t.toLocator(), slot)
}

func (e *scheduledEntry) toLocator() owner.Locator {
	return owner.Locator{Key: e.Key, Foreign: e.Foreign, Fetch: e.Fetch, Place: e.Place}
}

// latestSlot returns the latest slot that has passed.
func (e *scheduledEntry) latestSlot() int64 { return e.previous }

// NewAgenda returns the agenda of the node called self, without entries.
func NewAgenda(self string) *Agenda {
	return &Agenda{self: self, entries: map[owner.Key]*scheduledEntry{}}
}

// Set replaces the entries; see Update.
func (a *Agenda) Set(now time.Time, entries []Entry) {
	isKept := make(map[owner.Key]bool, len(entries))
	for _, e := range entries {
		isKept[e.Key] = true
	}

	var deleted []owner.Key
	for t := range a.queue.all {
		if !isKept[t.Key] {
			deleted = append(deleted, t.Key)
		}
	}

	a.Update(now, entries, deleted)
}

// Update adds or replaces entries, and then deletes keys. An existing key keeps its schedule. A new
// one continues the slots of the target that it replaces, or else starts with its next slot. Of
// entries with equal keys the last wins.
func (a *Agenda) Update(now time.Time, entries []Entry, deleted []owner.Key) {
	var added, removed []*scheduledEntry
	renumber := map[owner.Key]bool{} // fetch keys

	for _, e := range entries {
		t := a.entries[e.Key]
		wasListed := t != nil && !t.Gone
		if t == nil {
			t = &scheduledEntry{}
			a.entries[e.Key] = t
			a.queue = append(a.queue, heapItem{entry: t})
		}

		before := t.Entry
		t.Entry = e
		if e.Interval != before.Interval { // otherwise the slots stay, regardless of their owner
			t.since = now.UnixNano()
			t.planNextSlot(now)
		}

		if wasListed && e.Gone {
			removed = append(removed, t)
		} else if !wasListed && !e.Gone {
			added = append(added, t)
		}

		if e != before {
			renumber[before.Fetch] = true
			renumber[e.Fetch] = true
		}
	}

	for _, key := range deleted {
		t := a.entries[key]
		if t == nil {
			continue
		}

		delete(a.entries, key)
		t.isDeleted = true
		if !t.Gone {
			removed = append(removed, t)
			renumber[t.Fetch] = true
		}
	}

	a.numberEntries(renumber)
	continueReplaced(added, removed)
	a.queue.rebuild()
	a.catchUpDiscovered(now, added)
}

// Replan starts every entry over with its next slot after now, after a step of the clock. Slots that
// were served are skipped when they come again. A clock that was ahead has jumped over the slots before
// them, and those are served.
func (a *Agenda) Replan(now time.Time) {
	for _, t := range a.entries {
		if t.served != (slotSpan{}) {
			kept := t.beforeStep[max(len(t.beforeStep)+1-maxSpans, 0):]
			t.beforeStep = slices.Concat(kept, []slotSpan{t.served})
			t.served = slotSpan{}
		}

		t.passed = 0
		t.since = now.UnixNano()
		t.planNextSlot(now)
	}

	a.catchUps = nil
	a.takenOverAt = time.Time{}
	a.queue.rebuild()
}

// planNextSlot sets next to the first slot after both now and the last checked slot.
func (e *scheduledEntry) planNextSlot(now time.Time) {
	if now.UnixNano() < e.passed {
		now = time.Unix(0, e.passed)
	}

	wait := owner.NextSlot(e.Key, e.Interval, now).Sub(now)
	e.next = now.UnixNano() + min(int64(wait), math.MaxInt64-max(now.UnixNano(), 0)) // Unix ns end in 2262
	e.previous = e.next - int64(e.Interval)
	e.isShifted = false
}

// Next returns when Turn must be called next, or false if no slot is scheduled.
func (a *Agenda) Next() (at time.Time, ok bool) {
	switch {
	case len(a.queue) == 0 && len(a.catchUps) == 0:
		return time.Time{}, false
	case len(a.catchUps) == 0:
		return time.Unix(0, a.queue[0].next), true
	case len(a.queue) > 0 && a.queue[0].next < a.catchUps[0].at:
		return time.Unix(0, a.queue[0].next), true
	default:
		return time.Unix(0, a.catchUps[0].at), true
	}
}

// Turn processes all slots up to now. changed must be true if view differs from the View of the
// previous Turn; all keys are then checked again. The Round is valid until the next Turn.
func (a *Agenda) Turn(now time.Time, view owner.View, changed bool) Round {
	a.round = Round{Due: a.round.Due[:0], Lost: a.round.Lost[:0], Moves: a.round.Moves[:0]}
	before := a.view
	a.view = view

	for len(a.queue) > 0 && a.queue[0].next <= now.UnixNano() {
		t := a.queue[0].entry
		a.advanceEntry(t, now)
		a.queue.siftDown(0, t)
	}

	if changed {
		a.findCatchUps(now, before)
	}
	if changed || a.isRealigned {
		a.isRealigned = false
		a.announceMoves(now)
	}

	a.serveCatchUps(now)
	return a.round
}

// isSelf reports whether m is this process, and not another one with its name.
func (a *Agenda) isSelf(m owner.Member) bool { return m.Name == a.self && !m.Peer }

// hasEnded reports whether m's window has ended at now.
func hasEnded(m owner.Member, now time.Time) bool { return !m.Until.IsZero() && !now.Before(m.Until) }

// advanceEntry processes the slot of t that is due, or the latest one if several are.
func (a *Agenda) advanceEntry(t *scheduledEntry, now time.Time) {
	slot := time.Unix(0, t.next)
	if now.Sub(slot) >= t.Interval {
		latest := slot.Add(now.Sub(slot).Truncate(t.Interval))
		if m, ok := a.findOwner(t, a.view, slot); ok && a.isSelf(m) {
			a.round.Missed += countSlots(slot, latest, m.Until, t.Interval)
		}
		slot = latest
	}

	m, ok := a.findOwner(t, a.view, slot)
	late := now.Sub(slot)
	switch {
	case !ok || !a.isSelf(m):
		a.addLost(t, slot, m.Name)
	case late > maxLate && hasEnded(m, now):
		a.round.Missed++
	case t.isServed(slot.UnixNano()):
		// The clock was set back. One repeated slot only delays the next scrape, by less than an interval.
		if t.isServed(slot.Add(t.Interval).UnixNano()) {
			a.round.Missed++
		}
	default:
		a.addDue(t, Due{Key: t.Key, Slot: slot, Late: late, From: a.findPreviousOwner(t, slot)})
	}

	t.passed = slot.UnixNano()
	t.previous = t.passed
	t.next = t.findNextSlot(t.passed)
}

// countSlots returns how many slots every interval there are from first until
// before end, and before until if that is not zero.
func countSlots(first, end, until time.Time, interval time.Duration) int {
	if !until.IsZero() && until.Before(end) {
		end = until
	}
	return max(int((end.Sub(first)+interval-1)/interval), 0)
}

// addDue adds a slot that this node owns to the round.
func (a *Agenda) addDue(t *scheduledEntry, d Due) {
	t.served.last = d.Slot.UnixNano()
	t.served.first = cmp.Or(t.served.first, t.served.last)
	t.isOwned = true
	t.lost = 0
	a.round.Due = append(a.round.Due, d)
}

// addLost adds a slot that this node does not own to the round, if it owned one of the MaxLost
// slots before.
func (a *Agenda) addLost(t *scheduledEntry, slot time.Time, newOwner string) {
	wasOwned := t.isOwned || t.lost > 0
	if !wasOwned || t.lost == MaxLost {
		return
	}

	t.isOwned = false
	t.lost++
	a.round.Lost = append(a.round.Lost, Lost{Key: t.Key, Slot: slot, Owner: newOwner, Slots: int(t.lost)})
}

// findPreviousOwner returns the owner of the previous slot if that is another node. The node may
// have left or died; the engine checks whether it is reachable.
func (a *Agenda) findPreviousOwner(t *scheduledEntry, slot time.Time) string {
	if t.isOwned {
		return ""
	}

	m, ok := a.findOwner(t, a.view, slot.Add(-t.Interval))
	if !ok || m.Name == a.self {
		return ""
	}
	return m.Name
}
