package balancer

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

// In a large cluster, some node is nearly always joining, leaving or silent. A plan leaves a few
// such nodes out: they neither give nor receive targets. Slots do not depend on this, because the
// roster cancels a loan that a living peer has not acknowledged.

// maxSmallCluster is the number of nodes up to which a plan needs all of them.
const maxSmallCluster = 16

// maxExcluded returns the number of nodes that a plan may leave out in a cluster of that size.
func maxExcluded(size int) int {
	if size <= maxSmallCluster {
		return 0
	}

	// Fair shares are computed from the remaining nodes, which must represent the cluster.
	return size / 10
}

// findUnsettled returns the names of the nodes that join or leave in the period. Their loads are not
// known yet, or are about to change. isTolerable is false if there are too many of them, or if the
// period has another change, such as that of a loan.
func findUnsettled(view owner.View, now, from, to time.Time) (names []string, isTolerable bool) {
	isInPeriod := func(t time.Time) bool { return t.After(from) && !t.After(to) }
	dates := view.EffectiveTimes(from, to)
	for _, m := range view.Members() {
		if isInPeriod(m.From) || isInPeriod(m.Until) {
			names = append(names, m.Name)
			dates = slices.DeleteFunc(dates, func(t time.Time) bool { return t.Equal(m.From) || t.Equal(m.Until) })
		}
	}
	names = slices.Compact(names)

	movesLoans := slices.ContainsFunc(view.Loans(), func(l owner.Loan) bool {
		return isInPeriod(l.From) || isInPeriod(l.Until)
	})
	if len(dates) > 0 || movesLoans || len(names) > maxExcluded(view.Size(now)) {
		return nil, false
	}
	return names, true
}

// excludeNodes returns a copy of reports without the named nodes.
func excludeNodes(reports []loadReport, names []string) []loadReport {
	isExcluded := func(h loadReport) bool { return slices.Contains(names, h.Name) }
	return slices.DeleteFunc(slices.Clone(reports), isExcluded)
}

// countChanges returns the number of names that only one of two sorted lists has.
func countChanges(a, b []string) int {
	common := 0
	for _, name := range a {
		if _, ok := slices.BinarySearch(b, name); ok {
			common++
		}
	}
	return len(a) + len(b) - 2*common
}
