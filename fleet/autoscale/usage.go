package autoscale

import (
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// Fractions of the heap at which a node rejects new series.
const (
	// FullAt is the fraction above which a node gives targets away.
	FullAt = 0.9

	// targetUsage is the fraction that the nodes use after a crash. The rest covers uneven loads,
	// and the tolerance of an HPA.
	targetUsage = 0.8
)

// Estimates of memory, in bytes.
const (
	minSeriesBytes     = 50   // of a series with short labels
	maxSeriesBytes     = 500  // a larger quotient of heap and series has other causes than series
	chargedSeriesBytes = 300  // of a series in status.Cost.RejectedBytes
	keptSeriesBytes    = 40   // of an ended series in tables, which keep their capacity for new ones
	listedTargetBytes  = 1024 // of a target in the lists that every node has
)

// A usage is the memory and the load of one node.
type usage struct {
	Limit int64 `json:"limit"` // bytes of heap at which it rejects new series; 0: there is no limit
	Heap  int64 `json:"heap"`  // live bytes
	Fixed int64 `json:"fixed"` // the part of Heap that more nodes would not reduce

	MostSeries int `json:"mostSeries,omitempty"` // the largest value that Series has had

	// The shared targets that it owns.
	Series           int   `json:"series"` // of the accepted ones
	RejectedSeries   int   `json:"rejectedSeries,omitempty"`
	RejectedTargets  int   `json:"rejectedTargets,omitempty"`
	RejectedBytes    int64 `json:"rejectedBytes,omitempty"`
	OversizedTargets int   `json:"giants,omitempty"` // rejected targets that fit no node; the other fields omit them

	Served   time.Duration `json:"served"`             // time since it began to serve; 0: it does not serve
	Obstacle string        `json:"obstacle,omitempty"` // why no node may be removed, as a sentence
}

// addTargets counts the shared targets that the node owns. Limit and Fixed must be set.
func (u *usage) addTargets(owned []status.Cost) {
	for _, c := range EstimateRejected(owned) {
		switch {
		case c.RejectedBytes == 0:
			u.Series += c.Series
		case c.RejectedBytes > u.Limit-u.Fixed:
			u.OversizedTargets++
		default:
			u.RejectedTargets++
			u.RejectedSeries += c.Series
			u.RejectedBytes += c.RejectedBytes
		}
	}
}

// computeHeld returns the bytes of heap that the load occupies. Unused capacity of tables is no
// load, or a cluster would not return to its size after a peak.
func (u *usage) computeHeld() int64 {
	held := max(u.Heap-u.Fixed, 0)
	unused := int64(max(u.MostSeries-u.Series, 0)) * keptSeriesBytes
	least := min(held, int64(u.Series)*minSeriesBytes)
	return max(held-unused, least)
}

// computePressure returns the heap that the node's targets require, as a fraction of its limit. It
// is 0 without a limit.
func (u *usage) computePressure() float64 {
	if u.Limit <= 0 {
		return 0
	}
	return float64(u.Heap+u.RejectedBytes) / float64(u.Limit)
}

// EstimateRejected returns a copy of costs in which each rejected target has a load. Its series are
// the last known number or else the average, and at least the number that its rejection implies.
func EstimateRejected(costs []status.Cost) []status.Cost {
	var series, known int
	for _, c := range costs {
		if c.Series > 0 {
			series += c.Series
			known++
		}
	}

	estimated := make([]status.Cost, len(costs))
	for i, c := range costs {
		if c.RejectedBytes > 0 && c.Series == 0 {
			c.Series = max(series/max(known, 1), 1)
		}
		c.Series = max(c.Series, int(c.RejectedBytes/chargedSeriesBytes))
		if c.Interval > 0 {
			c.SamplesPerSecond = float64(c.Series) / c.Interval.Seconds()
		}
		estimated[i] = c
	}
	return estimated
}
