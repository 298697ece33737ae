package queries

import (
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
)

// A lag describes how old the values of a selector are. Selectors with equal lags show the same
// moment. The zero value is that of raw series.
type lag struct {
	interval, delay time.Duration
	phase           time.Duration // the offset modulo the interval

	part    string      // identifies the series that lag, if others may not
	pinned  parser.Node // has @ or an offset that is not known, and so a lag of its own
	isClock bool        // the value is the time of the evaluation
}

func (l lag) isAggregated() bool { return l.interval > 0 }

// shift returns the lag after the offset and the @ of a selector or subquery.
func (l lag) shift(node parser.Node) lag {
	var offset time.Duration
	isPinned := false
	switch node := node.(type) {
	case *parser.VectorSelector:
		offset = node.OriginalOffset
		isPinned = node.Timestamp != nil || node.StartOrEnd != 0 || node.OriginalOffsetExpr != nil
	case *parser.SubqueryExpr:
		offset = node.OriginalOffset
		isPinned = node.Timestamp != nil || node.StartOrEnd != 0 || node.OriginalOffsetExpr != nil

		// The steps are at fixed times, so they do not follow an offset within the subquery.
		isPinned = isPinned || l.phase != 0
	}

	switch {
	case !l.isAggregated():
	case isPinned, offset.Abs() == unknownRange:
		l.pinned = node
	default:
		l.phase = (l.phase + offset%l.interval + l.interval) % l.interval
	}
	return l
}

// findLag returns the lag of the series of one metric that u selects. An empty name stands for all
// metrics of a selector that does not enumerate them.
func findLag(rules []*Aggregation, u use, name string) lag {
	s := u.matchers
	family := s.String()
	if name != "" {
		s = narrowTo(s, newMetric(name))
		family = aggregation.TrimHistogramSuffix(name)
	}

	var lags []lag
	var parts []string
	isComplete := false
	for _, a := range rules {
		if !a.mayTake(name, s) {
			continue
		}

		limits := a.listLimits(u, name, s)
		isComplete = isComplete || len(limits) == 0
		lags = append(lags, lag{interval: a.Interval, delay: a.Delay})
		parts = append(parts, a.Interval.String(), a.Delay.String(), strings.Join(limits, ","))
	}
	if len(lags) == 0 {
		return lag{}
	}

	// A matcher such as job="a" may take all series of one metric, and none of another.
	found := lags[0]
	if !isComplete || len(slices.Compact(lags)) > 1 {
		found.part = family + " " + strings.Join(parts, " ")
	}
	return found
}

func (a Aggregation) mayTake(name string, s selector.Selector) bool {
	if name == "" {
		return mayOverlap(a.Match, s)
	}
	return allowsValue(a.Match, model.MetricNameLabel, name) && mayOverlap(a.Match, s) && !a.leaves(name, s)
}

// listLimits returns the reasons why the rule may leave some series of a metric that s selects.
func (a Aggregation) listLimits(u use, name string, s selector.Selector) (limits []string) {
	if a.IsBypassed[name] {
		limits = append(limits, "bypassed")
	}

	mayBeGauge := !aggregation.HasCounterSuffix(name) && !u.readsHistograms()
	if a.Function == aggregation.ByName && mayBeGauge {
		limits = append(limits, "native")
	}

	for _, m := range a.Match {
		if !a.MatchesAll[name] && !implies(s, m) {
			limits = append(limits, m.String())
		}
	}
	return limits
}

// splitsBuckets reports whether only some buckets of a histogram would lag.
func (a Aggregation) splitsBuckets(u use) bool {
	splits := func(m *labels.Matcher) bool { return m.Name == model.BucketLabel && !implies(u.matchers, m) }
	return u.readsHistograms() && slices.ContainsFunc(a.Match, splits)
}
