package fleetcmd

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/common/model"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/try/queries"
	"github.com/divvy-collector/divvy/try/reduce"
)

// A reductionView prints the result of divvy fleet volume --queries.
type reductionView struct {
	printer
	reduce.Result
	limit int // of the rules in the table
}

func (v reductionView) show(silent []fleet.Silent, set *queries.Set, output rulesFile) {
	v.showTotals()
	v.warnSilent(silent)

	v.printRaw("")
	showFiles(v.printer, set.Files)

	v.showConflicts()
	v.showLargest()
	v.showAccepted()
	v.showBlockers()
	v.showOutput(output)
}

func (v reductionView) formatShare(series int64) string {
	return fmt.Sprintf("%.1f %%", 100*float64(series)/float64(max(v.Series, 1)))
}

func (v reductionView) showTotals() {
	before, after := humanize.Count(v.Series), humanize.Count(v.After)
	switch {
	case v.Series == 0:
		v.printLine("No series that the fleet sends by remote write match this query.")
	case v.ResolvesConflicts() || len(v.Lost) > 0:
		v.printLine("%s series now, more than %s with the rules: they bring back an unknown number.", before, after)
	default:
		v.printLine("%s series now, %s with the rules: %s fewer.", before, after, v.formatShare(v.Series-v.After))
	}

	show := func(action reduce.Action, effect string) {
		var metrics int
		var saved int64
		for _, r := range v.Rules {
			if r.Action == action && r.CountSaved() > 0 {
				metrics++
				saved += r.CountSaved()
			}
		}

		if metrics > 0 {
			v.printLine("  %s by %s %s", humanize.Count(saved), effect, formatCount(metrics, "metric"))
		}
	}
	show(reduce.Drop, "dropping")
	show(reduce.DropBuckets, "dropping buckets of")
	show(reduce.Aggregate, "removing labels from")

	if len(v.Lost) > 0 {
		v.printStyled(bad, "Warning: %s.", describeLostRules(v.Result))
	}
	if v.Repeated > 0 {
		v.printLine("The numbers are too high: about %s series are on several nodes, as just after targets have moved.",
			humanize.Count(v.Repeated))
	}
}

// showConflicts prints each finding once, because a dashboard that was not read conflicts with every rule.
func (v reductionView) showConflicts() {
	if len(v.Conflicts) == 0 {
		return
	}

	var findings []string
	rules := map[string][]string{}
	for _, c := range v.Conflicts {
		for _, f := range c.Findings {
			line := f.String()
			if rules[line] == nil {
				findings = append(findings, line)
			}
			rules[line] = append(rules[line], c.Rule)
		}
	}

	v.printRaw("")
	v.printStyled(bad, "These queries need series that the running rules remove:")
	for _, line := range findings {
		names := slices.Compact(rules[line])
		shown := names[:min(len(names), shownMetrics)]
		v.printLine("  %s", line)
		v.printLine("    rule: %s%s", strings.Join(shown, "; "), formatMore(len(names)-len(shown)))
	}

	if v.ResolvesConflicts() {
		v.printLine("The new rules bring back what the earlier ones removed for them.")
	}
}

// shownMetrics is the number of metrics that fit on a line.
const shownMetrics = 3

func (v reductionView) showLargest() {
	t := table{columns: []column{
		{title: "METRIC", minWidth: 30},
		{title: "SERIES", right: true},
		{title: "AFTER", right: true},
		{title: "RULE", minWidth: 24},
		{title: "FUNCTION"},
		{title: "INTERVAL"},
		{title: "QUERIES", minWidth: 24},
	}}

	var conditions []string
	for _, r := range v.Rules {
		conditions = append(conditions, r.Conditions...)
		if r.CountSaved() == 0 || len(t.rows) == v.limit {
			continue
		}

		interval := ""
		if r.Action == reduce.Aggregate {
			interval = model.Duration(r.Interval).String()
		}
		verdict := formatVerdict(r.Result)
		if r.Action == reduce.DropBuckets && r.Verdict == queries.NotUsed {
			verdict = "only other buckets are used"
		}

		t.addRow(newRow(r.Metric, humanize.Count(r.Series), humanize.Count(r.After), r.Describe(),
			string(r.Function), interval, verdict)...)
	}

	if len(t.rows) > 0 {
		v.printLine("\nLargest savings")
		t.write(v.printer)
	}
	showConditions(v.printer, conditions)
}

func (v reductionView) showAccepted() {
	var lines []string
	for _, r := range v.Rules {
		for _, f := range r.Accepted {
			lines = append(lines, f.String())
		}
	}
	slices.Sort(lines)

	if len(lines) > 0 {
		v.printLine("\nAccepted findings")
	}
	for _, line := range slices.Compact(lines) {
		v.printLine("  %s", line)
	}
}

// showBlockers prints YAML, so that a whole paragraph can be copied.
// maxShownFindings is about what a user would accept one by one.
const maxShownFindings = 20

func (v reductionView) showBlockers() {
	if len(v.Blockers) > 0 {
		v.printLine("\nThese queries block further savings. Change them, or copy their paragraph to the file of --accept.")
	}

	for _, b := range v.Blockers {
		r := b.Rules[0]
		v.printLine("\n# %s series (%s): %s%s, %s",
			humanize.Count(b.Saved), v.formatShare(b.Saved), r.Metric, formatMore(len(b.Rules)-1), r.Describe())
		if len(b.Findings) > maxShownFindings {
			v.printLine("# %d queries use them, and --json lists all. The first is %s", len(b.Findings), b.Findings[0])
			continue
		}

		for _, f := range b.Findings {
			v.printLine("# %s", f)
		}
		v.printRaw(sanitiseText(strings.TrimSpace(queries.FormatAcceptances(b.ListAcceptances()))))
	}
}

func (v reductionView) showOutput(output rulesFile) {
	isNewAggregation := func(r reduce.Rule) bool { return r.Action == reduce.Aggregate && r.CountSaved() > 0 }
	if slices.ContainsFunc(v.Rules, isNewAggregation) {
		v.printLine("\nRates dip for one range when an aggregation begins, so silence alerts on low rates first.")
	}

	switch {
	case output.hasValues():
		v.printLine("\nWrote %s. Add --values %s to helm upgrade.", output, output)
	case output != "":
		v.printLine("\nWrote %s. Let the sources forward to %s, and check the change with divvy fleet plan.",
			output, v.NameReceiver())
	case len(v.Rules) > 0:
		v.printLine("\nAdd these components, and let the sources forward to %s. --output writes them to a file.", v.NameReceiver())
		if len(v.Writers) > 1 {
			v.printLine("They send the same series to all writers. --component proposes rules for one writer.")
		}

		_, components, _ := strings.Cut(v.FormatComponents(), "\n")
		v.printRaw("")
		printRule(v.printer, components)
	}
}
