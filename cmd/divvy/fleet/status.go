package fleet

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/fleet/report"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/web/ui/human"
)

// newStatus returns divvy fleet status.
func newStatus(s *session) *cobra.Command {
	g := &gate{session: s}
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the health of the fleet and the load of each node",
		Long: "List the problems of the fleet, if any, and show its nodes.\n\n" +
			"SINCE is when a node entered its state; LAG is the age of the oldest sample that is\n" +
			"not delivered; SKEW is by how much the node's clock is ahead of the others'. The exit code is 1 if\n" +
			"there is a problem.\n\n" +
			"A second table lists backlogs that are stranded on a dead node, are held by a peer, are sent through a\n" +
			"peer, wait for a peer, keep failing and are in a side queue, or are abandoned.\n\n" +
			"With --wait, exit with 0 as soon as all nodes serve, run the same configuration and have no problem.\n" +
			"If the time runs out, the exit code is 1, or 2 if the node does not respond.",
		Example: "  divvy fleet status\n" +
			"  divvy fleet status --wait=5m --settle=1m\n" +
			"  divvy fleet status --json | jq -r '.nodes[] | [.name, .load.owned] | @tsv'",
		Args: requireArgs(0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error {
			switch {
			case g.wait < 0:
				return exitFailed(fmt.Errorf("--wait %s is negative", g.wait))
			case g.settle < 0:
				return exitFailed(fmt.Errorf("--settle %s is negative", g.settle))
			case cmd.Flags().Changed("wait"):
				return g.run(cmd.Context())
			case cmd.Flags().Changed("settle"):
				return exitFailed(errors.New("--settle needs --wait, such as --wait=5m"))
			}
			return fetchAndShow(cmd.Context(), s, apiRequest{path: "status"}, showStatus)
		},
	}

	cmd.Flags().DurationVar(&g.wait, "wait", 0,
		"wait at most this `duration` until all nodes run the same configuration without problems")
	cmd.Flags().DurationVar(&g.settle, "settle", 5*time.Second,
		"with --wait, the `duration` that must have passed since the last start or reload of any node")
	return cmd
}

// showStatus shows the verdict, the nodes and their backlogs.
func showStatus(p printer, resp apiResponse, f report.Fleet) (healthy bool) {
	problems := listProblems(f)
	if len(problems) == 0 {
		p.printStyled(good, "all is well: %s", summariseFleet(f))
	} else {
		p.showProblems(resp.at, problems)
	}

	showNodes(p, resp.at, f)
	return len(problems) == 0
}

// showNodes shows the notes, the nodes, their backlogs and their zones.
func showNodes(p printer, now time.Time, f report.Fleet) {
	for _, note := range f.ListNotes() {
		p.printWrapped(plain, "note: ", note)
	}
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
		nodes.addRow(nodeRow(now, n, hasDrifted(f.Drift, n.Name))...)
	}
	for _, row := range absentRows(now, f) {
		nodes.addRow(append(row, make([]cell, len(nodes.columns)-len(row))...)...)
	}
	nodes.write(p)

	showBacklogs(p, now, f.Backlogs)
	showZones(p, f)
}

// absentRows returns the first cells of the rows of dead and silent nodes.
func absentRows(now time.Time, f report.Fleet) (rows [][]cell) {
	for _, death := range f.ListDeaths() {
		if !slices.ContainsFunc(f.Silent, func(s report.Silent) bool { return s.Name == death.Node }) {
			rows = append(rows, []cell{{text: death.Node}, {"dead", bad}, {text: formatAgo(now, death.At)}})
		}
	}

	for _, s := range f.Silent {
		rows = append(rows, []cell{{text: s.Name}, {"silent", bad}})
	}
	return rows
}

// summariseFleet counts the nodes of a healthy fleet, and the targets in their rows.
func summariseFleet(f report.Fleet) string {
	owned := 0
	for _, n := range f.Nodes {
		owned += n.Load.Owned
	}

	nodes := formatCount(len(f.Nodes), "node")
	counts := nodes + ", " + formatCount(owned, "target")
	shared := countSharedTargets(f)
	switch {
	case owned == 0:
		return nodes
	case isUncompared(f):
		return counts + ", not compared yet"
	case shared == 0:
		return counts
	case shared < owned:
		return fmt.Sprintf("%s (%s shared, each scraped once)", counts, formatNumber(shared))
	}
	return counts + ", each scraped once"
}

// countSharedTargets returns the number of targets of the components with clustering.
func countSharedTargets(f report.Fleet) (targets int) {
	for _, c := range f.Coverage {
		if c.Clustered {
			targets += c.Targets
		}
	}
	return targets
}

// isUncompared reports whether nodes have shared targets that the coverage does not include yet.
func isUncompared(f report.Fleet) bool {
	return countSharedTargets(f) == 0 && slices.ContainsFunc(f.Nodes, hasClusteredTargets)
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
		{lagText, badIf(slices.ContainsFunc(n.Queues, hasLongDelay))},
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

func hasLongDelay(e status.Endpoint) bool { return e.Delay() > longLag }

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
