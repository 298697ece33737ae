package queries

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/promql/parser"
)

// lookback is how far Prometheus searches for the latest sample of a series, by default.
const lookback = 5 * time.Minute

// RaiseInterval returns the Effect of scraping series at a longer interval.
func RaiseInterval(scope Scope, interval time.Duration) Effect {
	judge := func(u use) outcome {
		for _, node := range u.path {
			if matrix, ok := node.(*parser.MatrixSelector); ok {
				return u.judgeRange(matrix, interval)
			}
		}

		if interval >= lookback && u.listed == "" {
			return breaks("finds no sample that is older than %s", model.Duration(lookback))
		}
		return safe
	}
	return Effect{scope: scope, judge: judge}
}

const (
	// minIntervals is the number of intervals that a range must cover if the samples become fewer.
	minIntervals = 4

	// minUnevenScrapes is the number of scrapes that a range must cover if the interval is not a multiple
	// of theirs. The range then has one scrape too many or too few, which is at most 5 %.
	minUnevenScrapes = 20

	// defaultSubqueryStep is Prometheus' default evaluation_interval.
	defaultSubqueryStep = time.Minute
)

// findShortestRange returns the shortest duration that a range or step stands for, or unknownRange.
func (u use) findShortestRange(d time.Duration) time.Duration {
	source := cmp.Or(u.sourceInterval, defaultSourceInterval)
	switch d {
	case rateInterval: // Grafana's formula
		return max(4*source, u.panelStep+source)
	case stepInterval:
		return source
	case 0: // it is an expression
		return unknownRange
	}
	return d
}

// judgeRange checks that a range covers enough samples of the given interval.
func (u use) judgeRange(matrix *parser.MatrixSelector, interval time.Duration) outcome {
	return u.requireRange(matrix, minIntervals*interval, "four intervals are")
}

// requireRange checks that a range has a minimum length. In the reason, subject precedes that length.
func (u use) requireRange(matrix *parser.MatrixSelector, minimum time.Duration, subject string) outcome {
	shortest := u.findShortestRange(matrix.Range)
	need := fmt.Sprint(subject, " ", model.Duration(minimum))
	switch {
	case shortest == unknownRange:
		return unknown("has a range that may be shorter than needed: %s", need)
	case shortest >= minimum:
		return safe
	case matrix.Range != rateInterval && matrix.Range != stepInterval:
		return breaks("has a range of %s, but %s", model.Duration(shortest), need)
	case u.sourceInterval == 0:
		return unknown("has a range of %s with Grafana's default scrape interval, but %s; add its data source to --queries",
			model.Duration(shortest), need)
	}
	return breaks("has a range of %s with its data source's scrape interval of %s, but %s",
		model.Duration(shortest), model.Duration(u.sourceInterval), need)
}

// keepsSamples reports whether an aggregate has one sample for each sample of an input.
func (a Aggregation) keepsSamples() bool {
	differs := func(scrape time.Duration) bool { return scrape != a.Interval }
	return len(a.ScrapeIntervals) > 0 && !slices.ContainsFunc(a.ScrapeIntervals, differs)
}

// judgeRange checks that a range is long enough for the samples of aggregates.
func (a Aggregation) judgeRange(u use, matrix *parser.MatrixSelector) outcome {
	if a.keepsSamples() {
		// Up to one interval, no series has a rate, and from two on, all have. In between, the raw series
		// have gaps at different times, and the aggregate has one for all.
		if shortest := u.findShortestRange(matrix.Range); shortest <= a.Interval || shortest == unknownRange {
			return safe
		}
		return u.requireRange(matrix, 2*a.Interval, "two intervals are")
	}

	o := u.judgeRange(matrix, a.Interval)
	for _, scrape := range a.ScrapeIntervals {
		if scrape > 0 && a.Interval%scrape != 0 {
			subject := fmt.Sprintf("the interval is not a multiple of the scrape interval, %s, so an even rate needs",
				model.Duration(scrape))
			o = pickWorse(o, u.requireRange(matrix, minUnevenScrapes*scrape+2*a.Interval, subject))
		}
	}
	return o
}

// judgeScrapes checks that the inputs do not expire between their scrapes.
func (a Aggregation) judgeScrapes() outcome {
	for _, scrape := range a.ScrapeIntervals {
		if scrape >= lookback {
			return unknown("reads series that are scraped every %s, too rarely for an aggregate; leave them out of match",
				model.Duration(scrape))
		}
	}
	return safe
}

// judgeSubqueries checks that each step of a subquery finds a new sample of the same age.
func (a Aggregation) judgeSubqueries(u use) outcome {
	inner := lag{interval: a.Interval}.shift(u.node)
	for _, node := range u.path {
		s, ok := node.(*parser.SubqueryExpr)
		if !ok {
			continue
		}

		step := u.findShortestRange(cmp.Or(s.Step, defaultSubqueryStep))
		isAligned := s.StepExpr == nil && step%a.Interval == 0 && u.findShortestRange(s.Range)%a.Interval == 0
		if !isAligned || inner.phase != 0 {
			return unknown("has a subquery whose range, step or offset may not be a multiple of the interval, %s",
				model.Duration(a.Interval))
		}
		inner = inner.shift(s)
	}
	return safe
}

// judgeRecorded checks a selector for the results of a recording rule that reads aggregates. They
// change only once in an interval.
func (a Aggregation) judgeRecorded(u use) outcome {
	o := a.judgeSubqueries(u)
	if len(u.path) < 2 || a.keepsSamples() {
		return o
	}

	matrix, ok := u.path[0].(*parser.MatrixSelector)
	switch {
	case !ok:
		return o
	case isCall(u.path[1], "irate", "idelta", "changes", "resets"):
		return unknown("compares adjacent samples, but aggregates change only every %s", model.Duration(a.Interval))
	}
	return pickWorse(o, u.judgeRange(matrix, a.Interval))
}
