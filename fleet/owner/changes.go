package owner

import (
	"slices"
	"time"
)

// Dates returns the effective times in (from, to], in order. These are the only instants at which
// the result of Owner can change.
func (v View) Dates(from, to time.Time) []time.Time {
	var effectiveTimes []time.Time
	add := func(t time.Time) {
		if t.After(from) && !t.After(to) {
			effectiveTimes = append(effectiveTimes, t)
		}
	}

	for _, m := range v.members {
		add(m.From)
		add(m.Until)
		for _, effectiveTime := range []time.Time{m.Sharing.From, m.Sharing.Until} {
			if m.Serves(effectiveTime) {
				add(effectiveTime)
			}
		}
	}

	for _, l := range v.loans {
		add(l.From)
		add(l.Until)
	}

	for _, e := range v.sizeChanges {
		if e.below && !e.since.IsZero() && v.quorum.Patience > 0 {
			add(e.since.Add(v.quorum.Patience))
		}
	}

	slices.SortFunc(effectiveTimes, time.Time.Compare)
	return slices.CompactFunc(effectiveTimes, time.Time.Equal)
}

// Reign returns the time of the last change of key's owner up to t, and the previous owner. Gaining
// or losing any owner counts as a change. The time is zero if no change is known.
func (v View) Reign(key Key, t time.Time) (since time.Time, former Member) {
	return v.ReignOf(Spot{Key: key}, t)
}

// ReignOf is like Reign, for a target with several keys.
func (v View) ReignOf(s Spot, t time.Time) (since time.Time, former Member) {
	m, _ := v.OwnerOf(s, t)
	for _, effectiveTime := range slices.Backward(v.Dates(time.Time{}, t)) {
		before, _ := v.OwnerOf(s, effectiveTime.Add(-1))
		if before.Name != m.Name || before.Peer != m.Peer {
			return effectiveTime, before
		}
	}
	return time.Time{}, Member{}
}
