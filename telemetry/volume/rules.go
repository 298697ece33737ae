package volume

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

func (b *Builder) suggestForRow(signal string, lset labels.Labels) Saving {
	if form, ok := otlpForms[signal]; ok {
		return form.suggestFilter(lset.Get(ByService))
	}

	var matchers []*labels.Matcher
	lset.Range(func(l labels.Label) {
		matchers = append(matchers, labels.MustNewMatcher(labels.MatchEqual, l.Name, l.Value))
	})
	return b.suggestRule(matchers...)
}

// suggestRule returns the relabeling rule that drops the selected items which also match matchers.
func (b *Builder) suggestRule(matchers ...*labels.Matcher) Saving {
	all := slices.Concat(matchers, b.selector)

	var names, patterns []string
	example := labels.NewBuilder(labels.EmptyLabels())
	for _, m := range all {
		switch {
		case isImplied(m, all):
			continue
		case m.Type == labels.MatchEqual:
			patterns = append(patterns, regexp.QuoteMeta(m.Value))
			example.Set(m.Name, m.Value)
		case m.Type == labels.MatchRegexp && !strings.ContainsAny(m.Value, "^$"):
			patterns = append(patterns, "("+m.Value+")")
			example.Set(m.Name, chooseExample(m.Name, all))
		default:
			return Saving{}
		}
		names = append(names, strconv.Quote(m.Name))
	}

	rule := fmt.Sprintf("rule {\n\tsource_labels = [%s]\n\tregex         = %q\n\taction        = \"drop\"\n}\n",
		strings.Join(names, ", "), strings.Join(patterns, ";"))
	return Saving{Example: example.Labels().String(), Rule: rule}
}

// isImplied reports whether another matcher of a list fixes the label of m at a value that m accepts.
func isImplied(m *labels.Matcher, all []*labels.Matcher) bool {
	i := slices.IndexFunc(all, func(other *labels.Matcher) bool {
		return other.Name == m.Name && other.Type == labels.MatchEqual
	})
	return i >= 0 && all[i] != m && m.Matches(all[i].Value)
}

// chooseExample returns a value for a label that has matchers, if possible one that they all accept.
func chooseExample(label string, all []*labels.Matcher) string {
	ofLabel := slices.DeleteFunc(slices.Clone(all), func(m *labels.Matcher) bool { return m.Name != label })

	var values []string
	for _, m := range ofLabel {
		values = append(values, m.SetMatches()...)
		values = append(values, m.Prefix()+anyValue)
	}

	isAccepted := func(value string) bool { return selector.Selector(ofLabel).Matches(labels.FromStrings(label, value)) }
	return values[max(slices.IndexFunc(values, isAccepted), 0)]
}

// anyValue stands in an example for the value of a label that a regular expression selects.
const anyValue = "example"

// An otlpForm has the names of one signal in otelcol.processor.filter, and an example of its data.
type otlpForm struct{ block, list, example string }

var otlpForms = map[string]otlpForm{
	"spans": {
		block:   "traces",
		list:    "span",
		example: `{"resourceSpans": [{"resource": %s, "scopeSpans": [{"spans": [{"name": "example"}]}]}]}`,
	},
	"log records": {
		block: "logs",
		list:  "log_record",
		example: `{"resourceLogs": [{"resource": %s, "scopeLogs": [{"logRecords": ` +
			`[{"body": {"stringValue": "example"}}]}]}]}`,
	},
	"data points": {
		block: "metrics",
		list:  "metric",
		example: `{"resourceMetrics": [{"resource": %s, "scopeMetrics": [{"metrics": ` +
			`[{"name": "example", "gauge": {"dataPoints": [{"asInt": "1"}]}}]}]}]}`,
	},
}

func (f otlpForm) suggestFilter(service string) Saving {
	value := "nil"
	resource := "{}"
	if service != "" {
		quoted, _ := json.Marshal(service)
		value = strconv.Quote(service)
		resource = fmt.Sprintf(`{"attributes": [{"key": "service.name", "value": {"stringValue": %s}}]}`, quoted)
	}

	condition := `resource.attributes["service.name"] == ` + value
	return Saving{
		Rule:        fmt.Sprintf("%s {\n\t%s = [%q]\n}\n", f.block, f.list, condition),
		ExampleOTLP: fmt.Sprintf(f.example, resource),
	}
}

// NameComponent returns the type of component that the rules for a signal belong in.
func NameComponent(signal string) string {
	switch signal {
	case Series:
		return "prometheus.relabel"
	case Lines:
		return "loki.relabel"
	}
	return "otelcol.processor.filter"
}
