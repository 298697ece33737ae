package mixin

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// Metrics are the label sets under which each metric is exposed, by its name.
type Metrics map[string][]labels.Labels

// targetLabels are added by the scraper that monitors divvy.
var targetLabels = [...]string{"cluster", "namespace", "exported_namespace", "job", "instance"}

// Missing returns one sentence for each metric, label or matched value that the mixin uses and
// exposed lacks.
func Missing(exposed Metrics) ([]string, error) {
	list, err := listExpressions()
	if err != nil {
		return nil, err
	}
	c := &checker{exposed: exposed, recorded: map[string]parser.Expr{}}
	for _, e := range list {
		if e.record != "" {
			c.recorded[e.record] = e.parsed
		}
	}
	for _, e := range list {
		c.origin = e.origin
		has := c.inferLabels(e.parsed)
		for _, name := range e.names {
			if !has[name] {
				c.reportMissing("{{%s}} is no label of the result", name)
			}
		}
	}
	return c.missing, nil
}

// A checker follows labels from the metrics of an expression to its result.
type checker struct {
	exposed  Metrics
	recorded map[string]parser.Expr
	origin   string // of the current expression
	missing  []string
}

func (c *checker) reportMissing(format string, args ...any) {
	c.missing = append(c.missing, c.origin+": "+fmt.Sprintf(format, args...))
}

// A nameSet is a set of label names.
type nameSet map[string]bool

func setOf(names ...string) nameSet {
	s := nameSet{}
	for _, n := range names {
		s[n] = true
	}
	return s
}

// inferLabels returns the labels that the result of e may have.
func (c *checker) inferLabels(e parser.Expr) nameSet {
	switch e := e.(type) {
	case *parser.VectorSelector:
		return c.inferSelectorLabels(e)
	case *parser.AggregateExpr:
		return c.inferAggregateLabels(e)
	case *parser.BinaryExpr:
		return c.inferBinaryLabels(e)
	}
	has := nameSet{}
	for child := range parser.ChildrenIter(e) {
		if x, ok := child.(parser.Expr); ok {
			maps.Copy(has, c.inferLabels(x))
		}
	}
	return has
}

// inferSelectorLabels returns the labels of the series that s selects.
func (c *checker) inferSelectorLabels(s *parser.VectorSelector) nameSet {
	if rule := c.recorded[s.Name]; rule != nil {
		return c.inferLabels(rule)
	}
	series := c.exposed[s.Name]
	if len(series) == 0 {
		c.reportMissing("%s is not exposed", s.Name)
	}
	has, found := setOf(targetLabels[:]...), false
	for _, ls := range series {
		if matchesSeries(s, ls) {
			found = true
			ls.Range(func(l labels.Label) { has[l.Name] = true })
		}
	}
	if !found && len(series) > 0 {
		c.reportMissing("no series matches %s", s)
	}
	return has
}

// matchesSeries reports whether s selects a series, ignoring target labels.
func matchesSeries(s *parser.VectorSelector, series labels.Labels) bool {
	return !slices.ContainsFunc(s.LabelMatchers, func(m *labels.Matcher) bool {
		return m.Name != model.MetricNameLabel && !slices.Contains(targetLabels[:], m.Name) && !m.Matches(series.Get(m.Name))
	})
}

// inferAggregateLabels returns the labels that a keeps. Each must exist below it.
func (c *checker) inferAggregateLabels(a *parser.AggregateExpr) nameSet {
	below := c.inferLabels(a.Expr)
	if a.Op == parser.TOPK || a.Op == parser.BOTTOMK { // they choose series, and change none
		return below
	}
	if a.Without {
		for _, name := range a.Grouping {
			delete(below, name)
		}
		return below
	}
	for _, name := range a.Grouping {
		if !below[name] {
			c.reportMissing("nothing in %s has a label %s", a.Expr, name)
		}
	}
	return setOf(a.Grouping...)
}

// inferBinaryLabels returns the labels of the result of b. Each matching label must exist on at
// least one side.
func (c *checker) inferBinaryLabels(b *parser.BinaryExpr) nameSet {
	left, right := c.inferLabels(b.LHS), c.inferLabels(b.RHS)
	all := maps.Clone(left)
	maps.Copy(all, right)
	if b.VectorMatching == nil || !b.VectorMatching.On {
		return all
	}
	for _, name := range slices.Concat(b.VectorMatching.MatchingLabels, b.VectorMatching.Include) {
		if !all[name] {
			c.reportMissing("neither side of %s has a label %s", b, name)
		}
	}
	if b.VectorMatching.Card == parser.CardOneToOne {
		return setOf(b.VectorMatching.MatchingLabels...)
	}
	return all
}

// placeholders replaces Grafana's variables with example values.
var placeholders = strings.NewReplacer("$__rate_interval", "5m", "$__range", "1h",
	"$cluster_name", ".*", "$cluster", ".*", "$namespace", ".*", "$job", ".*", "$instance", ".*")
