package fleet

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// A loanKey identifies a current or past loan.
type loanKey struct {
	token  owner.Token
	holder string
	from   int64 // Unix ns
}

// recordLoans records the loans of view, as recordView does its members. The caller must hold mu.
func (t *timeline) recordLoans(view owner.View, now time.Time) {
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
}

// listBalanceEvents returns an event for each node that gave up targets for load balancing in the
// period (from, to]. It skips times at which a node also joined or left, because that event already
// explains the moves.
func (t *timeline) listBalanceEvents(view owner.View, from, to time.Time, keys func() []owner.Locator) (events []Event) {
	var dates []time.Time
	for _, l := range view.Loans() {
		dates = append(dates, l.From, l.Until)
	}
	slices.SortFunc(dates, time.Time.Compare)

	for _, date := range slices.CompactFunc(dates, time.Time.Equal) {
		if !date.After(from) || date.After(to) || hasMemberChange(view, date) {
			continue
		}

		given := countGiven(view, date, keys())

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

// hasMemberChange reports whether a member starts or stops serving at date.
func hasMemberChange(view owner.View, date time.Time) bool {
	return slices.ContainsFunc(view.Members(), func(m owner.Member) bool {
		return m.From.Equal(date) || m.Until.Equal(date)
	})
}

// countGiven counts the targets that move at date, by previous and new owner.
func countGiven(view owner.View, date time.Time, locators []owner.Locator) map[string]map[string]int {
	given := map[string]map[string]int{}
	for _, locator := range locators {
		a, _ := view.OwnerOf(locator, date.Add(-time.Millisecond))
		b, _ := view.OwnerOf(locator, date)
		if a.Name == b.Name {
			continue
		}

		if given[a.Name] == nil {
			given[a.Name] = map[string]int{}
		}
		given[a.Name][b.Name]++
	}
	return given
}

// newBalanceEvent returns the event for a node that gave up targets; given counts them by new
// owner. If the node was not busy itself, it made room for the targets of a busy one.
func newBalanceEvent(node string, given map[string]int, date time.Time, busy []string) Event {
	e := Event{At: date, Date: date, Node: node, Kind: EventBalanced}
	for _, n := range given {
		e.Moved += n
	}

	gave := fmt.Sprintf("gave %s to %s", humanize.CountOf(e.Moved, "target"), humanize.List(slices.Sorted(maps.Keys(given))))
	switch {
	case slices.Contains(busy, node):
		e.Busy = node
		e.Text = fmt.Sprintf("%s was busy and %s", node, gave)
	case len(busy) > 0:
		e.Busy = busy[0]
		e.Text = fmt.Sprintf("%s %s to make room, because %s was busy", node, gave, busy[0])
	default:
		e.Text = node + " " + gave
	}
	return e
}

// listActiveLoans returns the loans in effect at now, with only the newest for each token.
func listActiveLoans(view owner.View, now time.Time) (list []Loan) {
	for _, l := range view.Loans() {
		if l.Counts(now) {
			list = append(list, Loan{l.At, l.Holder, l.Since, l.Zone})
		}
	}
	return slices.CompactFunc(list, func(a, b Loan) bool { return a.Token == b.Token && a.Zone == b.Zone })
}
