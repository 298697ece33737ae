package walk

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry"
)

// A target's series are watched in two ways. Limits.Series rejects new series beyond a limit, and
// sudden growth is reported. Both name the metric and the label that have most of the new series.

const (
	// A target has grown if it has minGrowth more series than within growthSpan before, and
	// growthFactor times as many.
	minGrowth, growthFactor = 5000, 3
	growthSpan              = time.Hour

	maxExamples = 32 // of the new series of one metric
)

// A cardinality is the part of a Memory that tracks the number of series.
type cardinality struct {
	series        int32 // forwarded by the last scrape
	baseline      int32 // the fewest exposed series since baselineSince
	baselineSince int64 // Unix ms
	cause         string
}

// A seriesLimiter decides which new series one pass over a page may forward.
type seriesLimiter struct {
	quota     int // new series allowed in total
	perMetric int // new series allowed per metric
	extra     int // metrics that may have one more
	admitted  int
	byMetric  map[string]*newSeries // includes rejected series
}

// A newSeries summarises the new series of one metric.
type newSeries struct {
	count    int
	examples []telemetry.Labels
}

func (w *Walk) findSeriesLimit() int {
	return cmp.Or(int(min(w.rules.Limits.Series, math.MaxInt32)), math.MaxInt32)
}

// isOverLimit reports whether the limit was lowered below the known series. Then all count as new.
func (w *Walk) isOverLimit() bool { return int(w.memory.series) > w.findSeriesLimit() }

// admitSeries counts a new series and reports whether it may be forwarded.
func (w *Walk) admitSeries(lset telemetry.Labels) bool {
	isKnown := w.replaced >= 0 && w.old[w.replaced].handle != telemetry.Dropped && !w.isOverLimit()
	if isKnown || len(w.old) == 0 && w.rules.Limits.Series == 0 {
		return true
	}
	a, name := &w.limiter, lset.Get(model.MetricNameLabel)
	if a.byMetric == nil {
		a.byMetric = map[string]*newSeries{}
	}
	n := a.byMetric[name]
	if n == nil {
		n = &newSeries{}
		a.byMetric[name] = n
	}
	if n.count++; len(n.examples) < maxExamples {
		n.examples = append(n.examples, lset)
	}
	switch {
	case a.admitted >= a.quota, n.count-1 > a.perMetric, n.count > a.perMetric && a.extra == 0:
		return false
	case n.count > a.perMetric:
		a.extra--
	}
	a.admitted++
	return true
}

// applySeriesQuota reads the page again if new series compete for the quota. Small metrics get all
// their series, so a target keeps them even when a node with an empty cache takes it over.
func (w *Walk) applySeriesQuota(body []byte, contentType string) error {
	if w.Limited == 0 || w.Added >= w.findSeriesLimit() && w.limiter.admitted == 0 {
		return nil
	}
	readAgain := func(a seriesLimiter) error {
		w.resolveAll, w.limiter = true, a
		w.restartUnfiltered()
		return w.readFormat(body, contentType)
	}
	if err := readAgain(seriesLimiter{}); err != nil { // it counts the known and the new series
		return err
	}
	var demands []int
	for _, n := range w.limiter.byMetric {
		demands = append(demands, n.count)
	}
	return readAgain(divideQuota(max(w.findSeriesLimit()-w.Added, 0), demands))
}

// divideQuota returns a limiter that meets small demands and cuts the others equally.
func divideQuota(quota int, demands []int) seriesLimiter {
	slices.Sort(demands)
	rest := quota
	for i, demand := range demands {
		if open := len(demands) - i; demand > rest/open {
			return seriesLimiter{quota: quota, perMetric: rest / open, extra: rest % open}
		}
		rest -= demand
	}
	return seriesLimiter{quota: quota, perMetric: quota}
}

// commitCardinality records the size of a successful scrape, and describes any excess in r.
func (w *Walk) commitCardinality(r *Result) {
	c := &w.memory.cardinality
	if c.series = int32(r.Added); r.Total <= int(c.baseline) || w.now-c.baselineSince > growthSpan.Milliseconds() {
		c.baseline, c.baselineSince = int32(r.Total), w.now
	}
	if before := int(c.baseline); r.Added >= max(before+minGrowth, before*growthFactor) {
		r.GrownFrom = max(before, 1)
	} else if r.Limited == 0 {
		c.cause = ""
		return
	}
	if c.cause == "" {
		c.cause, c.baselineSince = describeNewSeries(w.limiter.byMetric), w.now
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
