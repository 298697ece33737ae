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

// AddEarlier adds the history of a node's earlier process to the signals of the current one. The
// intervals of earlier must not overlap.
func AddEarlier(signals, earlier []Signal, end time.Time) []Signal {
	parts := slices.Clone(signals)
	for _, s := range earlier {
		part := Signal{Unit: s.Unit}
		for _, i := range ListIntervals(end) {
			part.History = append(part.History, SignalPoint{Interval: i, Throughput: AverageRates(s.History, i)})
		}
		parts = append(parts, part)
	}
	return addSignals(parts)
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
