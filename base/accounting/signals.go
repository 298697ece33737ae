package accounting

import (
	"slices"
	"time"
)

// A Throughput has the items of a signal that enter and leave the fleet, as counts or as rates.
type Throughput[N int64 | float64] struct {
	In        N `json:"in"`        // once, at the component that scrapes, reads or receives them
	Delivered N `json:"delivered"` // once for each endpoint
	Dropped   N `json:"dropped"`   // on purpose, by the configuration
	Lost      N `json:"lost"`
}

func (t Throughput[N]) plus(u Throughput[N]) Throughput[N] {
	return Throughput[N]{
		In:        t.In + u.In,
		Delivered: t.Delivered + u.Delivered,
		Dropped:   t.Dropped + u.Dropped,
		Lost:      t.Lost + u.Lost,
	}
}

// Times returns t multiplied by k.
func (t Throughput[N]) Times(k N) Throughput[N] {
	return Throughput[N]{In: k * t.In, Delivered: k * t.Delivered, Dropped: k * t.Dropped, Lost: k * t.Lost}
}

// A Signal is the sum of the accounts of samples, lines, spans or profiles.
type Signal struct {
	Unit    Unit                `json:"unit"`
	Counts  Throughput[int64]   `json:"counts"` // since the start of each component
	Rates   Throughput[float64] `json:"rates"`
	Queued  int64               `json:"queued"`  // items that wait in any component
	History []SignalPoint       `json:"history"` // the oldest first
}

// A SignalPoint has the rates of a signal in an interval.
type SignalPoint struct {
	Interval
	Throughput[float64]

	Missing float64 `json:"missing,omitempty"` // share of the nodes of that time whose items the rates lack; below 1
}

// signalUnits lists the units of the signals, in the order of display.
var signalUnits = []Unit{Samples, Lines, Spans, Profiles}

// Signal returns the unit of the signal to which the items of u belong, or else u.
func (u Unit) Signal() Unit {
	switch u {
	case DataPoints:
		return Samples
	case LogRecords:
		return Lines
	}
	return u
}

// SumSignals returns the part that one node has in each signal. isRelay reports whether a component
// sends to the nodes of its own cluster. If one does, In may be negative until MergeSignals adds the
// parts of those nodes. end is that of the Query for the balances.
func SumSignals(balances []Balance, end time.Time, isRelay func(id string) bool) []Signal {
	intervals := ListIntervals(end)

	var parts []Signal
	for _, b := range balances {
		r := b.Role
		if r == RoleExporter {
			continue
		}
		if r == RoleWriter && isRelay(b.Component) {
			r = roleRelay
		}

		for _, a := range b.Totals {
			parts = append(parts, convertAccount(r, a, intervals))
		}
	}
	return addSignals(parts)
}

// convertAccount returns the part that an account has in its signal.
func convertAccount(r Role, a Account, intervals []Interval) Signal {
	s := Signal{
		Unit:   a.Unit.Signal(),
		Counts: computeThroughput(r, a.Counts),
		Rates:  computeThroughput(r, a.Rates),
		Queued: a.Counts.Held,
	}
	for k, rates := range a.Intervals {
		s.History = append(s.History, SignalPoint{Interval: intervals[k], Throughput: computeThroughput(r, rates)})
	}
	return s
}

// MergeSignals adds the results of SumSignals for all nodes.
func MergeSignals(nodes [][]Signal) []Signal {
	sums := addSignals(slices.Concat(nodes...))

	// The sum lacks the items that a relay has sent to a node that is silent or has restarted.
	for i := range sums {
		s := &sums[i]
		s.Counts.In = max(0, s.Counts.In)
		s.Rates.In = max(0, s.Rates.In)
		for j := range s.History {
			s.History[j].In = max(0, s.History[j].In)
		}
	}
	return sums
}

// addSignals returns a sum for each signal that is in use.
func addSignals(parts []Signal) []Signal {
	sums := []Signal{}
	for _, unit := range signalUnits {
		sum := Signal{Unit: unit, History: []SignalPoint{}}
		isUsed := false
		for _, part := range parts {
			if part.Unit == unit {
				sum.add(part)
				isUsed = isUsed || !part.isEmpty()
			}
		}

		if isUsed {
			sums = append(sums, sum)
		}
	}
	return sums
}

func (s *Signal) isEmpty() bool {
	hasItems := func(p SignalPoint) bool { return p.Throughput != Throughput[float64]{} }
	return s.Counts == Throughput[int64]{} && s.Queued == 0 && !slices.ContainsFunc(s.History, hasItems)
}

// RemoveBefore removes the points that begin before t.
func (s *Signal) RemoveBefore(t time.Time) {
	s.History = slices.DeleteFunc(s.History, func(p SignalPoint) bool { return p.Start().Before(t) })
}

func (s *Signal) add(part Signal) {
	s.Counts = s.Counts.plus(part.Counts)
	s.Rates = s.Rates.plus(part.Rates)
	s.Queued += part.Queued

	compareTime := func(p SignalPoint, t time.Time) int { return p.At.Compare(t) }
	for _, p := range part.History {
		i, found := slices.BinarySearchFunc(s.History, p.At, compareTime)
		if !found {
			s.History = slices.Insert(s.History, i, SignalPoint{Interval: p.Interval})
		}
		s.History[i].Throughput = s.History[i].plus(p.Throughput)
	}
}
