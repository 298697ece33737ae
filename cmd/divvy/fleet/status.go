package fleet

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/fleet/report/words"
	"github.com/divvy-collector/divvy/web/ui/human"
)

// newStatus returns divvy fleet status.
func newStatus(s *session) *cobra.Command {
	return &cobra.Command{
		Use:   "status",
		Short: "Show the health of the fleet and the load of each node",
		Long: "List the problems of the fleet, if any, and show its nodes.\n\n" +
			"SINCE is when a node began to serve, or will begin or end; LAG is the age of the oldest sample that is\n" +
			"not delivered; SKEW is by how much the node's clock is ahead of the others'. The exit code is 1 if\n" +
			"there is a problem.\n\n" +
			"A second table lists backlogs that are stranded on a dead node, are held by a peer, are sent through a\n" +
			"peer, wait for a peer, or were rejected and are in a side queue.",
		Example: "  divvy fleet status\n  divvy fleet status --json | jq -r '.nodes[] | [.name, .load.owned] | @tsv'",
		Args:    requireArgs(0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return fetchAndShow(cmd.Context(), s, apiRequest{path: "status"}, showStatus)
		},
	}
}

// showStatus shows the verdict, the nodes and their backlogs.
func showStatus(p printer, resp apiResponse, f report.Fleet) (healthy bool) {
	healthy = p.showVerdict(f)
	p.showNotes(f.Nodes)
	p.printLine("")

	nodes := table{columns: []column{
		{title: "NODE", minWidth: 8},
		{title: "STATE"},
		{title: "SINCE"},
		{title: "TARGETS", right: true},
		{title: "SAMPLES/S", right: true},
		{title: "CPU", right: true},
		{title: "MEMORY", right: true},
		{title: "LAG", right: true},
		{title: "SKEW", right: true},
		{title: "VERSION", minWidth: 7},
		{title: "CONFIG"},
	}}
	for _, n := range f.Nodes {
		nodes.addRow(nodeRow(resp.at, n, hasDrifted(f.Drift, n.Name))...)
	}
	for _, s := range f.Silent {
		row := make([]cell, len(nodes.columns))
		row[0] = cell{text: s.Name}
		row[1] = cell{"silent", bad}
		nodes.addRow(row...)
	}
	nodes.write(p)

	showBacklogs(p, resp.at, f.Backlogs)
	showZones(p, f)
	return healthy
}

// showNotes prints each note of the nodes once.
func (p printer) showNotes(nodes []report.Node) {
	var notes []string
	for _, n := range nodes {
		notes = append(notes, n.Notes...)
	}

	slices.Sort(notes)
	for _, note := range slices.Compact(notes) {
		p.printLine("note: %s", note)
	}
}

// showVerdict prints the problems of the fleet, or a summary if there are none.
func (p printer) showVerdict(f report.Fleet) (healthy bool) {
	if len(f.Verdict) == 0 {
		summary := formatCount(len(f.Nodes), "node") + ", " + describeCoverage(f)
		p.printStyled(good, "all is well: %s", strings.TrimSuffix(summary, ", "))
		return true
	}

	p.printStyled(bad, "%s %s wrong:", formatCount(len(f.Verdict), "thing"), words.Verb(len(f.Verdict), "is", "are"))
	for _, text := range f.Verdict {
		p.printStyled(bad, "- %s", text)
	}
	return false
}

// describeCoverage summarises the targets of a fleet in which each has one owner.
func describeCoverage(f report.Fleet) string {
	targets := 0
	for _, c := range f.Coverage {
		if c.Clustered {
			targets += c.Targets
		}
	}

	switch {
	case targets > 0:
		return formatCount(targets, "target") + ", each scraped once"
	case slices.ContainsFunc(f.Nodes, hasClusteredTargets):
		return "whose targets are not compared yet"
	case !slices.ContainsFunc(f.Nodes, func(n report.Node) bool { return len(n.Targets) > 0 }):
		return "" // the fleet has no targets
	}
	return "no targets to share out"
}

func hasClusteredTargets(n report.Node) bool {
	return slices.ContainsFunc(n.Targets, func(d report.Digest) bool { return d.Clustered && d.Count > 0 })
}

// nodeRow returns the row of a node. Unusual values are highlighted, even if the verdict does not
// list them.
func nodeRow(now time.Time, n report.Node, drifts bool) []cell {
	lag := maxLag(n)
	ahead := computeSkew(n.Skew)
	if n.ClockAhead != nil { // of two nodes, only they know which one is wrong
		ahead = time.Duration(math.Round(*n.ClockAhead*1000)) * time.Millisecond
	}

	lagText, skewText := "-", "-"
	if len(n.Queues) > 0 {
		lagText = formatDuration(lag)
	}
	if len(n.Skew) > 0 {
		skewText = fmt.Sprintf("%+dms", ahead.Milliseconds())
	}

	return []cell{
		{text: n.Name},
		{n.Stage, badIf(n.Stage != "serving")},
		{text: formatAgo(now, stageTime(n))},
		{text: formatNumber(n.Load.Owned)},
		{text: formatNumber(int(n.Load.SamplesPerSecond + 0.5))},
		{text: fmt.Sprintf("%.2f", n.Load.CPU)},
		{text: human.Bytes(cmp.Or(n.Load.Anonymous, n.Load.RSS))},
		{lagText, badIf(lag > longLag)},
		{skewText, badIf(ahead.Abs() > longSkew)},
		{text: n.Version},
		{shortHash(n.Config.Hash), badIf(drifts)},
	}
}

// stageTime returns the effective time of the node's current stage.
func stageTime(n report.Node) time.Time {
	switch {
	case !n.Until.IsZero():
		return n.Until
	case !n.AsideAt.IsZero():
		return n.AsideAt
	case !n.From.IsZero():
		return n.From
	}
	return n.Started
}

// Values above these thresholds are highlighted.
const (
	longLag  = time.Minute
	longSkew = 100 * time.Millisecond
)

// maxLag returns the greatest lag of a node's endpoints.
func maxLag(n report.Node) (lag time.Duration) {
	for _, q := range n.Queues {
		lag = max(lag, q.Lag)
	}
	return lag
}

// computeSkew returns by how much a node's clock is ahead of the median of all
// clocks, of which its own is one. others are the peers' clocks less its own, in
// seconds.
func computeSkew(others map[string]float64) time.Duration {
	clocks := []float64{0}
	for _, s := range others {
		clocks = append(clocks, s)
	}

	slices.Sort(clocks)
	ahead := -clocks[(len(clocks)-1)/2]
	return time.Duration(math.Round(ahead*1000)) * time.Millisecond
}

// hasDrifted reports whether a node runs another configuration than most.
func hasDrifted(drift []report.Drift, name string) bool {
	return slices.ContainsFunc(drift, func(d report.Drift) bool { return slices.Contains(d.Nodes, name) })
}
