package fleetcmd

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/selector"
	"github.com/divvy-collector/divvy/telemetry/volume"
	"github.com/divvy-collector/divvy/try/queries"
)

// A proposedRule is a row of divvy fleet volume --rules. It drops the metric if Without is empty.
type proposedRule struct {
	Metric string `json:"metric"`
	Series int64  `json:"series"`
	volume.Proposal

	// Function is that of Rule, if the metric needs one and the queries agree on it.
	Function      aggregation.Function `json:"function,omitempty"`
	NeedsFunction bool                 `json:"needsFunction"` // the user must choose it

	Interval time.Duration `json:"interval,omitempty"` // for which the verdict holds; 0: the default

	*queries.Result // nil without queries
}

func (r proposedRule) passes() bool { return r.Result == nil || r.Verdict.Passes() }

func (r proposedRule) drops() bool { return len(r.Without) == 0 }

// listProposedRules returns the rules for each family that has any: its aggregation rules, the best
// first, and then its drop rule. set may be nil.
func listProposedRules(families []volume.Family, set *queries.Set) (byFamily [][]proposedRule, err error) {
	for _, f := range families {
		var rules []proposedRule
		for _, p := range f.Proposals {
			rules = append(rules, proposedRule{Metric: f.Metric, Series: f.Series, Proposal: p, NeedsFunction: f.NeedsFunction})
		}
		if f.DropRule != "" {
			drop := volume.Proposal{Without: []string{}, Rule: f.DropRule}
			rules = append(rules, proposedRule{Metric: f.Metric, Series: f.Series, Proposal: drop})
		}

		if set != nil {
			if rules, err = checkRules(f, rules, set); err != nil {
				return nil, err
			}
		}
		if len(rules) > 0 {
			byFamily = append(byFamily, rules)
		}
	}
	return byFamily, nil
}

// checkRules adds the verdicts to the rules of a family. If no query uses the family, it returns only
// the drop rule.
func checkRules(f volume.Family, rules []proposedRule, set *queries.Set) ([]proposedRule, error) {
	match, err := selector.Parse(f.Match)
	if err != nil {
		return nil, fmt.Errorf("read the proposal for %s: %w", f.Metric, err)
	}
	scope := queries.Matching(match)

	for i := range rules {
		r := &rules[i]
		if r.drops() {
			r.Result = new(set.Check(queries.Drop(scope)))
			if r.Verdict == queries.NotUsed {
				return []proposedRule{*r}, nil
			}
			continue
		}

		rule := aggregation.Rule{Match: match, Without: r.Without}
		if f.NeedsFunction {
			function, isAgreed := set.FindFunction(scope)
			r.Function = function
			r.NeedsFunction = !isAgreed
			r.Rule = f.FormatRule(r.Without, function)
			rule.Function = cmp.Or(function, volume.DefaultFunction)
		}
		r.Result = new(set.Check(queries.Aggregate(queries.Aggregation{Rule: rule})))
	}

	if i := slices.IndexFunc(rules, proposedRule.passes); i > 0 {
		rules[0], rules[i] = rules[i], rules[0]
	}
	return rules, nil
}

// showProposals prints the table of rules, and the rules to paste. set may be nil.
func showProposals(p printer, silent []fleet.Silent, byFamily [][]proposedRule, set *queries.Set) {
	p.warnSilent(silent)
	if set != nil {
		showFiles(p, set.Files)
		p.printRaw("")
	}
	if len(byFamily) == 0 {
		p.printLine("No rule can be proposed for the metrics that match this query.")
		return
	}

	all := slices.Concat(byFamily...)
	formatProposals(all).write(p)

	var conditions []string
	for _, r := range all {
		if r.Result != nil && r.passes() {
			conditions = append(conditions, r.Conditions...)
		}
	}
	showConditions(p, conditions)

	showAggregationRules(p, byFamily)
	showDropRules(p, all)
	switch {
	case set == nil:
		p.printLine("\n// These rules may break queries. --queries checks them against your dashboards and alerts.")
	case slices.ContainsFunc(all, func(r proposedRule) bool { return !r.passes() }):
		p.printLine("\n// Rules that are not safe are left out. --json has them, with all affected queries.")
	}
}

func formatProposals(rules []proposedRule) *table {
	t := &table{columns: []column{
		{title: "METRIC", minWidth: 30},
		{title: "SERIES", right: true},
		{title: "RULE"},
		{title: "AFTER", right: true},
		{title: "FUNCTION"},
		{title: "QUERIES"},
	}}

	for _, r := range rules {
		action := "without " + strings.Join(r.Without, ", ")
		if r.drops() {
			action = "drop"
		}

		row := newRow(r.Metric, humanize.Count(r.Series), action, humanize.Count(r.After), string(r.Function), "")
		if r.NeedsFunction {
			row[4].text = "choose"
		}
		if r.Result != nil {
			row[5] = cell{formatVerdict(*r.Result), badIf(!r.passes())}
		}
		t.addRow(row...)
	}
	return t
}

// showAggregationRules prints one rule for each metric, because the first matching rule takes its series.
func showAggregationRules(p printer, byFamily [][]proposedRule) {
	hasHeading := false
	for _, all := range byFamily {
		rules := slices.DeleteFunc(slices.Clone(all), func(r proposedRule) bool { return r.drops() || !r.passes() })
		if len(rules) == 0 {
			continue
		}

		if !hasHeading {
			p.printLine("\n// In prometheus.aggregate:")
			hasHeading = true
		}
		for _, other := range rules[1:] {
			p.printLine("// The next rule can also have: without = %s", volume.FormatList(other.Without))
		}
		printRule(p, rules[0].Rule)
	}
}

func showDropRules(p printer, all []proposedRule) {
	rules := slices.DeleteFunc(slices.Clone(all), func(r proposedRule) bool { return !r.drops() || !r.passes() })
	if len(rules) > 0 {
		p.printLine("\n// In prometheus.relabel, for the metrics that you do not need:")
	}
	for _, r := range rules {
		printRule(p, r.Rule)
	}
}

func printRule(p printer, text string) {
	p.printRaw(sanitiseText(strings.TrimSpace(strings.ReplaceAll(text, "\t", "  "))))
}
