// Package aggregation defines the rules of prometheus.aggregate: which series a rule takes, and how
// it combines them. The component, the proposals of rules and the check of queries share it.
package aggregation

import (
	"regexp"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// A Function combines the series that differ only in the labels that a rule removes.
type Function string

// The functions, by their names in a configuration.
const (
	ByName  Function = ""        // Counter, for native histograms and names with a counter's suffix
	Counter Function = "counter" // the sum of the increases
	Sum     Function = "sum"
	Min     Function = "min"
	Max     Function = "max"
	Avg     Function = "avg"
)

// A Rule removes labels from the series that it takes.
type Rule struct {
	Match    selector.Selector
	Without  []string // the first label stays, with a value that marks the series as an aggregate
	Function Function
	Preview  bool // the inputs pass too, and the output has another name
}

// counterSuffixes end the names of counters, and of the parts of classic histograms and summaries.
var counterSuffixes = []string{"_total", "_bucket", "_sum", "_count"}

// HasCounterSuffix reports whether a metric's name says that it is a counter.
func HasCounterSuffix(name string) bool {
	return slices.ContainsFunc(counterSuffixes, func(suffix string) bool { return strings.HasSuffix(name, suffix) })
}

// PartSuffixes end the names of the parts of a classic histogram or summary. All nodes must agree on them.
var PartSuffixes = []string{"_bucket", "_sum", "_count"}

// TrimHistogramSuffix returns the name of a classic histogram or summary for the name of one of its parts.
func TrimHistogramSuffix(name string) string {
	for _, suffix := range PartSuffixes {
		if family, ok := strings.CutSuffix(name, suffix); ok {
			return family
		}
	}
	return name
}

// IsScrapeReport reports whether a metric describes a scrape, as up does. No rule takes it.
func IsScrapeReport(name string) bool {
	return name == "up" || strings.HasPrefix(name, "scrape_")
}

// SelectsOnlyScrapeReports reports whether a selector can select no other metric. It errs towards
// false.
func SelectsOnlyScrapeReports(s selector.Selector) bool {
	return slices.ContainsFunc(s, func(m *labels.Matcher) bool {
		switch {
		case m.Name != model.MetricNameLabel:
			return false
		case m.Type == labels.MatchRegexp:
			matchesOthers := func(pattern string) bool { return !isReportPattern(pattern) }
			return isReportPattern(m.Value) || !slices.ContainsFunc(strings.Split(m.Value, "|"), matchesOthers)
		}
		return m.Type == labels.MatchEqual && IsScrapeReport(m.Value)
	})
}

// isReportPattern reports whether the literal prefix of a regular expression allows only the names
// of scrape reports.
func isReportPattern(pattern string) bool {
	re, err := regexp.Compile(pattern)
	if err != nil {
		return false
	}

	prefix, isComplete := re.LiteralPrefix()
	return IsScrapeReport(prefix) && (isComplete || prefix != "up")
}

// PreviewSuffix ends the names of the outputs of a rule with Preview.
const PreviewSuffix = ":aggregated"

var markPattern = regexp.MustCompile(`^aggregated(-[0-9a-zA-Z]+)?$`)

// IsMark reports whether a label value is one that marks the output of a rule.
func IsMark(value string) bool { return markPattern.MatchString(value) }

// IsOutput reports whether a series is the output of a rule.
func IsOutput(series labels.Labels) (isOutput bool) {
	series.Range(func(l labels.Label) { isOutput = isOutput || IsMark(l.Value) })
	return isOutput
}

// Takes reports whether the rule takes a series, whose samples are floats or native histograms.
func (r Rule) Takes(series labels.Labels, isNative bool) bool {
	name := series.Get(model.MetricNameLabel)
	if IsScrapeReport(name) || !r.Match.Matches(series) {
		return false
	}

	if isNative {
		return r.Function == ByName || r.Function == Counter
	}

	return r.AcceptsFloats(series)
}

// AcceptsFloats reports whether the rule's function suits the floats of a series.
func (r Rule) AcceptsFloats(series labels.Labels) bool {
	// The name of a summary may end like that of a counter.
	return r.Function != ByName || (HasCounterSuffix(series.Get(model.MetricNameLabel)) && !series.Has("quantile"))
}
