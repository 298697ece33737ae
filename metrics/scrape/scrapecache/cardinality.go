package scrapecache

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// A target's series are watched in two ways. Limits.Series rejects new series beyond a limit, and
// sudden growth is reported. Both name the metric and the label that have most of the new series.

const (
	// A target has grown if it has minGrowth more series than within growthSpan before, and
	// growthFactor times as many.
	minGrowth    = 5000
	growthFactor = 3
	growthSpan   = time.Hour

	maxExamples = 32 // of the new series of one metric
)

// A cardinality is the part of a Cache that tracks the number of series.
type cardinality struct {
	series        int32 // forwarded by the last scrape
	baseline      int32 // the fewest exposed series since baselineSince
	baselineSince int64 // Unix ms
	cause         string
}

// maxSeries returns the effective series limit.
func (l *Limits) maxSeries() int {
	return cmp.Or(int(min(l.Series, math.MaxInt32)), math.MaxInt32)
}

// isOverLimit reports whether the limit was lowered below the known series. Then all count as new.
func (c *cardinality) isOverLimit(l *Limits) bool { return int(c.series) > l.maxSeries() }

// commitCardinality records the size of a successful scrape, and describes any excess in r.
func (c *cardinality) commitCardinality(r *Result, now int64, byMetric map[string]*newSeries) {
	c.series = int32(r.Added)
	isBaselineOld := now-c.baselineSince > growthSpan.Milliseconds()
	if r.Total <= int(c.baseline) || isBaselineOld {
		c.baseline = int32(r.Total)
		c.baselineSince = now
	}

	if before := int(c.baseline); r.Added >= max(before+minGrowth, before*growthFactor) {
		r.GrownFrom = max(before, 1)
	} else if r.Limited == 0 {
		c.cause = ""
		return
	}

	if c.cause == "" {
		c.cause = describeNewSeries(byMetric)
		c.baselineSince = now
	}
	r.GrowthCause = c.cause
}

// describeNewSeries names the metric with the most new series, and its label with the most values.
func describeNewSeries(byMetric map[string]*newSeries) string {
	if len(byMetric) == 0 {
		return ""
	}
	metric := findLargest(byMetric, func(n *newSeries) int { return n.count })

	values := map[string]map[string]bool{"": {"": true}} // a label must have more values than this one
	for _, lset := range byMetric[metric].examples {
		lset.Range(func(l labels.Label) {
			if values[l.Name] == nil {
				values[l.Name] = map[string]bool{}
			}
			values[l.Name][l.Value] = true
		})
	}
	delete(values, model.BucketLabel)
	delete(values, model.QuantileLabel)

	if label := findLargest(values, func(set map[string]bool) int { return len(set) }); label != "" {
		return fmt.Sprintf("the label %.100s of %.200s", label, metric)
	}
	return fmt.Sprintf("the metric %.200s", metric)
}

// findLargest returns the key of the largest value; of several, the first in sorted order.
func findLargest[V any](m map[string]V, size func(V) int) string {
	return slices.MaxFunc(slices.Sorted(maps.Keys(m)), func(a, b string) int { return size(m[a]) - size(m[b]) })
}
