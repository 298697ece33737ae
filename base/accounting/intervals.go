package accounting

import (
	"slices"
	"time"
)

// ShortInterval is the length of the intervals of the last minutes. Earlier ones last a minute.
const ShortInterval = 15 * time.Second

// An Interval is a part of the history of a signal.
type Interval struct {
	At     time.Time     `json:"at"` // its end
	Window time.Duration `json:"window"`
}

// Start returns the time at which i begins.
func (i Interval) Start() time.Time { return i.At.Add(-i.Window) }

// Contains reports whether t is after the start of i, and not after its end.
func (i Interval) Contains(t time.Time) bool { return t.After(i.Start()) && !t.After(i.At) }

// ListIntervals divides the hour before end, the oldest interval first. The intervals end at multiples
// of their length, except for the last one, which ends at end and may overlap the one before it.
func ListIntervals(end time.Time) (list []Interval) {
	end = end.UTC()
	detailed := end.Truncate(time.Minute).Add(2*time.Minute - MaxWindow)

	t := end.Truncate(ShortInterval)
	if t.Before(end) {
		list = append(list, Interval{end, ShortInterval})
	}
	for ; t.After(detailed); t = t.Add(-ShortInterval) {
		list = append(list, Interval{t, ShortInterval})
	}
	for ; end.Sub(t) <= historySpan; t = t.Add(-time.Minute) {
		list = append(list, Interval{t, time.Minute})
	}

	slices.Reverse(list)
	return list
}

// listRatesLocked returns the rates of an account in each interval. The caller must hold mu.
func (l *Ledger) listRatesLocked(a *account, intervals []Interval) []Rates {
	findCounts := func(t time.Time) Counts {
		if t.After(l.recorded) {
			return a.count()
		}
		return a.history.findCounts(t)
	}

	list := make([]Rates, len(intervals))
	for k, i := range intervals {
		list[k] = computeRates(findCounts(i.At).minus(findCounts(i.Start())), i.Window)
	}
	return list
}

// AddEarlier adds the history of a node's earlier process to the signals of the current one. Its
// items in recent count in the rates. The intervals of earlier must not overlap.
func AddEarlier(signals, earlier []Signal, end time.Time, recent Interval, stopped time.Time) []Signal {
	parts := slices.Clone(signals)
	for _, s := range earlier {
		part := Signal{Unit: s.Unit, Rates: sumRecent(s.History, recent, stopped)}
		for _, i := range ListIntervals(end) {
			part.History = append(part.History, SignalPoint{Interval: i, Throughput: AverageRates(s.History, i)})
		}
		parts = append(parts, part)
	}
	return addSignals(parts)
}

// sumRecent returns the rates in recent, from the points of a process that has stopped. A point that
// begins before recent counts in proportion.
func sumRecent(points []SignalPoint, recent Interval, stopped time.Time) (sum Throughput[float64]) {
	for _, p := range points {
		active := min(p.Window, stopped.Sub(p.Start()))
		overlap := min(active, p.Start().Add(active).Sub(recent.Start()))
		if overlap > 0 {
			share := overlap.Seconds() / active.Seconds()
			sum = sum.plus(p.Times(share * p.Window.Seconds() / recent.Window.Seconds()))
		}
	}
	return sum
}

// AverageRates returns the rates in an interval, from the points that end in it.
func AverageRates(points []SignalPoint, i Interval) (sum Throughput[float64]) {
	for _, p := range points {
		if i.Contains(p.At) {
			sum = sum.plus(p.Times(p.Window.Seconds() / i.Window.Seconds()))
		}
	}
	return sum
}
