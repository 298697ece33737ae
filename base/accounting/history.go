package accounting

import (
	"slices"
	"sort"
	"time"
)

const (
	// RecordEvery is the interval at which Record must be called.
	RecordEvery = 5 * time.Second

	// MaxWindow is the longest time over which a rate is computed. Older readings are thinned to
	// one per minute.
	MaxWindow = 5 * time.Minute

	historySpan = time.Hour
)

// A history has the counts of an account after each change, the oldest first.
type history []reading

type reading struct {
	at int64 // Unix seconds
	Counts
}

// findCounts returns the counts as they were at t.
func (h history) findCounts(t time.Time) Counts {
	if i := sort.Search(len(h), func(i int) bool { return h[i].at > t.Unix() }); i > 0 {
		return h[i-1].Counts
	}
	return Counts{}
}

// addReading returns h with a new reading. It removes the readings that no query within span needs.
func (h history) addReading(now time.Time, c Counts, span time.Duration) history {
	for len(h) > 0 && h[len(h)-1].at >= now.Unix() { // the clock was set back
		h = h[:len(h)-1]
	}
	if c == h.findCounts(now) {
		return h
	}
	h = append(h, reading{now.Unix(), c})

	oldest := now.Add(-span - time.Minute).Unix()
	thinned := now.Add(-MaxWindow).Unix()
	endOfMinute := func(r reading) int64 { return (r.at + 59) / 60 }
	kept := h[:0]
	for i, r := range h[:len(h)-1] {
		next := h[i+1]
		survivesThinning := next.at > thinned || endOfMinute(next) != endOfMinute(r)
		if next.at > oldest && survivesThinning {
			kept = append(kept, r)
		}
	}
	return append(kept, h[len(h)-1])
}

// Record adds the current counts to the history. The time is rounded down to a multiple of
// RecordEvery, so that the histories of all nodes can be added.
func (l *Ledger) Record(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.recorded = now.Truncate(RecordEvery)
	for _, a := range l.totals {
		a.history = a.history.addReading(l.recorded, a.count(), historySpan)
		l.updateMetersLocked(a)
		if a.firstItem.IsZero() && a.count().In() > 0 {
			a.firstItem = now.Round(0)
		}
	}
	for _, a := range l.steps {
		a.history = a.history.addReading(l.recorded, a.count(), MaxWindow)
	}
}

// findRates returns the rates in the window before end, which is the time of a reading.
func (a *account) findRates(end time.Time, window time.Duration) Rates {
	if age := end.Sub(a.opened); age <= window {
		return computeRates(a.history.findCounts(end), max(age, time.Second))
	}
	return computeRates(a.history.findCounts(end).minus(a.history.findCounts(end.Add(-window))), window)
}

// A Point has the rates in the minute before a time.
type Point struct {
	At    time.Time `json:"at"`
	Rates Rates     `json:"rates"`
	Held  int64     `json:"held"`
}

// listPoints returns a point for each minute of the last hour, and more for the last minutes.
func (a *account) listPoints(end time.Time) (points []Point) {
	const step = 15 * time.Second
	detailed := end.Truncate(time.Minute).Add(2*time.Minute - MaxWindow)

	for t := end.Truncate(step); t.After(a.opened) && end.Sub(t) <= historySpan; t = t.Add(-step) {
		if t.After(detailed) || t.Unix()%60 == 0 {
			held := a.history.findCounts(t).Held
			points = append(points, Point{At: t.UTC(), Rates: a.findRates(t, time.Minute), Held: held})
		}
	}

	slices.Reverse(points)
	return points
}
