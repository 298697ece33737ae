package schedule

import (
	"cmp"
	"slices"
	"sort"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

const (
	// maxAge is the age of the oldest slot that is caught up. A crash is detected sooner than that,
	// and results for older slots are useless.
	maxAge = 30 * time.Second

	// maxPause is the longest pause after which a node can withdraw before its peers have found it dead.
	maxPause = 5 * time.Second

	// spread is the period over which catch-ups are distributed, in steps that each serve many.
	spread     = time.Second
	spreadStep = 50 * time.Millisecond

	// maxListing is the time in which a node lists the pods of further hosts.
	maxListing = 10 * time.Second

	// minGap is the minimum time until the next slot for a catch-up, so that the two stay in order.
	minGap = 250 * time.Millisecond
)

// A catchUp is a slot that became ours after it had passed, and when it is
// served. Times are Unix ns.
type catchUp struct {
	key      owner.Key
	slot, at int64
}

// findCatchUps compares the View with the previous one, and schedules the latest past slot of each
// key if this node has become its owner.
//
// The new View must show that the previous owner's window ended before the slot. Otherwise the slot
// could be served twice.
func (a *Agenda) findCatchUps(now time.Time, before owner.View) {
	hasFailed := func(m owner.Member) bool {
		ended, known := findEndedWindow(a.view, m)
		return known && m.Until.IsZero() && hasEnded(ended, now)
	}
	if slices.ContainsFunc(before.Members(), hasFailed) {
		a.takenOverAt = now
	}

	for t := range a.queue.all {
		slot := t.latestSlot()
		if slot < t.since || t.isServed(slot) || now.UnixNano()-slot > int64(maxAge) {
			continue
		}

		at := time.Unix(0, slot)
		m, ok := a.findOwner(t, a.view, at)
		if !ok || !a.isSelf(m) {
			continue
		}

		wasServed := false
		if former, owned := a.findOwner(t, before, at); owned {
			ended, known := findEndedWindow(a.view, former)
			if !known || a.isSelf(former) { // a slot that this node already owned was skipped deliberately
				continue
			}
			// The former owner has served such a slot under the old rules.
			if ended.Until.After(at) && before.Rules(at) != a.view.Rules(at) {
				continue
			}

			wasServed = former.Until.IsZero() && hasClockSteppedBack(ended, now)
			if !wasServed {
				a.round.Missed += missedSince(t, ended.Until)
			}
		}

		// After this node's window, another node may have served the slot.
		isScheduled := !hasEnded(m, now) && a.tryScheduleCatchUp(t, now)
		if !isScheduled && !wasServed {
			a.round.Missed++
		}
	}

	a.sortCatchUps()
}

// catchUpDiscovered schedules the latest past slot of targets that appear just after a takeover. With shared
// discovery, that is when a node finds the pods whose owner and successor have both failed.
func (a *Agenda) catchUpDiscovered(now time.Time, added []*scheduledEntry) {
	if now.Sub(a.takenOverAt) > maxListing || !a.view.SharesDiscovery(now) {
		return
	}

	for _, t := range added {
		if t.Place.Location().IsPod && now.UnixNano()-t.latestSlot() <= int64(maxAge) {
			a.tryScheduleCatchUp(t, now) // serveCatchUps checks the owner
		}
	}
	a.sortCatchUps()
}

func (a *Agenda) sortCatchUps() {
	slices.SortStableFunc(a.catchUps, func(a, b catchUp) int { return cmp.Compare(a.at, b.at) })
}

// hasClockSteppedBack reports whether m, whose end has just become known, has dated it with a clock that
// has stepped back. It has then served its slots until about now.
func hasClockSteppedBack(m owner.Member, now time.Time) bool {
	return m.HasWithdrawn && now.Sub(m.Until) > maxPause
}

// tryScheduleCatchUp schedules t's latest slot, unless the next one is too close.
func (a *Agenda) tryScheduleCatchUp(t *scheduledEntry, now time.Time) bool {
	left := time.Duration(t.next - now.UnixNano())
	if left < minGap {
		return false
	}

	// The key spreads the catch-ups, because a dead node's whole share would otherwise start at once. At
	// least half of the remaining time is left for the work before the next slot.
	wait := time.Duration(uint64(t.Key)>>32%uint64(spread/spreadStep)) * spreadStep
	at := now.Add(min(wait, left/2)).UnixNano()
	a.catchUps = append(a.catchUps, catchUp{key: t.Key, slot: t.latestSlot(), at: at})
	return true
}

// serveCatchUps adds the catch-ups that are due to the round, unless they have become obsolete.
func (a *Agenda) serveCatchUps(now time.Time) {
	n := 0
	for ; n < len(a.catchUps) && a.catchUps[n].at <= now.UnixNano(); n++ {
		l := a.catchUps[n]
		t := a.entries[l.key]
		if t == nil || t.latestSlot() != l.slot || t.isServed(l.slot) {
			continue
		}

		// The View may have changed during the wait, for example if the former owner has refuted its death.
		slot := time.Unix(0, l.slot)
		m, ok := a.findOwner(t, a.view, slot)
		if !ok || !a.isSelf(m) {
			continue
		}
		if hasEnded(m, now) {
			a.round.Missed++
			continue
		}
		a.addDue(t, Due{Key: l.key, Slot: slot, Late: now.Sub(slot), CaughtUp: true})
	}

	a.catchUps = append(a.catchUps[:0], a.catchUps[n:]...)
}

// findEndedWindow returns an incarnation's window, if it has an end in view.
func findEndedWindow(view owner.View, former owner.Member) (ended owner.Member, known bool) {
	members := view.Members()
	i := sort.Search(len(members), func(i int) bool { return members[i].Name >= former.Name })
	for ; i < len(members) && members[i].Name == former.Name; i++ {
		if m := members[i]; m.From.Equal(former.From) && !m.Until.IsZero() {
			return m, true
		}
	}
	return owner.Member{}, false
}

// missedSince counts the slots of t from its owner's end until before its latest slot.
func missedSince(t *scheduledEntry, end time.Time) int {
	first := owner.NextSlot(t.Key, t.Interval, end.Add(-1))
	return max(int((t.latestSlot()-first.UnixNano())/int64(t.Interval)), 0)
}
