package tap

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/selector"
)

// Feeds carry text, in which all components write labels and attributes as {name="value", …}.
const (
	quotedPattern = `"(?:[^"\\]|\\.)*"`
	pairPattern   = `([^\s"={},]+|` + quotedPattern + `)=(` + quotedPattern + `)`
)

var (
	pair     = regexp.MustCompile(pairPattern)
	labelSet = regexp.MustCompile(
		`\{` + pairPattern + `(?:, ` + pairPattern + `)*\}|^(?:\w+: )?(?:span|metric|log): ` + pairPattern)

	// The alternatives match OpenTelemetry components, rules and stages.
	dropMarker = regexp.MustCompile(`^dropped: ` +
		`|^(?:entry: .*, labels: |target: )?\{.*\} => dropped$` +
		`|\n +[\d.]+ stage\.\w+: dropped \([^\n]*$`)
)

// parseLabels returns the first and the last value of each label in a text, which may show an item
// before and after a component.
func parseLabels(text string) (before, after labels.Labels) {
	first := map[string]string{}
	last := map[string]string{}
	for _, set := range labelSet.FindAllString(text, -1) {
		for _, m := range pair.FindAllStringSubmatch(set, -1) {
			name := strings.Trim(m[1], `"`)
			last[name], _ = strconv.Unquote(m[2])
			if _, ok := first[name]; !ok {
				first[name] = last[name]
			}
		}
	}
	return labels.FromMap(first), labels.FromMap(last)
}

func matchesText(s selector.Selector, text string) bool {
	if len(s) == 0 {
		return true
	}

	for _, m := range s { // most texts fail this cheap test
		if m.Type == labels.MatchEqual && m.Value != "" && !strings.Contains(text, strconv.Quote(m.Value)) {
			return false
		}
	}

	before, after := parseLabels(text)
	return s.Matches(before) || s.Matches(after)
}

func findOutcome(text string) string {
	switch {
	case strings.HasPrefix(text, "failed: "):
		return Failed
	case strings.Contains(text, "dropped") && dropMarker.MatchString(text):
		return Dropped
	}
	return Passed
}
