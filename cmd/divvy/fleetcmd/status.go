package fleetcmd

import (
	"cmp"
	"crypto/tls"
	"errors"
	"fmt"
	"math"
	"net/http"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// newStatus returns divvy fleet status.
func newStatus(s *session) *cobra.Command {
	g := &gate{session: s}
	var flags criteriaFlags
	cmd := &cobra.Command{
		Use:   "status",
		Short: "Show the health of the fleet and the load of each node",
		Long: "List the problems of the fleet, if any, and show its nodes.\n\n" +
			"SINCE is when a node entered its state; LAG is the age of the oldest sample that is\n" +
			"not delivered; SKEW is by how much the node's clock is ahead of the others'. The exit code is 1 if\n" +
			"there is a problem.\n\n" +
			"A second table lists backlogs that are stranded on a dead node, are held by a peer, are sent through a\n" +
			"peer, wait for a peer, keep failing and are in a side queue, or are abandoned.\n\n" +
			"With --wait, exit with 0 as soon as all nodes serve, run the same configuration, have collected and\n" +
			"delivered data with it, and have no problem. If the time runs out, the exit code is 1, or 2 if the node does not respond.\n\n" +
			"With --baseline, only problems that are new or worse count, and so does each job that has no healthy\n" +
			"target or no file left, and each component whose volume has collapsed or multiplied.",
		Example: "  divvy fleet status\n" +
			"  divvy fleet status --json > before.json\n" +
			"  divvy fleet status --wait=5m --baseline=before.json --expect-config=config.alloy\n" +
			"  divvy fleet status --json | jq -r '.nodes[] | [.name, .load.owned] | @tsv'",
		Args: requireArgs(0, "no arguments"),
		RunE: func(cmd *cobra.Command, _ []string) error { return runStatus(cmd, g, flags) },
	}

	fs := cmd.Flags()
	fs.DurationVar(&g.wait, "wait", 0,
		"wait at most this `duration` until all nodes run the same configuration without problems")
	fs.DurationVar(&flags.settle, "settle", 5*time.Second,
		"with --wait, the `duration` that must have passed since the last start or reload of any node")
	fs.StringVar(&flags.baseline, "baseline", "",
		"fail only for what is new or worse than in this `file`, the earlier output of --json; - reads standard input")
	fs.StringVar(&flags.failOn, "fail-on", string(fleet.SeverityWarning),
		"the lowest `severity` that fails: note, warning, delayed or lost")
	fs.StringVar(&flags.config, "expect-config", "",
		"the `configuration` that all nodes must run: its file or directory, or its SHA-256 hash")
	fs.StringSliceVar(&flags.removed, "expect-removed", nil,
		"with --baseline, the `jobs`, applications and components whose removal is intended; comma-separated or repeated")
	fs.StringSliceVar(&flags.unknown, "allow-unknown", nil,
		"with --wait, the `components` whose next scrape is not awaited, or hosts, host/NAME or agents; their problems still count")
	completeFiles(cmd, "baseline", "expect-config")
	return cmd
}

// runStatus runs divvy fleet status.
func runStatus(cmd *cobra.Command, g *gate, flags criteriaFlags) (err error) {
	isSet := cmd.Flags().Changed
	switch {
	case g.wait < 0:
		return exitFailed(fmt.Errorf("--wait %s is negative", g.wait))
	case flags.settle < 0:
		return exitFailed(fmt.Errorf("--settle %s is negative", flags.settle))
	case isSet("settle") && !isSet("wait"):
		return exitFailed(errors.New("--settle needs --wait, such as --wait=5m"))
	case isSet("allow-unknown") && !isSet("wait"):
		return exitFailed(errors.New("--allow-unknown needs --wait, such as --wait=5m"))
	case isSet("expect-removed") && !isSet("baseline"):
		return exitFailed(errors.New("--expect-removed needs --baseline"))

	// An unset variable of a script must not turn off a check.
	case isSet("baseline") && flags.baseline == "":
		return exitFailed(errors.New("--baseline is empty; name a file, or - for standard input"))
	case isSet("expect-config") && flags.config == "":
		return exitFailed(errors.New("--expect-config is empty; name a file, a directory or a hash"))
	}

	g.criteria, err = g.loadCriteria(flags, cmd.InOrStdin())
	if err != nil {
		return exitFailed(err)
	}

	if isSet("wait") {
		return g.run(cmd.Context())
	}
	return g.check(cmd.Context())
}

// showStatus shows the verdict, the nodes and their backlogs.
func (c criteria) showStatus(p printer, o observation, awaited string) {
	c.showVerdict(p, o, awaited)
	showNodes(p, o.resp.at, o.fleet)
}

// showVerdict prints the problems that fail, the others, and the parts that were not examined. It does not
// call a fleet well while something is awaited.
func (c criteria) showVerdict(p printer, o observation, awaited string) {
	j := c.judgeWithAgents(o.fleet)
	minor := omitNotes(j.minor)
	known := omitNotes(j.known)
	assessment := o.fleet.Assess()
	showGroup := func(style textStyle, state string, list []fleet.Problem) {
		if n := len(list); n > 0 {
			p.printStyled(style, "%s %s %s:", formatCount(n, "thing"), humanize.Verb(n, "is", "are"), state)
			p.showProblems(o.resp.at, list)
		}
	}

	switch {
	case len(j.failing) > 0 && c.baseline != nil:
		showGroup(bad, "new or worse", j.failing)
	case len(j.failing) > 0:
		showGroup(bad, "wrong", j.failing)
	case awaited != "":
		p.printStyled(bad, "not ready: waiting for %s", awaited)
	case len(minor)+len(known) > 0:
		p.printStyled(good, "passed: %s, %s tolerated",
			formatCount(len(o.fleet.Nodes), "node"), formatCount(len(minor)+len(known), "problem"))
	case assessment.State == fleet.StateWell:
		p.printStyled(good, "all is well: %s", summariseFleet(o.fleet))
	default:
		p.printLine("unknown: no problem found on %s, but not everything was examined", formatCount(len(o.fleet.Nodes), "node"))
	}

	showGroup(plain, "below --fail-on="+string(c.lowest), minor)
	showGroup(plain, "as in the baseline", known)

	if len(j.failing) == 0 { // otherwise the problems may be the reason
		for _, reason := range assessment.Unexamined {
			p.printWrapped(plain, "not examined: ", reason)
		}
	}
}

// isPermanent reports whether a request failed because of the command line, and not of a restart.
func isPermanent(err error) bool {
	if statusErr, ok := errors.AsType[*statusError](err); ok {
		isBusy := statusErr.status == http.StatusRequestTimeout || statusErr.status == http.StatusTooManyRequests
		return statusErr.status < http.StatusInternalServerError && !isBusy
	}

	var certificateErr *tls.CertificateVerificationError
	return errors.As(err, &certificateErr)
}

// showNodes shows the notes, the nodes, their backlogs and their zones.
func showNodes(p printer, now time.Time, f fleet.Status) {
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
func absentRows(now time.Time, f fleet.Status) (rows [][]cell) {
	for _, death := range f.ListDeaths() {
		if !slices.ContainsFunc(f.Silent, func(s fleet.Silent) bool { return s.Name == death.Node }) {
			rows = append(rows, []cell{{text: death.Node}, {"dead", bad}, {text: formatAgo(now, death.At)}})
		}
	}

	for _, s := range f.Silent {
		state := cell{"silent", bad}
		if s.IsForeign {
			state = cell{text: "of other software"}
		}
		rows = append(rows, []cell{{text: s.Name}, state})
	}
	return rows
}

// summariseFleet counts the nodes of a healthy fleet, and the targets in their rows.
func summariseFleet(f fleet.Status) string {
	owned := 0
	for _, n := range f.Nodes {
		owned += n.Load.Owned
	}

	nodes := formatCount(len(f.Nodes), "node")
	if f.Agents != nil {
		nodes += " and " + formatCount(len(f.Agents.Nodes), "agent")
	}

	counts := nodes + ", " + formatCount(owned, "target")
	shared := countSharedTargets(f)
	switch {
	case owned == 0:
		return nodes
	case shared == 0:
		return counts
	case shared < owned:
		return fmt.Sprintf("%s (%s shared, each scraped once)", counts, formatNumber(shared))
	}
	return counts + ", each scraped once"
}

// countSharedTargets returns the number of targets of the components with clustering.
func countSharedTargets(f fleet.Status) (targets int) {
	for _, c := range f.Coverage {
		if c.Clustered {
			targets += c.Targets
		}
	}
	return targets
}

// isUncompared reports whether nodes have shared targets that the coverage does not include yet.
func isUncompared(f fleet.Status) bool {
	return countSharedTargets(f) == 0 && slices.ContainsFunc(f.Nodes, hasClusteredTargets)
}

func hasClusteredTargets(n fleet.Node) bool {
	return slices.ContainsFunc(n.Targets, func(d fleet.Digest) bool { return d.Clustered && d.Count > 0 })
}

// nodeRow returns the row of a node. Unusual values are highlighted, even if the verdict does not
// list them.
func nodeRow(now time.Time, n fleet.Node, drifts bool) []cell {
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
		{text: humanize.Bytes(cmp.Or(n.Load.Anonymous, n.Load.RSS))},
		{lagText, badIf(slices.ContainsFunc(n.Queues, hasLongDelay))},
		{skewText, badIf(ahead.Abs() > longSkew)},
		{text: n.Version},
		{shortHash(n.Config.Hash), badIf(drifts)},
	}
}

// stageTime returns the effective time of the node's current stage.
func stageTime(n fleet.Node) time.Time {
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
func maxLag(n fleet.Node) (lag time.Duration) {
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
func hasDrifted(drift []fleet.Drift, name string) bool {
	return slices.ContainsFunc(drift, func(d fleet.Drift) bool { return slices.Contains(d.Nodes, name) })
}
