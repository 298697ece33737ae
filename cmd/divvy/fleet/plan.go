package fleet

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/fleet/report/words"
	"github.com/divvy-collector/divvy/internal/base/configdiff"
	"github.com/divvy-collector/divvy/internal/try/plan"
	"github.com/divvy-collector/divvy/web/ui/human"
)

// newPlan returns divvy fleet plan.
func newPlan(s *session) *cobra.Command {
	var queryPaths []string
	cmd := &cobra.Command{
		Use:   "plan NEW",
		Short: "Show what a new configuration would change",
		Long: "Compare the configuration in NEW, a file or a directory, with the one that a node runs: changed\n" +
			"arguments, targets gained, lost and relabeled, series dropped or aggregated, and queues left behind.\n" +
			"NEW is evaluated here, with this environment. It is not sent to the node, and no server in it is contacted.\n\n" +
			"The exit code is 1 if queued data would be left behind, or if a query of --queries would or might change.\n" +
			"It is 2 if NEW is invalid.",
		Example: "  divvy fleet plan config.alloy\n" +
			"  divvy fleet plan config.alloy --queries dashboards/ --queries rules/\n" +
			"  divvy fleet plan config.alloy --json | jq '.targetsLost | length'",
		Args:              requireArgs(1, "the path of the new configuration"),
		ValidArgsFunction: cobra.FixedCompletions(nil, cobra.ShellCompDirectiveDefault),
		RunE: func(cmd *cobra.Command, args []string) error {
			result, err := s.computePlan(cmd.Context(), args[0], queryPaths)
			if err != nil {
				return exitFailed(err)
			}

			if s.json {
				_ = json.NewEncoder(s.Out).Encode(result)
			} else {
				showPlan(s.newPrinter(), result)
			}

			leavesData := slices.ContainsFunc(result.Orphans, func(o plan.Orphan) bool { return o.Items > 0 })
			changesQueries := result.Queries != nil && !result.Queries.Passes()
			if leavesData || changesQueries {
				return exitUnhealthy()
			}
			return nil
		},
	}

	addQueriesFlag(cmd, &queryPaths)
	return cmd
}

// computePlan compares the configuration at path with the running one.
func (s *session) computePlan(ctx context.Context, path string, queryPaths []string) (plan.Plan, error) {
	if s.Evaluate == nil {
		return plan.Plan{}, errors.New("this program cannot evaluate configurations")
	}
	set, err := readQueries(queryPaths)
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

	showSeries(p, "dropped", result.Dropped, result.Series)
	if len(result.Aggregated) > 0 {
		showSeries(p, "replaced by aggregates", result.Aggregated, result.Series)
	}
	if result.Queries != nil {
		showQueryReport(p, *result.Queries)
	}

	p.printLine("\nQueues left behind: %d", len(result.Orphans))
	for _, o := range result.Orphans {
		p.printStyled(bad, "  ! %s has %s %s for %s; %s", o.Component, human.Count(o.Items), o.Unit, o.URL, o.Remedy)
	}

	if len(result.Notes) > 0 {
		p.printLine("\nNotes:")
	}
	for _, note := range result.Notes {
		p.printLine("  %s", note)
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

func showSeries(p printer, fate string, causes []plan.SeriesDrop, total int64) {
	var sum int64
	for _, d := range causes {
		sum += d.Series
	}
	p.printLine("\nSeries: %s of %s %s", human.Count(sum), human.Count(total), fate)

	for _, d := range causes {
		names := slices.SortedFunc(maps.Keys(d.Metrics), func(a, b string) int {
			return cmp.Or(cmp.Compare(d.Metrics[b], d.Metrics[a]), cmp.Compare(a, b))
		})
		for i, name := range names {
			names[i] = fmt.Sprintf("%s (%s)", name, human.Count(d.Metrics[name]))
		}
		p.printLine("  - %s: %s, of %s", d.Cause, human.Count(d.Series), words.List(names))
	}
}
