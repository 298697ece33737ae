package reduce

import (
	"errors"
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/plan"
	"github.com/divvy-collector/divvy/try/rules"
)

// A layout converts Rules to the blocks of these components, and back. The chart renders the same.
//
//	prometheus.relabel.LABEL ─► prometheus.aggregate.LABEL_INTERVAL, for each interval ─► writers
type layout struct {
	label   string
	writers []string
	filter  selector.Selector // restricts all rules

	filterLabels  []string
	filterPattern string // matches their values, each after a semicolon
}

func newLayout(f Fleet) (layout, error) {
	l := layout{label: "reduce", writers: []string{}}
	for _, s := range f.Running.Series {
		l.writers = append(l.writers, s.Component)
	}
	slices.Sort(l.writers)
	l.writers = slices.Compact(l.writers)

	// Each of several writers can have components of its own.
	if f.Writer != "" && len(l.writers) > 1 {
		l.label += "_" + f.Writer[strings.LastIndex(f.Writer, ".")+1:]
		l.writers = []string{f.Writer}
	}

	_, l.filter = volume.SplitSelector(f.Selector)
	for _, m := range l.filter {
		switch {
		case m.Type == labels.MatchEqual:
			l.filterPattern += ";" + regexp.QuoteMeta(m.Value)
		case m.Type == labels.MatchRegexp && !strings.ContainsAny(m.Value, "^$"):
			l.filterPattern += ";(" + m.Value + ")"
		default:
			return l, fmt.Errorf("%w: %s", ErrSelector, m)
		}
		l.filterLabels = append(l.filterLabels, m.Name)
	}
	return l, nil
}

// ErrSelector is the error of Propose for a selector with a negation, an anchor or an external label.
var ErrSelector = errors.New("a drop rule cannot express the selector")

// owns reports whether a component is one of the layout's, also in a module.
func (l layout) owns(id string) bool {
	id = path.Base(id)
	interval, isAggregation := strings.CutPrefix(id, "prometheus.aggregate."+l.label+"_")
	_, err := model.ParseDuration(interval)
	return (isAggregation && err == nil) || id == "prometheus.relabel."+l.label
}

// blocks are the contents of the components, and the value metrics.reduce of the chart.
type blocks struct {
	Drop         []string           `yaml:"drop"` // regular expressions for names
	Rules        []dropBlock        `yaml:"rules"`
	Aggregations []aggregationBlock `yaml:"aggregations"`
}

type dropBlock struct {
	SourceLabels []string       `yaml:"source_labels,flow"`
	Regex        string         `yaml:"regex"`
	Action       relabel.Action `yaml:"action"`
}

type aggregationBlock struct {
	Interval string      `yaml:"interval"`
	Rules    []ruleBlock `yaml:"rules"`
}

type ruleBlock struct {
	Match    string   `yaml:"match"`
	Without  []string `yaml:"without,flow"`
	Function string   `yaml:"function,omitempty"`
}

// buildBlocks sorts by name, so that the files of two results differ only where their rules do.
func (l layout) buildBlocks(list []Rule) (b blocks) {
	list = slices.Clone(list)
	slices.SortStableFunc(list, func(a, b Rule) int { return strings.Compare(a.Metric, b.Metric) })

	var dropped []string
	byInterval := map[time.Duration][]ruleBlock{}
	for _, r := range list {
		switch r.Action {
		case Drop:
			dropped = append(dropped, r.Metric)
		case DropBuckets:
			b.Rules = append(b.Rules, l.buildDrop([]string{r.Metric}, r.Buckets))
		case Aggregate:
			byInterval[r.Interval] = append(byInterval[r.Interval], l.buildAggregation(r))
		}
	}

	if len(l.filter) > 0 && len(dropped) > 0 {
		b.Rules = append(b.Rules, l.buildDrop(dropped, nil))
	} else {
		b.Drop = quoteLiterals(dropped)
	}

	for _, interval := range slices.Sorted(maps.Keys(byInterval)) {
		b.Aggregations = append(b.Aggregations, aggregationBlock{model.Duration(interval).String(), byInterval[interval]})
	}
	return b
}

// buildDrop returns the rule that drops some metrics, or only the given buckets.
func (l layout) buildDrop(names, buckets []string) dropBlock {
	b := dropBlock{SourceLabels: []string{model.MetricNameLabel}, Regex: joinLiterals(names), Action: relabel.Drop}
	if len(names) > 1 && len(buckets)+len(l.filter) > 0 {
		b.Regex = "(" + b.Regex + ")"
	}
	if len(buckets) > 0 {
		b.SourceLabels = append(b.SourceLabels, model.BucketLabel)
		b.Regex += ";(" + joinLiterals(buckets) + ")"
	}

	b.SourceLabels = append(b.SourceLabels, l.filterLabels...)
	b.Regex += l.filterPattern
	return b
}

// parseDrop reverses buildDrop. It returns nil for any other rule.
func (l layout) parseDrop(rule *rules.Rule) (list []Rule) {
	namePattern, bucketPattern, hasBuckets := strings.Cut(strings.TrimSuffix(rule.Regex, l.filterPattern), ";")
	names := splitLiterals(strings.Trim(namePattern, "()"))

	r := Rule{Action: Drop}
	if hasBuckets {
		r = Rule{Action: DropBuckets, Buckets: splitLiterals(strings.Trim(bucketPattern, "()"))}
	}

	b := l.buildDrop(names, r.Buckets)
	if rule.Action != string(b.Action) || rule.Regex != b.Regex || !slices.Equal(rule.SourceLabels, b.SourceLabels) {
		return nil
	}

	for _, name := range names {
		r.Metric = name
		list = append(list, r)
	}
	return list
}

func (l layout) buildAggregation(r Rule) ruleBlock {
	b := ruleBlock{Match: r.selectSeries(l.filter).String(), Without: r.Without, Function: string(r.Function)}
	if model.LegacyValidation.IsValidMetricName(r.Metric) {
		b.Match = r.Metric + l.filter.String()
	}
	return b
}

// parseAggregation reverses buildAggregation. It returns nil for any other rule.
func (l layout) parseAggregation(a plan.Aggregation) []Rule {
	match, err := selector.Parse(a.Match)
	if err != nil || len(match) == 0 {
		return nil
	}

	r := Rule{Metric: match[0].Value, Action: Aggregate, Without: a.Without, Function: a.Function, Interval: a.Interval}
	if l.buildAggregation(r).Match != a.Match {
		return nil
	}
	return []Rule{r}
}
