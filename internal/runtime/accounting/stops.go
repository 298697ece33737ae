package accounting

import (
	"fmt"
	"slices"
	"time"
)

const (
	// Items that were in flight at a reload may arrive for settleTime.
	settleTime = 10 * time.Second

	// A source is silent after silenceFactor times its longest pause, and at least minSilence. Its
	// pauses are known after minReadings.
	silenceFactor = 4
	minSilence    = 30 * time.Second
	minReadings   = 3

	// maxAwaitTime limits how long a deployment waits for the first items of a changed source.
	maxAwaitTime = time.Minute + silenceFactor*RecordEvery
)

// A silenceWatch expects an account to count further items after a reload.
type silenceWatch struct {
	at      time.Time // of the reload; zero: no items are expected
	timeout time.Duration
}

// ExpectItems must precede a reload that changes a source. If its items arrive regularly, their
// absence after the reload becomes a finding.
func (l *Ledger) ExpectItems(now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, a := range l.totals {
		if !a.unit.IsData() || a.unit == Targets || a.isAwaitingItems(now) {
			continue
		}

		a.watch = silenceWatch{}
		if pause, isRegular := a.findLongestPause(now); isRegular {
			a.watch = silenceWatch{at: now, timeout: max(silenceFactor*pause, minSilence)}
			a.addWatchStart(now)
		}
	}
}

// addWatchStart records the start of a watch, and removes those that precede the history.
func (a *account) addWatchStart(now time.Time) {
	isOld := func(start time.Time) bool { return now.Sub(start) > historySpan+settleTime }
	a.watchStarts = slices.DeleteFunc(a.watchStarts, isOld)
	a.watchStarts = append(a.watchStarts, now)
}

// beganWithReload reports whether a pause began with a reload that expected items.
func (a *account) beganWithReload(from, to time.Time) bool {
	return slices.ContainsFunc(a.watchStarts, func(start time.Time) bool {
		return to.After(start) && from.Sub(start) <= settleTime
	})
}

// findLongestPause returns the longest time without items in the history that no reload has
// caused. isRegular is false if there are too few readings, or if the items have already ended.
func (a *account) findLongestPause(now time.Time) (longest time.Duration, isRegular bool) {
	last := a.opened
	var in int64
	readings := 0

	current := reading{now.Truncate(RecordEvery).Unix(), a.count()}
	for _, r := range slices.Concat(a.history, history{current}) {
		if r.In() <= in {
			continue
		}

		at := time.Unix(r.at, 0)
		pause := at.Sub(last)
		mayBeThinned := now.Sub(last) > MaxWindow && pause <= time.Minute+RecordEvery
		isBeforeHistory := now.Sub(last) > historySpan
		if !mayBeThinned && !isBeforeHistory && !a.beganWithReload(last, at) {
			longest = max(longest, pause)
		}

		last = at
		in = r.In()
		readings++
	}

	hasEnded := now.Sub(last) > longest+RecordEvery
	return longest, readings >= minReadings && !hasEnded
}

// isAwaitingItems reports whether a has a recent watch, and has counted no item since.
func (a *account) isAwaitingItems(now time.Time) bool {
	isRecent := !a.watch.at.IsZero() && now.Sub(a.watch.at) < dropReportSpan
	return isRecent && a.count().In() <= a.history.findCounts(a.watch.at.Add(settleTime)).In()
}

// MayBecomeSilent reports whether a reload expects items that have not arrived, and will soon be
// overdue.
func (l *Ledger) MayBecomeSilent(now time.Time) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	return slices.ContainsFunc(l.totals, func(a *account) bool {
		age := now.Sub(a.watch.at)
		isDueSoon := age < a.watch.timeout && a.watch.timeout <= maxAwaitTime
		return isDueSoon && (age < settleTime || a.isAwaitingItems(now))
	})
}

// findSilenceLocked returns a finding if the items that a reload expects are overdue. The caller
// must hold mu.
func (l *Ledger) findSilenceLocked(id string, now time.Time) (Finding, bool) {
	for _, a := range l.totals {
		if a.isAwaitingItems(now) && now.Sub(a.watch.at) >= a.watch.timeout {
			reason := fmt.Sprintf("its input of %s has ended with a reload", a.unit)
			return Finding{Kind: IsSilent, Component: id, Unit: a.unit, Reason: reason, Reloaded: a.watch.at}, true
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
