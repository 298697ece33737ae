package autoscale

import (
	"cmp"
	"math"
)

const (
	// minRoom is the fraction of a node's limit below which its room counts as none.
	minRoom = 0.05

	// maxNodes keeps the result of absurd reports within an integer.
	maxNodes = 1 << 20
)

// totals sums up the usage of the nodes that serve.
type totals struct {
	held  float64 // bytes of heap beyond the fixed memory
	room  float64 // bytes that an average node offers for that
	limit float64 // of an average node

	series, rejectedSeries            float64
	rejectedTargets, oversizedTargets int

	isAnyFull bool
	obstacle  string // of the first node that has one, even if it does not serve
}

// sumUsage adds up the reports of the nodes.
func sumUsage(nodes []usage) (t totals) {
	var serving, fixed float64
	for _, u := range nodes {
		t.obstacle = cmp.Or(t.obstacle, u.Obstacle)
		if u.Served <= 0 {
			continue
		}

		serving++
		fixed += float64(u.Fixed)
		t.limit += float64(u.Limit)
		t.held += float64(u.computeHeld())
		t.isAnyFull = t.isAnyFull || u.computePressure() > FullAt

		t.series += float64(u.Series)
		t.rejectedSeries += float64(u.RejectedSeries)
		t.rejectedTargets += u.RejectedTargets
		t.oversizedTargets += u.OversizedTargets
	}

	t.limit /= max(serving, 1)
	t.room = targetUsage*t.limit - fixed/max(serving, 1)
	return t
}

// hasRoom reports whether the fixed memory leaves room for targets.
func (t totals) hasRoom() bool { return t.room > minRoom*t.limit }

// countOffered returns the series of the accepted and the rejected targets.
func (t totals) countOffered() float64 { return t.series + t.rejectedSeries }

// measureSeriesBytes returns the memory of a series, within plausible bounds.
func (t totals) measureSeriesBytes() float64 {
	return min(max(t.held/max(t.series, 1), minSeriesBytes), maxSeriesBytes)
}

// countNodes returns the number of nodes that hold a demand after one of them has crashed. room is
// positive.
func countNodes(demand, room float64) int {
	return int(min(max(math.Ceil(demand/room), 1), maxNodes)) + 1
}
