package owner

import (
	"slices"
	"sort"
	"time"
)

// EffectiveTimes returns the effective times in (from, to], in order. These are the only instants at which
// the result of Owner can change.
func (v View) EffectiveTimes(from, to time.Time) []time.Time {
	first := sort.Search(len(v.dates), func(i int) bool { return v.dates[i].After(from) })
	end := sort.Search(len(v.dates), func(i int) bool { return v.dates[i].After(to) })
	if first >= end {
		return nil
	}
	return slices.Clone(v.dates[first:end])
}

// listDates returns all effective times, in order. A View stores them because components call EffectiveTimes
// at each of these times.
func (v View) listDates() []time.Time {
	dates := dateCollector{to: time.Unix(1<<62, 0)} // later than any time in a View
	for i := range v.members {
		m := &v.members[i]
		dates.addWindow(m.From, m.Until)
		for _, effectiveTime := range []time.Time{m.Sharing.From, m.Sharing.Until} {
			if !effectiveTime.IsZero() && m.Serves(effectiveTime) {
				dates.add(effectiveTime)
			}
		}
	}

	for _, l := range v.loans {
		dates.addWindow(l.From, l.Until)
	}

	// The timeout of the quorum gives keys their owners back, without a change of any member.
	for _, e := range v.sizeChanges {
		if e.below && !e.since.IsZero() && v.quorum.Timeout > 0 {
			dates.add(e.since.Add(v.quorum.Timeout))
		}
	}
	return dates.listSorted()
}

// A dateCollector collects the effective times in (from, to].
type dateCollector struct {
	from, to time.Time
	dates    []time.Time
}

func (c *dateCollector) add(t time.Time) {
	if t.After(c.from) && !t.After(c.to) {
		c.dates = append(c.dates, t)
	}
}

func (c *dateCollector) addWindow(from, until time.Time) {
	c.add(from)
	c.add(until)
}

// listSorted returns the distinct times in order.
func (c *dateCollector) listSorted() []time.Time {
	slices.SortFunc(c.dates, time.Time.Compare)
	return slices.CompactFunc(c.dates, time.Time.Equal)
}

// LastChange returns the time of the last change of key's owner up to t, and the previous owner. Gaining
// or losing any owner counts as a change. The time is zero if no change is known.
func (v View) LastChange(key Key, t time.Time) (since time.Time, former Member) {
	return v.LastChangeOf(Locator{Key: key}, t)
}

// LastChangeOf is like LastChange, for a target with several keys.
func (v View) LastChangeOf(s Locator, t time.Time) (since time.Time, former Member) {
	m, _ := v.OwnerOf(s, t)
	for _, effectiveTime := range slices.Backward(v.EffectiveTimes(time.Time{}, t)) {
		before, _ := v.OwnerOf(s, effectiveTime.Add(-1))
		if before.Name != m.Name || before.Peer != m.Peer {
			return effectiveTime, before
		}
	}
	return time.Time{}, Member{}
}
