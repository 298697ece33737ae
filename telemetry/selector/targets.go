package selector

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"
)

// ParseForTargets parses a selector of targets, which have no metric name. Each target has one
// series up, so up{job="a"} selects the same as {job="a"}. Any other name is an error.
func ParseForTargets(text string) (Selector, error) {
	list, err := Parse(text)
	if err != nil {
		return nil, err
	}

	isName := func(m *labels.Matcher) bool { return m.Name == model.MetricNameLabel }
	for _, m := range list {
		if isName(m) && !m.Matches("up") && !m.Matches("") {
			return nil, fmt.Errorf(`selector %s: targets have no metric name: write a condition such as job=%q`,
				strings.TrimSpace(text), m.Value)
		}
	}
	return slices.DeleteFunc(list, isName), nil
}
