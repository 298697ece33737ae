package report

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
	"github.com/divvy-collector/divvy/fleet/report/words"
)

// A loanKey identifies a loan in the past.
type loanKey struct {
	token  owner.Token
	holder string
	from   int64 // Unix ns
}

// recordLoans notes the loans of view, as remember does windows, and returns all that are
// remembered. It needs mu.
func (t *timeline) recordLoans(view owner.View, now time.Time) (list []owner.Loan) {
	past := map[loanKey]owner.Loan{}
	for key, l := range t.loans {
		if l.Until.IsZero() || l.Until.After(now) {
			l.Until = now
		}
		if now.Sub(l.Until) < historyRetention && l.From.Before(l.Until) {
			past[key] = l
		}
	}
	for _, l := range view.Loans() {
		past[loanKey{l.Token(), l.Holder, l.From.UnixNano()}] = l
	}
	t.loans = past
	return slices.Collect(maps.Values(past))
}

// listBalanceEvents returns what nodes gave each other after from and up to to, so that the load is
// even: an event for each node that gave something. Where a node came or went at the same
// time, that says it all.
func (t *timeline) listBalanceEvents(view owner.View, from, to time.Time, keys func() []owner.Spot) (events []Event) {
	var dates []time.Time
	for _, l := range view.Loans() {
		dates = append(dates, l.From, l.Until)
	}
	slices.SortFunc(dates, time.Time.Compare)
	for _, date := range slices.CompactFunc(dates, time.Time.Equal) {
		if !date.After(from) || date.After(to) || slices.ContainsFunc(view.Members(), func(m owner.Member) bool {
			return m.From.Equal(date) || m.Until.Equal(date)
		}) {
			continue
		}
		given := map[string]map[string]int{}
		for _, spot := range keys() {
			a, _ := view.OwnerOf(spot, date.Add(-time.Millisecond))
			if b, _ := view.OwnerOf(spot, date); a.Name != b.Name {
				if given[a.Name] == nil {
					given[a.Name] = map[string]int{}
				}
				given[a.Name][b.Name]++
			}
		}
		var busy []string
		if t.busy != nil {
			busy = t.busy(date)
		}
		for _, node := range slices.Sorted(maps.Keys(given)) {
			events = append(events, newBalanceEvent(node, given[node], date, busy))
		}
	}
	return events
}

// newBalanceEvent returns what a node gave to others at a date. If it was not busy itself, it made room
// for targets of one that was.
func newBalanceEvent(node string, given map[string]int, date time.Time, busy []string) Event {
	e := Event{At: date, Date: date, Node: node, Kind: eventBalanced}
	for _, n := range given {
		e.Moved += n
	}
	gave := fmt.Sprintf("gave %s to %s", words.Count(e.Moved, "target"), words.List(slices.Sorted(maps.Keys(given))))
	switch {
	case slices.Contains(busy, node):
		e.Busy, e.Text = node, fmt.Sprintf("%s was busy and %s", node, gave)
	case len(busy) > 0:
		e.Busy, e.Text = busy[0], fmt.Sprintf("%s %s to make room, because %s was busy", node, gave, busy[0])
	default:
		e.Text = node + " " + gave
	}
	return e
}

// explainLoan says why a key that was lent is where it is, or "" if it was not. p has Since and
// Previous of history.since.
func (h *ownerHistory) explainLoan(spot owner.Spot, p *Placement, now time.Time) string {
	a, _ := h.view.Assign(spot, now)
	lent := a.LentSince
	i := slices.IndexFunc(h.events, func(e Event) bool {
		return e.Busy != "" && e.Node == p.Previous && e.Date.Equal(p.Since)
	})
	if i < 0 && lent.IsZero() {
		return ""
	}
	if i < 0 {
		return fmt.Sprintf("lent since %s, so that the load is even", words.Time(lent))
	}
	cause := h.events[i].Busy + " was busy"
	if h.events[i].Busy != p.Previous {
		cause += " and " + p.Previous + " made room"
	}
	if lent.IsZero() {
		return fmt.Sprintf("here again since %s, because %s", words.Time(p.Since), cause)
	}
	return fmt.Sprintf("here since %s, lent, because %s", words.Time(p.Since), cause)
}

// listActiveLoans returns the loans that count at a time: of equal tokens, the youngest.
func listActiveLoans(view owner.View, now time.Time) (list []Loan) {
	for _, l := range view.Loans() {
		if l.Counts(now) {
			list = append(list, Loan{l.At, l.Holder, l.Since, l.Zone})
		}
	}
	return slices.CompactFunc(list, func(a, b Loan) bool { return a.Token == b.Token && a.Zone == b.Zone })
}
