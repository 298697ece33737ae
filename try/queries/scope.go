package queries

import (
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// A Scope is a set of series. Its methods err towards true.
type Scope interface {
	overlaps(s selector.Selector) bool
	isNamedIn(t *unreadText) bool

	// listNames returns at least the names of its metrics, if it enumerates them.
	listNames() (names []string, ok bool)
}

// Matching is the Scope of all series that match a selector.
type Matching selector.Selector

func (m Matching) overlaps(s selector.Selector) bool { return mayOverlap(selector.Selector(m), s) }

// Overlaps reports whether a series may be in both scopes.
func (m Matching) Overlaps(other Matching) bool { return m.overlaps(selector.Selector(other)) }

func (m Matching) isNamedIn(t *unreadText) bool { return t.hasMatchingName(selector.Selector(m)) }

func (m Matching) listNames() (names []string, ok bool) {
	return listValues(selector.Selector(m), model.MetricNameLabel)
}

// A SeriesList is the Scope of some known series.
type SeriesList struct {
	// IncludesSimilar adds the series with the metric name and job of a listed one.
	IncludesSimilar bool

	// DroppedBy, if set, leaves only the series that this rule may drop.
	DroppedBy *relabel.Config

	byName map[string][]labels.Labels
}

// Add adds a series.
func (l *SeriesList) Add(series labels.Labels) {
	if l.byName == nil {
		l.byName = map[string][]labels.Labels{}
	}

	name := series.Get(model.MetricNameLabel)
	if l.IncludesSimilar {
		series = series.MatchLabels(true, model.MetricNameLabel, model.JobLabel)
		if slices.ContainsFunc(l.byName[name], func(other labels.Labels) bool { return labels.Equal(series, other) }) {
			return
		}
	}
	l.byName[name] = append(l.byName[name], series)
}

func (l *SeriesList) listNames() (names []string, ok bool) {
	return slices.Collect(maps.Keys(l.byName)), true
}

func (l *SeriesList) overlaps(s selector.Selector) bool {
	names, ok := listValues(s, model.MetricNameLabel)
	if !ok {
		names, _ = l.listNames()
	}

	isSelected := func(series labels.Labels) bool {
		return maySelect(s, series) && (l.DroppedBy == nil || mayDrop(l.DroppedBy, narrowTo(s, series)))
	}
	return slices.ContainsFunc(names, func(name string) bool { return slices.ContainsFunc(l.byName[name], isSelected) })
}

// maySelect ignores the labels that the series lacks, because a receiver may add them.
func maySelect(s selector.Selector, series labels.Labels) bool {
	return !slices.ContainsFunc(s, func(m *labels.Matcher) bool {
		value := series.Get(m.Name)
		return value != "" && !m.Matches(value)
	})
}

// narrowTo returns s with a matcher for each of the given labels.
func narrowTo(s selector.Selector, lset labels.Labels) selector.Selector {
	s = slices.Clone(s)
	lset.Range(func(l labels.Label) { s = append(s, labels.MustNewMatcher(labels.MatchEqual, l.Name, l.Value)) })
	return s
}

func (l *SeriesList) isNamedIn(t *unreadText) bool {
	for name := range l.byName {
		if t.hasName(name) {
			return true
		}
	}
	return false
}

// Unsent is the Scope of the metrics that have no series now, and that a rule would drop.
type Unsent struct {
	IsSent    map[string]bool // by metric name
	DroppedBy *relabel.Config
}

func (u Unsent) listNames() (names []string, ok bool) {
	rule := u.DroppedBy
	if rule.Action != relabel.Drop || slices.Index(rule.SourceLabels, model.MetricNameLabel) != 0 {
		return nil, false
	}

	for _, source := range listLiterals(rule.Regex.String()) {
		values := strings.SplitN(source, rule.Separator, len(rule.SourceLabels))
		isAmbiguous := len(values) > 1 && strings.Contains(values[len(values)-1], rule.Separator)
		if len(values) == 0 || isAmbiguous {
			return nil, false
		}
		names = append(names, values[0])
	}
	return slices.DeleteFunc(names, func(name string) bool { return u.IsSent[name] }), names != nil
}

func (u Unsent) overlaps(s selector.Selector) bool {
	names, ok := listValues(s, model.MetricNameLabel)
	if !ok {
		names, ok = u.listNames()
		names = slices.DeleteFunc(names, func(name string) bool { return !allowsValue(s, model.MetricNameLabel, name) })
	}
	if !ok {
		return u.DroppedBy.Action == relabel.Drop && MayMatch(u.DroppedBy, s)
	}

	return slices.ContainsFunc(names, func(name string) bool {
		return !u.IsSent[name] && !isFromRule(name) && mayDrop(u.DroppedBy, narrowTo(s, newMetric(name)))
	})
}

// isNamedIn considers only drop rules, because a keep rule drops nearly every word.
func (u Unsent) isNamedIn(t *unreadText) bool {
	if u.DroppedBy.Action != relabel.Drop {
		return false
	}

	if names, ok := u.listNames(); ok && len(names) == 0 {
		return false
	}

	overlaps := func(m *labels.Matcher) bool { return u.overlaps(selector.Selector{m}) }
	if slices.ContainsFunc(t.patterns, overlaps) {
		return true
	}

	words := slices.Compact(slices.Sorted(slices.Values(t.listWords())))
	return slices.ContainsFunc(words, func(name string) bool {
		return model.LegacyValidation.IsValidMetricName(name) && u.overlaps(narrowTo(nil, newMetric(name)))
	})
}

func newMetric(name string) labels.Labels { return labels.FromStrings(model.MetricNameLabel, name) }

func selectMetric(name string) Scope { return Matching(narrowTo(nil, newMetric(name))) }

// isFromRule reports whether a name is, by convention, that of the results of Prometheus' rules.
func isFromRule(name string) bool {
	return strings.Contains(name, ":") || strings.HasPrefix(name, "ALERTS")
}
