package reduce

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/try/queries"
)

// An Action is a way to reduce the series of a metric.
type Action string

// The actions, in the order in which they apply.
const (
	Drop        Action = "drop"
	DropBuckets Action = "drop buckets"
	Aggregate   Action = "aggregate"
)

// A Rule reduces the series of one metric.
type Rule struct {
	Metric string `json:"metric"`
	Action Action `json:"action"`

	Buckets []string `json:"buckets,omitempty"` // the values of le

	Without  []string             `json:"without,omitempty"`
	Function aggregation.Function `json:"function,omitempty"`
	Interval time.Duration        `json:"interval,omitempty"`

	Series int64 `json:"series"` // that the fleet sends now, less those that an earlier action drops
	After  int64 `json:"after"`

	queries.Result
}

// CountSaved returns the number of series that the rule removes.
func (r Rule) CountSaved() int64 { return r.Series - r.After }

// Describe returns what the rule does to its metric.
func (r Rule) Describe() string {
	switch r.Action {
	case DropBuckets:
		return "drop le " + abbreviate(r.Buckets)
	case Aggregate:
		return "without " + abbreviate(r.Without)
	}
	return "drop"
}

// abbreviate returns a list that fits in the cell of a table.
func abbreviate(list []string) string {
	if len(list) <= 3 {
		return strings.Join(list, ", ")
	}
	return fmt.Sprintf("%s, %s and %d more", list[0], list[1], len(list)-2)
}

// selectSeries returns the selector of the rule's series, among those that filter selects.
func (r Rule) selectSeries(filter selector.Selector) selector.Selector {
	s := selector.Selector{labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, r.Metric)}
	if r.Action == DropBuckets {
		s = append(s, labels.MustNewMatcher(labels.MatchRegexp, model.BucketLabel, joinLiterals(r.Buckets)))
	}
	return append(s, filter...)
}

// withLabel returns a copy of the rule that removes one more label.
func (r Rule) withLabel(label string) Rule {
	r.Without = slices.Concat(r.Without, []string{label})
	return r
}

// plainText matches the names and values that a rule may contain. Others could be masked secrets, or
// could be mistaken for the separators of a relabeling rule.
var plainText = regexp.MustCompile(`^[\pL\pN_:./+-]+$`)

// joinLiterals returns a regular expression that matches only the given texts.
func joinLiterals(texts []string) string { return strings.Join(quoteLiterals(texts), "|") }

func quoteLiterals(texts []string) (patterns []string) {
	for _, text := range texts {
		patterns = append(patterns, regexp.QuoteMeta(text))
	}
	return patterns
}

// splitLiterals reverses joinLiterals. It returns nil for any other regular expression.
func splitLiterals(pattern string) []string {
	texts := strings.Split(strings.ReplaceAll(pattern, `\`, ""), "|")
	if joinLiterals(texts) != pattern {
		return nil
	}
	return texts
}
