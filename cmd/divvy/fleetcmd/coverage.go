package fleetcmd

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
)

// newCoverage returns divvy fleet coverage.
func newCoverage(s *session) *cobra.Command {
	return &cobra.Command{
		Use:   "coverage",
		Short: "Check whether each target has exactly one owner",
		Long: "For each component with clustering, check whether each target has exactly one owner. If not, name\n" +
			"the targets, the nodes that disagree, and the label that differs between them. The exit code is then 1,\n" +
			"and also if there are fewer nodes than --cluster.wait-for-size, or one does not respond.",
		Example: "  divvy fleet coverage || page-somebody",
		Args:    requireArgs(0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if s.json {
				isHealthy := func(_ printer, _ apiResponse, list []fleet.Coverage) bool {
					return !slices.ContainsFunc(list, isFaulty)
				}
				return fetchAndShow(cmd.Context(), s, apiRequest{path: "coverage"}, isHealthy)
			}

			// The status includes the coverage, and also lists unresponsive nodes.
			show := func(p printer, resp apiResponse, f fleet.Status) bool {
				healthy := showCoverage(p, resp, f)
				newPrinter(s.Err, s.Getenv).warnProblems(f)
				return healthy
			}
			return fetchAndShow(cmd.Context(), s, apiRequest{path: "status"}, show)
		},
	}
}

// isUncovered reports whether some target of a component does not have exactly one
// owner.
func isUncovered(c fleet.Coverage) bool { return c.Unowned+c.Multiple+c.UnlistedHosts > 0 }

// isFaulty reports whether some target of a component does not have exactly one
// owner, or will not with the next change.
func isFaulty(c fleet.Coverage) bool {
	return isUncovered(c) || len(c.Disagree) > 0 || len(c.Faults) > 0
}

// isBelowQuorum reports whether the cluster has too few members to scrape shared targets.
func isBelowQuorum(f fleet.Status) bool { return f.Quorum.Needed > 1 && !f.Quorum.Admits }

// describeCoverage summarises a coverage without faults.
func describeCoverage(f fleet.Status) string {
	shared := countSharedTargets(f)
	switch {
	case isUncompared(f):
		return "the nodes have not compared their targets yet"
	case shared == 0:
		return "no targets are shared between nodes"
	case shared == 1:
		return "the only shared target is scraped once"
	}
	return fmt.Sprintf("each of %s is scraped once", formatCount(shared, "target"))
}

// showCoverage shows the coverage of each component and its faults.
func showCoverage(p printer, resp apiResponse, f fleet.Status) (healthy bool) {
	p.warnSilent(f.Silent)

	faulty := slices.ContainsFunc(f.Coverage, isFaulty)
	belowQuorum := isBelowQuorum(f)
	switch {
	case belowQuorum:
		p.printStyled(bad, "shared targets are not scraped: the cluster has %d of the required %s",
			f.Quorum.Serving, formatCount(f.Quorum.Needed, "member"))
	case slices.ContainsFunc(f.Coverage, isUncovered):
		p.printStyled(bad, "not every target has exactly one owner")
	case faulty:
		p.printStyled(bad, "each target has one owner, but nodes do not know the same targets")
	case len(f.Silent) == 0:
		p.printLine("%s", describeCoverage(f))
	}

	if len(f.Coverage) > 0 {
		p.printLine("")
		coverageTable(resp.at, f.Coverage).write(p)
	}
	for _, c := range f.Coverage {
		p.showFaults(c)
	}
	return !faulty && !belowQuorum && len(f.Silent) == 0
}

// coverageTable returns a row for each component.
func coverageTable(now time.Time, coverage []fleet.Coverage) *table {
	t := &table{columns: []column{
		{title: "COMPONENT", minWidth: 12, keepTail: true},
		{title: "TARGETS", right: true},
		{title: "UNOWNED", right: true},
		{title: "SEVERAL", right: true},
		{title: "DISAGREE", minWidth: 12},
		{title: "SINCE"},
	}}

	for _, c := range coverage {
		row := []cell{
			{text: c.Component},
			{text: formatNumber(c.Targets)},
			{formatNumber(c.Unowned), badIf(c.Unowned > 0)},
			{formatNumber(c.Multiple), badIf(c.Multiple > 0)},
			{strings.Join(c.Disagree, ", "), bad},
			{},
		}
		if !c.Clustered { // each node scrapes its own
			row[2].text = "-"
			row[3].text = "-"
		}
		if !c.Since.IsZero() {
			row[5].text = formatAgo(now, c.Since)
		}
		t.addRow(row...)
	}
	return t
}

// showFaults lists the targets of a component that have an ownership fault.
func (p printer) showFaults(c fleet.Coverage) {
	if len(c.Faults) == 0 {
		return
	}

	p.printLine("\n%s:", c.Component)
	explained := map[string]bool{} // a rollout has the same explanation for many targets
	for _, f := range c.Faults {
		p.printLine("  %s is scraped by %s", f.URL, humanize.List(f.Owners))
		if explained[f.Text] && f.Text != "" {
			continue
		}
		explained[f.Text] = true

		if f.Text != "" {
			p.printLine("      %s", f.Text)
		}
		for _, node := range slices.Sorted(maps.Keys(f.Values)) {
			p.printLine("      %s on %s: %q", f.Label, node, f.Values[node])
		}
	}

	if more := c.Unowned + c.Multiple - len(c.Faults); more > 0 {
		p.printLine("  and %s more", formatNumber(more))
	}
}
