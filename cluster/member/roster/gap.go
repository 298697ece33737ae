package roster

import (
	"slices"
	"time"
)

// A gap is a period in which no node serves. Planned changes cause one if the
// last serving node leaves before the first joining node starts:
//
//	leaving node ───────────┤ Until
//	joining node            ◄── gap ──├───────── From
//
// With a quorum, the gap begins when too few nodes serve. The joining nodes
// prevent it by choosing an earlier From. The leaving node does not wait,
// because its time to stop is limited.

// findServiceEnd returns the time at which the last of the peers that serve now
// stops. The result is now if no peer serves, and zero if a serving peer has
// announced no end. Joining peers do not count, since they may postpone.
func (t *table) findServiceEnd(now time.Time) time.Time {
	for _, m := range t.foreign {
		if m.Until.IsZero() {
			return time.Time{}
		}
	}

	end := truncateMillis(now)
	for _, p := range t.peers {
		if p.From.IsZero() || p.From.After(now) || p.hasDeparted(now) {
			continue
		}
		if p.Until.IsZero() {
			return time.Time{}
		}
		end = maxTime(end, p.Until)
	}
	return end
}

// limitFrom returns from, or an earlier time if a gap would begin before from.
// Other joining nodes need a fifth of a lead to learn the result, so a gap that
// is closer, or has begun, is only shortened.
func (t *table) limitFrom(now, from time.Time) time.Time {
	if t.hasHadQuorum(now) {
		from = minNonZeroTime(from, t.limitToQuorum(now, from))
	}

	end := t.findServiceEnd(now)
	if end.IsZero() || !end.Before(from) {
		return from
	}

	startsInTime := func(p *peerState) bool { return p.claimsName() && !p.From.IsZero() && !p.From.After(end) }
	if slices.ContainsFunc(t.peers, startsInTime) {
		return from
	}
	return minNonZeroTime(from, maxTime(end, truncateMillis(now.Add(t.cfg.Lead/5))))
}

// limitToQuorum returns from, or the earlier time at which a leaving peer would break the quorum. That
// time is at least Config.Lead/5 after now, so that peers learn it in time.
func (t *table) limitToQuorum(now, from time.Time) time.Time {
	view := t.currentView()
	dates := view.EffectiveTimes(now, from)
	i := slices.IndexFunc(dates, func(effective time.Time) bool { return view.Size(effective) < t.cfg.Quorum.Size })
	if i < 0 {
		return from
	}

	return maxTime(dates[i], truncateMillis(now.Add(t.cfg.Lead/5)))
}

// hasHadQuorum reports whether the cluster needs a quorum, and has reached it at some time.
func (t *table) hasHadQuorum(now time.Time) bool {
	if t.cfg.Quorum.Size <= 1 {
		return false
	}
	since, isBelow := t.currentView().Below(now)
	return !isBelow || !since.IsZero()
}

// closeGap moves an announced From forward if a gap has appeared before it.
func (lc *lifecycle) closeGap(now time.Time) {
	if lc.stage != Joining {
		return
	}

	from := lc.table.limitFrom(now, lc.table.self.From)
	if from.Before(lc.table.self.From) {
		// A peer may know only the previous From. The empty window shows that it was cancelled.
		lc.table.self.closeWindow(lc.table.self.From)
		lc.table.self.From = from
		lc.outbox.announce(now)
	}
}
