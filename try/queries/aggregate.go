package queries

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
)

// An Aggregation is a rule of prometheus.aggregate in its context.
type Aggregation struct {
	aggregation.Rule                    // Preview is ignored, and Without must not be empty
	Earlier          []aggregation.Rule // they take their series first
	Interval         time.Duration      // between output samples; 0: one minute, as in the component
	Delay            time.Duration      // 0: 15 seconds, as in the component
	ScrapeIntervals  []time.Duration    // the distinct ones of the inputs; none, or 0, if unknown, as for pushes
	HasTimedInputs   bool               // their targets set timestamps of their own
	IsGenerated      bool               // so findings give no advice on editing it

	// These optional facts about the present series are by metric name.
	MatchesAll map[string]bool // Match selects all series of the metric
	IsBypassed map[string]bool // some series that Match selects do not reach the rule
}

// Aggregate returns the Effect of an aggregation rule.
func Aggregate(a Aggregation) Effect {
	a.Interval = cmp.Or(a.Interval, time.Minute)
	a.Delay = cmp.Or(a.Delay, 15*time.Second)

	// A query may select the outputs although it excludes the inputs by a removed label.
	isRemoved := func(m *labels.Matcher) bool { return slices.Contains(a.Without, m.Name) }
	scope := Matching(slices.DeleteFunc(slices.Clone(a.Match), isRemoved))
	return Effect{scope: scope, judge: a.judge, labels: a.Without, changesLag: true, rule: &a}
}

// Restore returns the Effect of removing an aggregation rule: its series no longer lag.
func Restore(scope Scope) Effect {
	return Effect{scope: scope, judge: func(use) outcome { return safe }, changesLag: true}
}

func (a Aggregation) judge(u use) outcome {
	if !mayOverlap(a.Match, u.matchers) && slices.ContainsFunc(u.matchers, a.excludesOutputs) {
		return notUsed
	}

	names, areKnown := listValues(slices.Concat(a.Match, u.matchers), model.MetricNameLabel)
	names = slices.DeleteFunc(names, func(name string) bool { return a.leaves(name, u.matchers) })
	if areKnown && len(names) == 0 {
		return notUsed
	}

	var o outcome
	switch {
	case u.listed != "":
		o = u.judgeListing(a.Without)
	case u.needsOnlyExistence(a.Without):
		o = a.judgeSubqueries(u)
	default:
		o = pickWorse(a.judgePath(u), a.judgeSubqueries(u))
	}
	o = pickWorse(a.judgeFilters(u), pickWorse(o, a.judgeScrapes()))

	takesOnlyNative := a.Function == aggregation.ByName && areKnown &&
		!slices.ContainsFunc(names, aggregation.HasCounterSuffix)
	if o.verdict == Breaks && takesOnlyNative && !u.readsHistograms() {
		return unknown("%s, and the rule takes %s if it is a native histogram; leave gauges out of match",
			o.reason, names[0])
	}

	switch {
	case o.verdict == Breaks && !a.IsGenerated:
		o.reason += a.suggestNarrowing(u)
	case o.verdict == Safe && a.HasTimedInputs && u.takesRate():
		return unknown("takes the rate of samples that may have their own timestamps, which aggregates do not keep")
	case o.verdict == Safe && u.showsExemplars:
		o.conditions = append(o.conditions, exemplarCondition)
	}
	return o
}

// judgeFilters checks the filters, apart from those that all inputs and all outputs pass.
func (a Aggregation) judgeFilters(u use) outcome {
	u.filters = slices.Clone(u.filters)
	for _, m := range u.matchers {
		isNeutral := slices.Contains(a.Without, m.Name) && implies(a.Match, m) && a.selectsOutputs(m)
		if i := slices.Index(u.filters, m.Name); isNeutral && !matchesAll(m) {
			u.filters = slices.Delete(u.filters, i, i+1)
		}
	}
	return u.judgeFilters(a.Without)
}

// anyMark matches at least the values that aggregation.IsMark accepts.
const anyMark = "aggregated(-.+)?"

// selectsOutputs reports whether all outputs satisfy a matcher of a removed label. It errs towards false.
func (a Aggregation) selectsOutputs(m *labels.Matcher) bool {
	switch {
	case m.Name != a.Without[0]:
		return m.Matches("")
	case m.Type == labels.MatchNotEqual:
		return !aggregation.IsMark(m.Value)
	case m.Type == labels.MatchNotRegexp:
		return !mayIntersect(m.Value, anyMark)
	}
	return requiresAnyValue(m)
}

// excludesOutputs reports whether m is for a removed label, and no output satisfies it.
func (a Aggregation) excludesOutputs(m *labels.Matcher) bool {
	inverse, err := m.Inverse()
	return err == nil && slices.Contains(a.Without, m.Name) && a.selectsOutputs(inverse)
}

// exemplarCondition does not change the verdict, because Grafana has enabled exemplars by default in
// many dashboards.
const exemplarCondition = "Queries with exemplars are safe only if you do not need the exemplars: aggregates have none."

// suggestNarrowing returns the end of a reason if the query may be for other series than the rule:
// it names a job, or another label instead of a metric, and the rule does not.
func (a Aggregation) suggestNarrowing(u use) string {
	for _, m := range u.matchers {
		_, isInRule := listValues(a.Match, m.Name)
		isScope := m.Type == labels.MatchEqual && (m.Name == model.JobLabel || !u.hasOneName)
		if isScope && !isInRule && !slices.Contains(a.Without, m.Name) {
			return "; if the rule is not meant for " + m.String() + ", narrow its match"
		}
	}
	return ""
}

// leaves reports whether the rule takes none of the series of a metric that s selects.
func (a Aggregation) leaves(name string, s selector.Selector) bool {
	isQuantile := !allowsValue(s, model.QuantileLabel, "")
	isBucket := !allowsValue(s, model.BucketLabel, "")
	isCounter := aggregation.HasCounterSuffix(name) && !isQuantile

	// A series with one of these labels is not a native histogram.
	needsFunction := (isQuantile || isBucket) && !isCounter
	if aggregation.IsScrapeReport(name) || (needsFunction && a.Function == aggregation.ByName) {
		return true
	}

	s = narrowTo(s, newMetric(name))
	return slices.ContainsFunc(a.Earlier, func(earlier aggregation.Rule) bool {
		isMissed := func(m *labels.Matcher) bool { return !implies(s, m) }
		return !slices.ContainsFunc(earlier.Match, isMissed) && a.hasTypeOf(earlier, isCounter)
	})
}

// hasTypeOf reports whether an earlier rule accepts each type of a metric that this rule accepts.
// isCounter is set if a rule without a function takes its floats.
func (a Aggregation) hasTypeOf(earlier aggregation.Rule, isCounter bool) bool {
	switch earlier.Function {
	case aggregation.Counter:
		return true
	case aggregation.ByName:
		return a.Function == aggregation.ByName || isCounter
	}

	// A rule for gauges that names the metric declares that it is not a native histogram.
	_, hasNames := listValues(earlier.Match, model.MetricNameLabel)
	return hasNames || !isForCounters(a.Function)
}

func isForCounters(f aggregation.Function) bool {
	return f == aggregation.ByName || f == aggregation.Counter
}

func (u use) takesRate() bool {
	return len(u.path) > 1 && isCall(u.path[1], "rate", "irate", "increase")
}

// readsHistograms reports whether the series go into a function for histograms.
func (u use) readsHistograms() bool {
	return slices.ContainsFunc(u.path, func(node parser.Node) bool {
		c, ok := node.(*parser.Call)
		return ok && strings.HasPrefix(c.Func.Name, "histogram_")
	})
}

// FindFunction returns the function that the queries apply to some series, if they all agree.
func (s *Set) FindFunction(scope Scope) (function aggregation.Function, ok bool) {
	functions := map[aggregation.Function]bool{}
	for _, f := range s.Files {
		for _, q := range f.queries {
			for _, u := range q.uses {
				if applied, ok := u.findFunction(); ok && u.hasOneName && scope.overlaps(u.matchers) {
					function = applied
					functions[applied] = true
				}
			}
		}
	}

	if len(functions) != 1 {
		return aggregation.ByName, false
	}
	return function, true
}

// findFunction returns the function of a rule that would suit the use, if there is one.
func (u use) findFunction() (function aggregation.Function, ok bool) {
	for _, node := range u.path {
		if isCall(node, "rate", "increase", "irate", "resets") {
			return aggregation.Counter, true
		}
		if a, ok := node.(*parser.AggregateExpr); ok {
			isFunction := slices.Contains([]parser.ItemType{parser.SUM, parser.MIN, parser.MAX, parser.AVG}, a.Op)
			return aggregation.Function(a.Op.String()), isFunction
		}
	}
	return aggregation.ByName, false
}
