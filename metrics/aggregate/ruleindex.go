package aggregate

import (
	"slices"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// A ruleList finds the rules for a series by its name, because proposed components have hundreds.
type ruleList struct {
	all     []aggregation.Rule
	general []*aggregation.Rule            // whose names cannot be listed
	byName  map[string][]*aggregation.Rule // including the general ones, in their order
}

func newRuleList(rules []aggregation.Rule) ruleList {
	l := ruleList{all: rules, byName: map[string][]*aggregation.Rule{}}
	for i := range rules {
		rule := &rules[i]
		names := listMatchedNames(rule)
		for _, name := range names {
			l.byName[name] = append(slices.Clip(l.listCandidates(name)), rule)
		}
		if len(names) > 0 {
			continue
		}

		l.general = append(l.general, rule)
		for name, list := range l.byName {
			l.byName[name] = append(list, rule)
		}
	}
	return l
}

// listCandidates returns the rules that may match a metric, in their order.
func (l ruleList) listCandidates(name string) []*aggregation.Rule {
	if list, ok := l.byName[name]; ok {
		return list
	}
	return l.general
}

// listMatchedNames returns all names that a rule can match, or none if they cannot be listed.
func listMatchedNames(rule *aggregation.Rule) []string {
	for _, m := range rule.Match {
		switch {
		case m.Name != model.MetricNameLabel:
		case m.Type == labels.MatchEqual:
			return []string{m.Value}
		case m.Type == labels.MatchRegexp:
			return m.SetMatches()
		}
	}
	return nil
}
