package accounting

import (
	"slices"
	"time"
)

// An Archive has the totals of removed components, so that the sums of the signals keep their items.
// It is immutable, and its size does not depend on the number of components.
type Archive struct{ accounts []archivedAccount }

// An archivedAccount is the sum of the totals with one role and unit.
type archivedAccount struct {
	role    Role
	unit    Unit
	counts  Counts
	history history
}

// Plus returns ar with the totals that l has now. It omits held items, because they stay on disk,
// where another component may adopt them.
func (ar Archive) Plus(l *Ledger, isRelay bool, now time.Time) Archive {
	l.mu.Lock()
	defer l.mu.Unlock()

	role := l.role
	if isRelay {
		role = roleRelay
	}
	nextReading := now.Truncate(RecordEvery).Add(RecordEvery)

	sums := slices.Clone(ar.accounts)
	for _, a := range l.totals {
		i := slices.IndexFunc(sums, func(s archivedAccount) bool { return s.role == role && s.unit == a.unit })
		if i < 0 {
			i = len(sums)
			sums = append(sums, archivedAccount{role: role, unit: a.unit})
		}

		sums[i].counts = sums[i].counts.Plus(a.count())
		sums[i].counts.Held = 0

		complete := slices.Clone(a.history).addReading(nextReading, a.count(), historySpan)
		sums[i].history = addHistories(sums[i].history, complete)
	}
	return Archive{sums}
}

func addHistories(a, b history) (sum history) {
	var times []int64
	for _, r := range slices.Concat(a, b) {
		times = append(times, r.at)
	}
	slices.Sort(times)

	for _, at := range slices.Compact(times) {
		t := time.Unix(at, 0)
		sum = sum.addReading(t, a.findCounts(t).Plus(b.findCounts(t)), historySpan)
	}
	return sum
}

// ListBalances returns balances for SumSignals. They have no current rates: a renamed component
// averages over its own age, so it already reports the whole rate.
func (ar Archive) ListBalances(end time.Time) (list []Balance) {
	for _, a := range ar.accounts {
		total := Account{Unit: a.unit, Counts: a.counts}
		for _, i := range ListIntervals(end) {
			growth := a.history.findCounts(i.At).minus(a.history.findCounts(i.Start()))
			total.Intervals = append(total.Intervals, computeRates(growth, i.Window))
		}
		list = append(list, Balance{Role: a.role, Totals: []Account{total}})
	}
	return list
}
