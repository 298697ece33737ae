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
// The joining node prevents the gap by choosing an earlier From. The leaving
// node does not wait, because its time to stop is limited.

// findServiceEnd returns the time at which the last of the peers that serve now
// stops. The result is now if no peer serves, and zero if a serving peer has
// announced no end. Joining peers do not count, since they may postpone.
func (r *Roster) findServiceEnd(now time.Time) time.Time {
	for _, m := range r.foreign {
		if m.Until.IsZero() {
			return time.Time{}
		}
	}
	end := truncateMillis(now)
	for _, l := range r.peers {
		if l.From.IsZero() || l.From.After(now) || l.hasDeparted(now) {
			continue
		}
		if l.Until.IsZero() {
			return time.Time{}
		}
		end = maxTime(end, l.Until)
	}
	return end
}

// limitFrom returns from, or an earlier time if a gap would begin before from.
// Other joining nodes need a fifth of a lead to learn the result, so a gap that
// is closer is only shortened. A gap that has already begun keeps the full lead:
// it follows a crash or a pause, after which the peers' state is uncertain.
func (r *Roster) limitFrom(now, from time.Time) time.Time {
	end := r.findServiceEnd(now)
	if !end.After(now) || !end.Before(from) {
		return from
	}
	startsInTime := func(l *peerState) bool { return l.claimsName() && !l.From.IsZero() && !l.From.After(end) }
	if slices.ContainsFunc(r.peers, startsInTime) {
		return from
	}
	return minNonZeroTime(from, maxTime(end, truncateMillis(now.Add(r.cfg.Lead/5))))
}

// closeGap moves an announced From forward if a gap has appeared before it.
func (r *Roster) closeGap(now time.Time) {
	if r.stage != Joining {
		return
	}
	if from := r.limitFrom(now, r.self.From); from.Before(r.self.From) {
		r.self.closeWindow(r.self.From)
		r.self.From = from
		r.announce(now)
	}
}
