package queries

import (
	"regexp"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// RestrictNameless makes each selector that allows any metric name read only the metrics that find returns
// for its other matchers. It must precede all checks.
func (s *Set) RestrictNameless(find func(selector.Selector) ([]string, error)) error {
	for _, f := range s.Files {
		for _, q := range f.queries {
			for i := range q.uses {
				if err := q.uses[i].restrictName(find); err != nil {
					return err
				}
			}
		}
	}
	return nil
}

func (u *use) restrictName(find func(selector.Selector) ([]string, error)) error {
	alternatives := u.listRequirements()
	if !u.allowsAnyName() || len(alternatives) == 0 {
		return nil
	}

	var names []string
	for _, matchers := range alternatives {
		found, err := find(matchers)
		if err != nil {
			return err
		}
		for _, name := range found {
			names = append(names, regexp.QuoteMeta(name))
		}
	}

	u.matchers = append(u.matchers, labels.MustNewMatcher(labels.MatchRegexp, model.MetricNameLabel, strings.Join(names, "|")))
	return nil
}

func (u *use) allowsAnyName() bool {
	return allowsValue(u.matchers, model.MetricNameLabel, "a") && allowsValue(u.matchers, model.MetricNameLabel, "z")
}

// listRequirements returns selectors of which each selected series matches one, with any values of the
// variables. All their matchers need a label other than the name. The list is empty if any series may be selected.
func (u *use) listRequirements() (alternatives []selector.Selector) {
	node, _ := u.node.(*parser.VectorSelector)
	if node == nil {
		return nil
	}

	var required selector.Selector
	mayNeedNoLabel := false
	for _, m := range node.LabelMatchers {
		isPresent := labels.MustNewMatcher(labels.MatchNotEqual, m.Name, "")
		switch {
		case m.Name == model.MetricNameLabel || hasVariable(m.Name):
			mayNeedNoLabel = true
		case hasVariable(m.Value) && m.Type == labels.MatchEqual:
			required = append(required, isPresent)
		case hasVariable(m.Value): // PromQL needs one matcher that rejects an absent label
			alternatives = append(alternatives, selector.Selector{isPresent})
		case !m.Matches(""):
			required = append(required, m)
		}
	}

	switch {
	case len(required) > 0:
		return []selector.Selector{required}
	case mayNeedNoLabel:
		return nil
	}
	return alternatives
}
