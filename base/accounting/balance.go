package accounting

import (
	"cmp"
	"encoding/json"
	"slices"
	"time"
)

// A Query selects balances.
type Query struct {
	Component string        `json:"component,omitempty"` // selects one balance with steps and history; empty: the totals of all components
	Window    time.Duration `json:"window,omitempty"`    // over which rates are computed; 0: a minute
	End       time.Time     `json:"end,omitzero"`        // of the history, so that all nodes return the same times

	WithIntervals bool `json:"-"` // sets Account.Intervals of all totals
}

// Normalize returns q with a supported window, and with an end that all nodes have recorded.
func (q Query) Normalize(now time.Time) Query {
	q.Window = min(max(cmp.Or(q.Window, time.Minute), RecordEvery), MaxWindow).Round(RecordEvery)
	q.End = cmp.Or(q.End, now.Add(-time.Second).Truncate(RecordEvery))
	return q
}

// A Balance is the state of a component's accounts, on one node or on several together.
type Balance struct {
	Component string    `json:"component"`
	Totals    []Account `json:"totals"`
	Steps     []Account `json:"steps,omitempty"`

	Role Role `json:"-"` // known only for a balance of this node
}

// An Account is one row of a Balance.
type Account struct {
	Step    string  `json:"step,omitempty"`
	Unit    Unit    `json:"unit"`
	Counts  Counts  `json:"counts"` // since the start of the component, or the last change of its steps
	Rates   Rates   `json:"rates"`
	Last    Failure `json:"lastFailure,omitzero"`
	History []Point `json:"history,omitempty"`

	Intervals []Rates `json:"-"` // one element for each result of ListIntervals
}

// MarshalJSON adds the field "in".
func (a Amounts[N]) MarshalJSON() ([]byte, error) {
	type outcomes Amounts[N]
	return json.Marshal(struct {
		In N `json:"in"`
		outcomes
	}{a.In(), outcomes(a)})
}

// Report returns the balance of the component with the given ID.
func (l *Ledger) Report(id string, q Query, now time.Time) Balance {
	l.mu.Lock()
	defer l.mu.Unlock()

	q = q.Normalize(now)
	b := Balance{Component: id, Role: l.role}
	for _, a := range l.totals {
		row := l.describeLocked(a, q.Window, now)
		if q.Component != "" && a.unit != Targets {
			row.History = a.listPoints(q.End)
		}
		if q.WithIntervals {
			row.Intervals = l.listRatesLocked(a, ListIntervals(q.End))
		}
		b.Totals = append(b.Totals, row)
	}
	slices.SortFunc(b.Totals, compareUnits)

	for _, a := range l.steps {
		if q.Component != "" {
			b.Steps = append(b.Steps, l.describeLocked(a, q.Window, now))
		}
	}
	return b
}

// compareUnits sorts requests last.
func compareUnits(a, b Account) int {
	rank := func(u Unit) int { return slices.Index([]Unit{Requests}, u) }
	return cmp.Or(rank(a.Unit)-rank(b.Unit), cmp.Compare(a.Unit, b.Unit))
}

// describeLocked returns the row for an account. The window ends at the last reading, so that it
// covers a whole number of scrapes. The caller must hold mu.
func (l *Ledger) describeLocked(a *account, window time.Duration, now time.Time) Account {
	row := Account{Step: a.step, Unit: a.unit, Counts: a.count(), Last: a.last}
	switch {
	case a.unit == Targets:
	case l.recorded.Sub(a.opened) < window:
		row.Rates = computeRates(row.Counts, max(now.Sub(a.opened), time.Second))
	default:
		row.Rates = a.findRates(l.recorded, window)
	}
	return row
}

// ScaleRates multiplies the current rates of all accounts by k.
func (b Balance) ScaleRates(k float64) {
	for _, list := range [][]Account{b.Totals, b.Steps} {
		for i := range list {
			list[i].Rates = list[i].Rates.times(k)
		}
	}
}

// EditFailures calls edit for the last failure of each account that has one.
func (b Balance) EditFailures(edit func(*Failure)) {
	for _, list := range [][]Account{b.Totals, b.Steps} {
		for i := range list {
			if list[i].Last.Error != "" {
				edit(&list[i].Last)
			}
		}
	}
}

// Merge adds the balances of several nodes, in the order of their first appearance. Targets are
// taken from the first node instead of being added, because nodes usually have the same ones.
func Merge(nodes [][]Balance) []Balance {
	sums := []Balance{}
	index := map[string]int{}
	for _, b := range slices.Concat(nodes...) {
		i, ok := index[b.Component]
		if !ok {
			i = len(sums)
			index[b.Component] = i
			sums = append(sums, Balance{Component: b.Component})
		}

		sums[i].Totals = addAccounts(sums[i].Totals, b.Totals)
		sums[i].Steps = addAccounts(sums[i].Steps, b.Steps)
		slices.SortFunc(sums[i].Totals, compareUnits)
	}
	return sums
}

func addAccounts(sums, more []Account) []Account {
	for _, a := range more {
		i := slices.IndexFunc(sums, func(s Account) bool { return s.Step == a.Step && s.Unit == a.Unit })
		if i < 0 {
			a.History = slices.Clone(a.History)
			sums = append(sums, a)
			continue
		}
		if a.Unit == Targets {
			continue
		}

		s := &sums[i]
		s.Counts = s.Counts.Plus(a.Counts)
		s.Rates = s.Rates.Plus(a.Rates)
		s.History = addPoints(s.History, a.History)
		if a.Last.At.After(s.Last.At) {
			s.Last = a.Last
		}
	}
	return sums
}

func addPoints(sums, more []Point) []Point {
	for _, p := range more {
		i, found := slices.BinarySearchFunc(sums, p.At, func(s Point, t time.Time) int { return s.At.Compare(t) })
		if !found {
			sums = slices.Insert(sums, i, Point{At: p.At})
		}
		sums[i].Rates = sums[i].Rates.Plus(p.Rates)
		sums[i].Held += p.Held
	}
	return sums
}
