package volume

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
)

// A Family is a metric, or the parts of a classic histogram or summary, with the rules that would
// reduce its series.
type Family struct {
	Metric        string     `json:"metric"` // for several parts, their name without the suffix
	Match         string     `json:"match"`  // the selector of its rules
	Series        int64      `json:"series"`
	NeedsFunction bool       `json:"needsFunction"`      // it is not known to be a counter
	Proposals     []Proposal `json:"proposals"`          // the greatest saving first
	DropRule      string     `json:"dropRule,omitempty"` // empty if a rule cannot express the selector
}

// A Proposal is a rule for prometheus.aggregate.
type Proposal struct {
	Without []string `json:"without"`
	After   int64    `json:"after"` // the series that remain; above 1,024 an estimate
	Rule    string   `json:"rule"`
}

// A proposal must save this much. The share is far above the error of a sketch.
const (
	minSavedShare  = 0.2
	minSavedSeries = 10
)

// SavesEnough reports whether an aggregation with these numbers of series is worth its lag and its work.
func SavesEnough(before, after int64) bool {
	saved := before - after
	return saved >= minSavedSeries && float64(saved) >= minSavedShare*float64(before)
}

// Propose returns the rules for some candidates. counts has the results of CountGroups for all
// snapshots of the fleet. A family with a preview is left out, because it has a rule already.
func Propose(matchers selector.Selector, candidates []Candidate, counts [][]GroupCount) []Family {
	_, ofSeries := SplitSelector(matchers)

	families := []Family{}
	for i, c := range candidates {
		f := newFamily(c.Names, ofSeries)
		f.NeedsFunction = f.NeedsFunction || c.isGauge

		sketches := make([]sketch, len(c.Without))
		hasPreview := false
		for _, part := range counts {
			if len(part) != len(candidates) || len(part[i].Sketches) != len(sketches) {
				continue
			}

			f.Series += part[i].Series
			hasPreview = hasPreview || part[i].HasPreview
			for j, s := range part[i].Sketches {
				sketches[j] = newSketch(slices.Concat(sketches[j], s))
			}
		}

		for j, s := range sketches {
			f.addProposal(c.Without[j], s.estimate())
		}
		if f.Series > 0 && !hasPreview {
			families = append(families, f)
		}
	}

	slices.SortStableFunc(families, func(a, b Family) int { return cmp.Compare(b.Series, a.Series) })
	return families
}

func newFamily(names []string, ofSeries selector.Selector) Family {
	// Many gauges end in _count, so only a second part proves that it belongs to a histogram or summary.
	isCounter := len(names) > 1 || strings.HasSuffix(names[0], "_total") || strings.HasSuffix(names[0], "_bucket")
	f := Family{Metric: names[0], NeedsFunction: !isCounter, Proposals: []Proposal{}}

	name := labels.MustNewMatcher(labels.MatchEqual, model.MetricNameLabel, names[0])
	if len(names) > 1 {
		f.Metric = findFamily(names[0]).stem
		name = labels.MustNewMatcher(labels.MatchRegexp, model.MetricNameLabel,
			regexp.QuoteMeta(f.Metric)+"("+strings.Join(aggregation.PartSuffixes, "|")+")")
	}

	f.Match = slices.Concat(selector.Selector{name}, ofSeries).String()
	if len(names) == 1 && model.LegacyValidation.IsValidMetricName(f.Metric) {
		f.Match = f.Metric + ofSeries.String()
	}

	dropper := Builder{selector: ofSeries}
	f.DropRule = dropper.suggestRule(name).Rule
	return f
}

func (f *Family) addProposal(without []string, after int64) {
	if !SavesEnough(f.Series, after) {
		return
	}

	f.Proposals = append(f.Proposals, Proposal{without, after, f.FormatRule(without, aggregation.ByName)})
	slices.SortStableFunc(f.Proposals, func(a, b Proposal) int { return cmp.Compare(a.After, b.After) })
}

// DefaultFunction stands in the rule for a family that needs a function, until the user chooses.
const DefaultFunction = aggregation.Sum

// FormatRule returns a block of prometheus.aggregate. If the family needs a function and none is
// given, the block has DefaultFunction and a comment.
func (f Family) FormatRule(without []string, function aggregation.Function) string {
	match := strconv.Quote(f.Match)
	if strconv.CanBackquote(f.Match) {
		match = "`" + f.Match + "`"
	}
	if !f.NeedsFunction {
		return fmt.Sprintf("rule {\n\tmatch   = %s\n\twithout = %s\n}\n", match, FormatList(without))
	}

	choice := strconv.Quote(string(cmp.Or(function, DefaultFunction)))
	if function == aggregation.ByName {
		choice += " // choose: sum, min, max or avg for a gauge; counter for a counter or native histogram"
	}
	return fmt.Sprintf("rule {\n\tmatch    = %s\n\twithout  = %s\n\tfunction = %s\n}\n",
		match, FormatList(without), choice)
}

// FormatList returns a list of strings in the configuration language.
func FormatList(values []string) string {
	quoted := make([]string, len(values))
	for i, v := range values {
		quoted[i] = strconv.Quote(v)
	}
	return "[" + strings.Join(quoted, ", ") + "]"
}
