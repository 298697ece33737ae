package owner

import (
	"slices"
	"time"
)

// Dates returns the instants after from, up to to, at which keys may change
// their owners, in order. At any other time Owner gives the same answer as a
// moment before.
func (v View) Dates(from, to time.Time) []time.Time {
	var dates []time.Time
	add := func(t time.Time) {
		if t.After(from) && !t.After(to) {
			dates = append(dates, t)
		}
	}
	for _, m := range v.members {
		add(m.From)
		add(m.Until)
		for _, date := range []time.Time{m.Sharing.From, m.Sharing.Until} {
			if m.Serves(date) {
				add(date)
			}
		}
	}
	for _, l := range v.loans {
		add(l.From)
		add(l.Until)
	}
	for _, e := range v.edges {
		if e.below && !e.since.IsZero() && v.quorum.Patience > 0 {
			add(e.since.Add(v.quorum.Patience))
		}
	}
	slices.SortFunc(dates, time.Time.Compare)
	return slices.CompactFunc(dates, time.Time.Equal)
}

// Reign returns since when the owner of key at t, or nobody, has had it, and who
// had it before that; a zero time if no change is known.
func (v View) Reign(key Key, t time.Time) (since time.Time, former Member) {
	return v.ReignOf(Spot{Key: key}, t)
}

// ReignOf is like Reign, for a target with several keys.
func (v View) ReignOf(s Spot, t time.Time) (since time.Time, former Member) {
	m, _ := v.OwnerOf(s, t)
	for _, date := range slices.Backward(v.Dates(time.Time{}, t)) {
		before, _ := v.OwnerOf(s, date.Add(-1))
		if before.Name != m.Name || before.Peer != m.Peer {
			return date, before
		}
	}
	return time.Time{}, Member{}
}
