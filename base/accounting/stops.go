package accounting

import (
	"fmt"
	"slices"
	"time"
)

const (
	// Items that were in flight at a reload may arrive for settleTime.
	settleTime = 10 * time.Second

	// maxAwaitTime limits how long a deployment waits for the first items of a changed source.
	maxAwaitTime = time.Minute + pausesPerWindow*RecordEvery
)

// ExpectItems must precede a reload that changes a source. If its input is steady and ends with the
// reload, that collapse becomes a finding.
func (l *Ledger) ExpectItems(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, a := range l.totals {
		hasEnded := a.count().In() == a.in.count && now.Sub(a.in.last) > a.in.step()+RecordEvery
		if a.unit.IsData() && a.in.usual > 0 && !hasEnded && !a.isAwaitingItems(now) {
			a.expected = now
		}
	}
}

// isAwaitingItems reports whether a recent reload expects items, and a has counted none since.
func (a *account) isAwaitingItems(now time.Time) bool {
	isRecent := now.Sub(a.expected) < dropReportSpan
	return isRecent && a.count().In() <= a.countInput(a.expected.Add(settleTime))
}

// MayBecomeSilent reports whether a reload expects items that have not arrived, and will soon be
// overdue.
func (l *Ledger) MayBecomeSilent(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return slices.ContainsFunc(l.totals, func(a *account) bool {
		age := now.Sub(a.expected)
		isDueSoon := age < a.in.window() && a.in.window() <= maxAwaitTime
		return isDueSoon && (age < settleTime || a.isAwaitingItems(now))
	})
}

// findSilenceLocked returns a finding if the items that a reload expects are overdue. The caller
// must hold mu.
func (l *Ledger) findSilenceLocked(id string, now time.Time) (Finding, bool) {
	for _, a := range l.totals {
		if a.isAwaitingItems(now) && now.Sub(a.expected) >= a.in.window() {
			reason := fmt.Sprintf("its input of %s has ended with a reload", a.unit)
			return Finding{Kind: IsSilent, Component: id, Unit: a.unit, Reason: reason, Reloaded: a.expected}, true
		}
	}
	return Finding{}, false
}

// A cutOff records that a reload has left a component without a way to deliver its items.
type cutOff struct {
	at     time.Time
	reason string // empty: the component is not cut off
}

// SetCutOff records why the items of the component reach no writer after a reload. An empty reason
// ends that state.
func (l *Ledger) SetCutOff(reason string, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.cutOff.reason == "" {
		l.cutOff.at = now
	}
	l.cutOff.reason = reason
}

// findCutOffLocked returns a finding if a recent reload has cut off a component that has had items.
// The caller must hold mu.
func (l *Ledger) findCutOffLocked(id string, now time.Time) (Finding, bool) {
	if l.cutOff.reason == "" || now.Sub(l.cutOff.at) >= dropReportSpan {
		return Finding{}, false
	}

	i := slices.IndexFunc(l.totals, func(a *account) bool { return a.unit.IsData() && a.count().In() > 0 })
	if i < 0 {
		return Finding{}, false
	}
	return Finding{Kind: IsCutOff, Component: id, Unit: l.totals[i].unit, Reason: l.cutOff.reason, Reloaded: l.cutOff.at}, true
}
