package fleetcmd

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/configdiff"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/try/plan"
)

// planOptions are the flags of divvy fleet plan.
type planOptions struct {
	queryOptions
	sampleTime time.Duration

	maxSeries, maxLines, maxSpans plan.Threshold
}

// newPlan returns divvy fleet plan.
func newPlan(s *session) *cobra.Command {
	var o planOptions
	cmd := &cobra.Command{
		Use:   "plan NEW",
		Short: "Show what a new configuration would change",
		Long: "Compare the configuration in NEW, a file or a directory, with the one that a node runs: changed\n" +
			"arguments, targets gained, lost and relabeled, external labels and tenants, series dropped, renamed or\n" +
			"aggregated, and queues left behind. Changes whose effect it cannot predict are listed as not computed.\n" +
			"For lines and OTLP items it samples live data, which needs livedebugging { enabled = true } on the nodes.\n" +
			"NEW is evaluated here, with this environment. It is not sent to the node, and no server in it is contacted.\n\n" +
			"The exit code is 1 if a backlog would be left behind, if every node would collect the same targets,\n" +
			"if logs would be read again or get a stream for each line, or if a query of --queries would or might change.\n" +
			"It is also 1 if a --max flag is exceeded, or if its number cannot be computed. It is 2 if NEW is invalid.\n" +
			"OTLP log records count as lines. No --max flag covers OTLP data points or profiles.",
		Example: "  divvy fleet plan config.alloy\n" +
			"  divvy fleet plan config.alloy --queries dashboards/ --queries rules/\n" +
			"  divvy fleet plan config.alloy --max-series-dropped 5% --max-lines-dropped 20%\n" +
			"  divvy fleet plan config.alloy --json | jq '.targetsLost | length'",
		Args:              requireArgs(1, "the path of the new configuration"),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault),
		RunE: func(cmd *cobra.Command, args []string) error {
			result, err := s.computePlan(cmd.Context(), args[0], o)
			if err != nil {
				return exitFailed(err)
			}

			result.CheckThreshold(plan.Series, o.maxSeries)
			result.CheckThreshold(plan.Lines, o.maxLines)
			result.CheckThreshold(plan.Spans, o.maxSpans)

			if s.json {
				_ = json.NewEncoder(s.Out).Encode(result)
			} else {
				showPlan(s.newPrinter(), result)
			}

			if !result.Passes() {
				return exitUnhealthy()
			}
			return nil
		},
	}

	o.registerFlags(cmd)
	fs := cmd.Flags()
	fs.DurationVar(&o.sampleTime, "sample-time", 5*time.Second, "how long to sample lines and OTLP items; 0: not at all")
	fs.Var(&o.maxSeries, "max-series-dropped", "exit with 1 if more series would be dropped or renamed, such as 100 or 5%")
	fs.Var(&o.maxLines, "max-lines-dropped", "exit with 1 if more of the sampled lines would be dropped, such as 0 or 5%")
	fs.Var(&o.maxSpans, "max-spans-dropped", "exit with 1 if more of the sampled spans would be dropped, such as 0 or 5%")
	return cmd
}

// computePlan compares the configuration at path with the running one.
func (s *session) computePlan(ctx context.Context, path string, o planOptions) (plan.Plan, error) {
	if s.Evaluate == nil {
		return plan.Plan{}, errors.New("this program cannot evaluate configurations")
	}
	if o.sampleTime < 0 {
		return plan.Plan{}, fmt.Errorf("--sample-time %s is negative; 0 takes no sample", o.sampleTime)
	}

	set, err := s.readQueries(ctx, o.queryOptions)
	if err != nil {
		return plan.Plan{}, err
	}

	var running plan.State
	if _, err := s.client.getJSON(ctx, apiRequest{path: "plan-state"}, &running); err != nil {
		return plan.Plan{}, err
	}
	next, err := s.Evaluate(path, running)
	if err != nil {
		return plan.Plan{}, err
	}

	result := plan.Compare(running, next)
	samples := s.sampleSources(ctx, result.ListSources(), o.sampleTime)
	result.ReplaySamples(ctx, next, samples, o.sampleTime)
	if set == nil {
		return result, nil
	}

	shapes, err := s.fetchShapes(ctx, running)
	if err != nil {
		return plan.Plan{}, err
	}
	result.CheckQueries(set, running, shapes)
	return result, nil
}

// shownExamples is the length of the lists in a plan. --json has all elements.
const shownExamples = 10

func showPlan(p printer, result plan.Plan) {
	p.printLine("Compared with node %s: %s in the text, apart from secrets and modules. Nothing is applied.",
		result.Node, formatCount(len(result.Changes), "change"))
	showChanges(p, result.Changes)

	p.printLine("\nTargets: %s gained, %s lost, %s relabeled",
		formatNumber(len(result.Gained)), formatNumber(len(result.Lost)), formatNumber(len(result.Relabeled)))
	showTargetChanges(p, "+", result.Gained)
	showTargetChanges(p, "-", result.Lost)
	showTargetChanges(p, "~", result.Relabeled)
	showUnshared(p, result.Unshared)
	showDestinations(p, result.Destinations)

	showSeries(p, result)
	showItems(p, result)
	showUncomputed(p, result.Uncomputed)
	if result.Queries != nil {
		showQueryReport(p, *result.Queries)
	}

	showOrphans(p, result.Orphans)

	if len(result.Notes) > 0 {
		p.printLine("\nNotes:")
	}
	for _, note := range result.Notes {
		p.printLine("  %s", note)
	}

	for _, failure := range slices.Concat(result.Hazards, result.Exceeded) {
		p.printLine("")
		p.printStyled(bad, "Failed: %s", failure)
	}
}

func showUnshared(p printer, list []plan.Unshared) {
	for _, u := range list {
		cause, remedy := "has no clustering block", ", or enabled = false if that is intended"
		if u.WasShared {
			cause, remedy = "is no longer clustered", ""
		}
		p.printStyled(badIf(u.InCluster), "  ! %s %s, so every node of a cluster would collect and send the same data; "+
			"set clustering { enabled = true }%s", u.Component, cause, remedy)
	}
}

func showDestinations(p printer, changes []plan.DestinationChange) {
	if len(changes) > 0 {
		p.printLine("\nExternal labels and tenants:")
	}
	for _, c := range changes {
		p.printLine("  ~ %s, %s: %q => %q", c.Component, c.Setting, c.Before, c.After)
	}
}

func showSeries(p printer, result plan.Plan) {
	hasOtherEffects := len(result.Renamed)+len(result.Extended)+len(result.Aggregated) > 0
	isPartlyKnown := hasOtherEffects && len(result.Dropped) == 0 && !result.IsComputed(plan.Series)
	if !isPartlyKnown {
		p.printLine("\nSeries: %s", describeDropped(result, plan.Series))
		showCauses(p, result.Dropped)
	}

	show := func(effect string, causes []plan.SeriesDrop) {
		if len(causes) > 0 {
			p.printLine("\nSeries: %s of %s %s", humanize.Count(plan.SumSeries(causes)), humanize.Count(result.Series), effect)
			showCauses(p, causes)
		}
	}
	show("renamed; they end, and new series begin", result.Renamed)
	show("get additional labels", result.Extended)
	show("replaced by aggregates", result.Aggregated)
	if result.Aggregates > 0 {
		p.printLine("  + %s", formatCount(int(result.Aggregates), "aggregate"))
	}

	if isPartlyKnown {
		p.printLine("  There may be further effects; see Not computed.")
	}
}

// showOrphans counts and marks only the queues that have a backlog.
func showOrphans(p printer, orphans []plan.Orphan) {
	withData := slices.DeleteFunc(slices.Clone(orphans), func(o plan.Orphan) bool { return !o.HasBacklog() })
	limit := ""
	if slices.ContainsFunc(withData, func(o plan.Orphan) bool { return o.IsUncertain }) {
		limit = "up to "
	}

	p.printLine("\nQueues left behind: %s%d", limit, len(withData))
	for _, o := range withData {
		p.printStyled(bad, "  ! %s has %s %s for %s; %s", o.Component, humanize.Count(o.Items), o.Unit, o.URL, o.Remedy)
	}

	for _, o := range orphans {
		state := "is empty"
		if o.Items > 0 {
			state = fmt.Sprintf("has only %s in transit", o.Unit)
		}
		if !o.HasBacklog() {
			p.printLine("  The queue of %s for %s %s. In case it fills before the change: %s", o.Component, o.URL, state, o.Remedy)
		}
	}
}

func showChanges(p printer, changes []configdiff.Change) {
	for _, c := range changes {
		name := strings.TrimSuffix(c.Component+" > "+c.Argument, " > ")
		before := truncateText(c.Before, 300, false)
		after := truncateText(c.After, 300, false)

		switch {
		case before == "":
			p.printStyled(good, "  + %s: %s", name, after)
		case after == "":
			p.printStyled(bad, "  - %s: %s", name, before)
		default:
			p.printLine("  ~ %s: %s => %s", name, before, after)
		}
	}
}

func showTargetChanges(p printer, sign string, list []plan.TargetChange) {
	for _, t := range list[:min(len(list), shownExamples)] {
		labels := map[string]string{
			"+": t.After.String(),
			"-": t.Before.String(),
			"~": t.Before.String() + " => " + t.After.String(),
		}[sign]
		p.printLine("  %s %s in %s: %s", sign, t.Target, t.Component, labels)
	}

	if more := len(list) - shownExamples; more > 0 {
		p.printLine("  %s and %s more; --json lists all", sign, formatNumber(more))
	}
}

// describeDropped returns the summary of one unit. It has no zero unless all changes are computed.
func describeDropped(result plan.Plan, unit string) string {
	dropped, total := result.CountDropped(unit)
	text := fmt.Sprintf("%s of %s dropped", humanize.Count(dropped), humanize.Count(total))
	switch {
	case result.IsComputed(unit):
		return text
	case dropped == 0:
		return "the effect is not known; see Not computed"
	}
	return text + ", and other effects are not known; see Not computed"
}

func showItems(p printer, result plan.Plan) {
	for _, unit := range plan.ItemUnits {
		effects := slices.DeleteFunc(slices.Clone(result.Items), func(e plan.ItemEffect) bool { return e.Unit != unit })
		title := strings.ToUpper(unit[:1]) + unit[1:]
		if len(effects) > 0 {
			p.printLine("\n%s, in a sample of %g s: %s", title, result.Sampled, describeDropped(result, unit))
		} else if !result.IsComputed(unit) {
			p.printLine("\n%s: %s", title, describeDropped(result, unit))
		}

		for _, e := range effects {
			showItemEffect(p, e)
		}
	}
}

func showItemEffect(p printer, e plan.ItemEffect) {
	p.printLine("  ~ %s to %s: %s => %s, of which %s modified; %s lost, %s gained", e.Source, e.Destination,
		humanize.Count(e.Before), humanize.Count(e.After), humanize.Count(e.Modified), humanize.Count(e.Lost), humanize.Count(e.Gained))

	if e.Moved > 0 {
		p.printLine("    moved to another tenant: %s", humanize.Count(e.Moved))
	}
	if s := e.Streams; s != nil {
		p.printLine("    streams: %s => %s; %s lost, %s gained",
			humanize.Count(s.Before), humanize.Count(s.After), humanize.Count(s.Lost), humanize.Count(s.Gained))
	}

	hasReplacedStreams := e.Streams != nil && e.Streams.Lost > 0 && e.Modified > 0
	if hasReplacedStreams {
		p.printStyled(bad, "  ! lines of %s are modified and streams end, so queries for their labels may find nothing; "+
			"--max-lines-dropped does not count modified lines", e.Source)
	}
}

func showUncomputed(p printer, list []plan.Uncomputed) {
	if len(list) > 0 {
		p.printLine("\nNot computed:")
	}
	for _, u := range list {
		p.printLine("  ? %s", u.Reason)
	}
}

func showCauses(p printer, causes []plan.SeriesDrop) {
	for _, d := range causes[:min(len(causes), shownExamples)] {
		names := slices.SortedFunc(maps.Keys(d.Metrics), func(a, b string) int {
			return cmp.Or(cmp.Compare(d.Metrics[b], d.Metrics[a]), cmp.Compare(a, b))
		})
		for i, name := range names {
			names[i] = fmt.Sprintf("%s (%s)", name, humanize.Count(d.Metrics[name]))
		}
		p.printLine("  - %s: %s, of %s", d.Cause, humanize.Count(d.Series), humanize.List(names))
	}

	if more := len(causes) - shownExamples; more > 0 {
		p.printLine("  and %s more, with %s series; --json lists all",
			formatNumber(more), humanize.Count(plan.SumSeries(causes[shownExamples:])))
	}
}
