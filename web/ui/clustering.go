package ui

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/fleet"
)

// clusteringView is the model of /clustering: coverage, nodes, load distribution and events.
type clusteringView struct {
	Cluster  string
	Sentence string // summary shown if coverage is complete
	Quorum   quorumView
	Coverage []coverageView // components with faults first
	Others   int            // components that are left out of Coverage
	Whole    bool           // each target of each component is scraped once
	Drift    []driftView
	Same     string     // notice that all nodes run the same configuration; "" otherwise
	Nodes    []nodeView // by name; unusual nodes first if the list is truncated
	More     int        // nodes that are left out
	All      string     // URL of the page with all nodes
	Backlogs backlogList
	Pictures []barChart
	Balance  balanceView
	Traffic  trafficView
	Timeline timeline
	Events   []eventView // the latest first
	Earlier  int         // events that are not shown

	AllEvents string // URL of the page with all events
}

func (u *UI) clusteringModel(r *http.Request) (any, error) {
	if u.cfg.Fleet == nil {
		return nil, errNoFleet
	}

	l := newPageURL(r)
	f := u.cfg.Fleet.Fleet(r.Context())
	events := u.cfg.Fleet.Events(r.Context())
	v := newClusteringView(f, events)
	if l.Get("events") == "all" {
		v.Events, v.Earlier = eventViews(events, len(events))
	}
	v.AllEvents = l.With("events", "all")
	v.Backlogs = newBacklogList(l, f.Backlogs)
	if l.Get("all") == "" {
		v.All = l.With("all", "yes")
		v.truncateNodes()
	}
	return v, nil
}

// nodeRows is the number of nodes listed by default.
const nodeRows = 24

// truncateNodes limits the list to nodeRows, preferring unusual nodes.
func (v *clusteringView) truncateNodes() {
	if len(v.Nodes) <= nodeRows {
		return
	}

	sortNodesByUrgency(v.Nodes)
	v.More = len(v.Nodes) - nodeRows
	v.Nodes = v.Nodes[:nodeRows]
}

// newClusteringView builds the page from the nodes' reports and the events, which are sorted oldest
// first.
func newClusteringView(f fleet.Status, events []fleet.Event) clusteringView {
	nodes := nodeViews(f)
	v := clusteringView{
		Cluster:  f.Cluster,
		Quorum:   newQuorumView(f.Quorum, f.At),
		Coverage: coverageViews(f),
		Whole:    f.Quorum.Admits,
		Drift:    driftViews(f),
		Nodes:    nodes,
		Pictures: loadCharts(f.Nodes),
		Balance:  newBalanceView(f.Nodes, f.SharesDiscovery),
		Traffic:  newTrafficView(f),
		Timeline: newTimeline(f, events),
	}

	for i := range v.Coverage {
		c := &v.Coverage[i]
		if c.Clustered && c.Whole && !f.Quorum.Admits {
			c.Whole = false
			c.Description = "scraped by nobody"
		}
		v.Whole = v.Whole && c.Whole
	}

	v.Others = max(0, len(v.Coverage)-coverageRows)
	v.Coverage = v.Coverage[:len(v.Coverage)-v.Others]

	v.Sentence = coverageSentence(f)
	v.Same = describeSameConfig(nodes)
	v.Events, v.Earlier = eventViews(events, maxEvents)
	return v
}

// coverageSentence summarises complete coverage.
func coverageSentence(f fleet.Status) string {
	targets := 0
	own := 0
	for _, c := range f.Coverage {
		if c.Clustered {
			targets += c.Targets
		} else {
			own += c.Targets
		}
	}

	serving := 0
	unclustered := 0
	for _, n := range f.Nodes {
		unclustered += countUnclustered(n)
		if n.Stage == "serving" || n.Stage == "leaving" || n.Stage == "stepping-aside" {
			serving++
		}
	}

	switch {
	case targets > 0:
	case own > 0:
		return "No targets are clustered: each node scrapes its own."
	default:
		return "No component has targets yet."
	}

	text := fmt.Sprintf("Each of %s is scraped once, by one of %s.", plural(targets, "target"), plural(serving, "serving node"))
	if unclustered > 0 {
		text += fmt.Sprintf(" The nodes also scrape %s without clustering, each its own.", plural(unclustered, "target"))
	}
	return text
}

// countUnclustered returns the number of targets that a node scrapes regardless of its peers.
func countUnclustered(n fleet.Node) (count int) {
	for _, d := range n.Targets {
		if !d.Clustered {
			count += d.Count
		}
	}
	return count
}

// A quorumView shows whether the cluster has the required number of nodes.
type quorumView struct{ Tone, Description string }

// newQuorumView returns the view of q. It is empty if no quorum is required.
func newQuorumView(q fleet.Quorum, now time.Time) quorumView {
	serving := fmt.Sprintf("%d of %d required nodes %s", q.Serving, q.Needed, humanize.Verb(q.Serving, "serves", "serve"))
	switch {
	case q.Needed <= 1:
		return quorumView{}
	case q.Serving >= q.Needed:
		return quorumView{"good", fmt.Sprintf("%s serve; at least %d are needed.", plural(q.Serving, "node"), q.Needed)}
	case q.Admits:
		return quorumView{"busy", serving + ". They scrape all targets, because the others did not join in time."}
	case q.Deadline.IsZero():
		return quorumView{"bad", fmt.Sprintf("%s. No node scrapes until %d do.", serving, q.Needed)}
	default:
		deadline := humanize.Clock(now, q.Deadline)
		return quorumView{"bad", fmt.Sprintf("%s. No node scrapes until %d do, or until %s.", serving, q.Needed, deadline)}
	}
}

// coverageRows limits the coverage table, which is shown only if coverage is incomplete.
const coverageRows = 100

// A coverageView is one component's row of the coverage table.
type coverageView struct {
	fleet.Coverage
	Whole       bool
	Description string // of the coverage
	More        int    // faults that are not listed
}

// coverageViews returns a row for each component.
func coverageViews(f fleet.Status) []coverageView {
	var views []coverageView
	for _, c := range f.Coverage {
		v := coverageView{Coverage: c, Whole: c.Unowned == 0 && c.Multiple == 0 && len(c.Disagree) == 0}
		v.Description = describeCoverage(c, f.At)
		v.More = max(0, c.Unowned+c.Multiple-len(c.Faults))
		if v.Whole || len(c.Faults) == 0 {
			v.More = 0
		}
		views = append(views, v)
	}

	// List components with faults first, since there may be many components.
	slices.SortStableFunc(views, func(a, b coverageView) int {
		switch {
		case a.Whole == b.Whole:
			return 0
		case b.Whole:
			return -1
		default:
			return 1
		}
	})
	return views
}

// describeCoverage summarises the coverage faults of one component.
func describeCoverage(c fleet.Coverage, now time.Time) string {
	var parts []string
	if c.UnlistedHosts > 0 {
		parts = append(parts, fmt.Sprintf("the pods of %s scraped by nobody", plural(c.UnlistedHosts, "host")))
	}
	if c.Unowned > 0 {
		unowned := humanize.Count(int64(c.Unowned))
		parts = append(parts, fmt.Sprintf("%s of %s scraped by nobody", unowned, plural(c.Targets, "target")))
	}
	if c.Multiple > 0 {
		parts = append(parts, fmt.Sprintf("%s scraped more than once", humanize.Count(int64(c.Multiple))))
	}
	if len(c.Disagree) > 0 {
		text := joinNames(c.Disagree) +
			humanize.Verb(len(c.Disagree), " knows other targets than the others", " disagree about which targets there are")
		if !c.Since.IsZero() {
			text += " since " + humanize.Clock(now, c.Since)
		}
		parts = append(parts, text)
	}

	switch {
	case len(parts) > 0:
	case !c.Clustered:
		return "not clustered: each node scrapes its own"
	default:
		return "each scraped once"
	}
	return strings.Join(parts, "; ")
}

// A driftView is a group of nodes whose configuration differs from the others'.
type driftView struct {
	fleet.Drift
	Description string
}

// driftViews returns a notice for each difference between configurations.
func driftViews(f fleet.Status) []driftView {
	var views []driftView
	for _, d := range f.Drift {
		text := fmt.Sprintf("%s %s another configuration than %s since %s.",
			joinNames(d.Nodes), humanize.Verb(len(d.Nodes), "runs", "run"),
			cmp.Or(d.ComparedWith, "most nodes"), humanize.Clock(f.At, d.Since))
		views = append(views, driftView{d, text})
	}
	return views
}

// joinNames formats names as "a, b and c", truncating long lists.
func joinNames(names []string) string {
	const limit = 6
	switch n := len(names); {
	case n == 0:
		return ""
	case n == 1:
		return names[0]
	case n > limit:
		return fmt.Sprintf("%s and %d more", strings.Join(names[:limit-1], ", "), n-limit+1)
	default:
		return strings.Join(names[:n-1], ", ") + " and " + names[n-1]
	}
}

// describeSameConfig returns a notice if all responding nodes run the same configuration, and
// otherwise "".
func describeSameConfig(nodes []nodeView) string {
	responded := 0
	for _, n := range nodes {
		if n.Drifts {
			return ""
		}
		if n.Silent == "" {
			responded++
		}
	}

	if responded < 2 {
		return ""
	}
	return fmt.Sprintf("All %s run the same configuration.", plural(responded, "node"))
}

// A nodeView is one row of the table of nodes.
type nodeView struct {
	fleet.Node
	Self        bool
	Silent      string         // why it sent no report
	Tone        string         // of its state: good, busy, bad or dim
	Description string         // of its state
	Severity    fleet.Severity // of the problem that explains a bad state
	Behind      time.Duration  // of its slowest endpoint
	Cause       string         // of that lag, if it is a peer or rejected data
	Late        bool           // the lag has reached lagCritical and is not caused by a peer
	Clock       clockView
	Hash        string // abbreviated configuration hash
	Drifts      bool   // its configuration differs from the majority's
}

// A targetShare divides the targets of a node, so that the clustered ones of all nodes add up.
type targetShare struct {
	Owned, Known int // clustered targets
	Unclustered  int
}

// Share returns the node's part of the clustered targets, and the number of its others.
func (n nodeView) Share() targetShare {
	own := countUnclustered(n.Node)
	return targetShare{Owned: max(0, n.Load.Owned-own), Known: max(0, n.Load.Known-own), Unclustered: own}
}

// nodeViews returns a row for each node, with unresponsive and dead nodes last.
func nodeViews(f fleet.Status) []nodeView {
	drifts := driftPredicate(f)
	var views []nodeView
	for _, n := range f.Nodes {
		v := nodeView{Node: n, Self: n.Name == f.Asked, Clock: newClockView(n.Skew)}
		if n.ClockAhead != nil && len(n.Skew) == 1 { // of two nodes, only they know which one is wrong
			v.Clock.Off = fromSeconds(*n.ClockAhead)
			v.Clock.Bad = v.Clock.Off.Abs() > maxClockSkew
		}
		v.Tone, v.Description = nodeState(n, f.At)

		for _, q := range n.Queues {
			b := fleet.ExplainLag(n.Name, q)
			if q.Delay() >= v.Behind {
				v.Behind = q.Delay()
				v.Cause = b.DescribeState()
			}
			if q.Delay() >= lagCritical && b.State != fleet.BacklogWaiting {
				v.Late = true
			}
		}

		v.Hash = n.Config.Hash[:min(8, len(n.Config.Hash))] // as many digits as --expect-config needs
		v.Drifts = drifts(n)
		views = append(views, v)
	}

	for _, s := range f.Silent {
		v := nodeView{
			Name:        s.Name,
			Addr:        s.Addr,
			State:       s.State,
			Silent:      s.Reason,
			Tone:        "bad",
			Description: "no answer",
		}
		if s.Aside != "" {
			v.Description = "stands aside"
			v.Silent = s.Aside
		}
		views = append(views, v)
	}
	views = addDeadNodes(views, f)

	severities := indexNodeSeverities(f.Problems)
	for i, v := range views {
		if v.Tone == "bad" {
			views[i].Severity = severities[v.Name]
		}
	}
	return views
}

// addDeadNodes adds a row for each node that has died in the last hour. It replaces the row of a
// node that is also listed as silent.
func addDeadNodes(views []nodeView, f fleet.Status) []nodeView {
	for _, death := range f.ListDeaths() {
		views = slices.DeleteFunc(views, func(v nodeView) bool { return v.Name == death.Node })
		views = append(views, nodeView{
			Name:        death.Node,
			Silent:      "since " + humanize.Clock(f.At, death.At),
			Tone:        "bad",
			Description: "dead",
		})
	}
	return views
}

// nodeState returns the tone and the text for the stage of a node.
func nodeState(n fleet.Node, now time.Time) (tone, text string) {
	switch n.Stage {
	case "serving":
		if n.Until.IsZero() {
			return "good", "serving"
		}
		return "busy", "leaving " + humanize.Ago(now, n.Until)
	case "joining":
		return "busy", "joins " + humanize.Ago(now, n.From)
	case "leaving":
		return "busy", "leaves " + humanize.Ago(now, n.Until)
	case "stepping-aside":
		return "bad", "steps aside " + humanize.Ago(now, n.AsideAt)
	case "aside":
		return "bad", "stands aside"
	case "left", "viewing":
		return "dim", n.Stage
	default:
		return "bad", cmp.Or(n.Stage, n.State)
	}
}

func sortNodesByUrgency(nodes []nodeView) {
	slices.SortStableFunc(nodes, func(a, b nodeView) int { return cmp.Compare(a.sortRank(), b.sortRank()) })
}

// sortRank orders nodes by urgency; 0 is the most urgent.
func (n nodeView) sortRank() int {
	switch {
	case n.Tone == "bad" || n.Drifts || n.Clock.Bad:
		return 0
	case n.Self:
		return 1
	case len(n.Problems) > 0:
		return 2
	case n.Tone == "good":
		return 4
	default:
		return 3
	}
}

// driftPredicate returns a function that reports whether a node's configuration differs from the
// majority's. If f.Drift is empty it compares hashes, because f.Drift omits recent differences,
// which may be temporary.
func driftPredicate(f fleet.Status) func(fleet.Node) bool {
	named := map[string]bool{}
	for _, d := range f.Drift {
		for _, node := range d.Nodes {
			named[node] = true
		}
	}

	count := map[string]int{}
	for _, n := range f.Nodes {
		count[n.Config.Hash]++
	}

	return func(n fleet.Node) bool {
		if len(named) > 0 {
			return named[n.Name]
		}
		return 2*count[n.Config.Hash] <= len(f.Nodes) && len(count) > 1
	}
}

// maxClockSkew is the clock offset above which a node is flagged.
const maxClockSkew = 100 * time.Millisecond

// A clockView is the offset of a node's clock from its peers' clocks.
type clockView struct {
	Known bool
	Off   time.Duration // the median; positive: this clock is ahead
	Bad   bool          // it is off by more than maxClockSkew
	All   string        // one line per peer
}

// newClockView takes the seconds by which each peer's clock is ahead. It uses the median, so that
// one peer with a wrong clock does not make every node look wrong.
func newClockView(skew map[string]float64) clockView {
	if len(skew) == 0 {
		return clockView{}
	}

	var peers, lines []string
	var all []float64
	for peer, ahead := range skew {
		peers = append(peers, peer)
		all = append(all, -ahead)
	}
	slices.Sort(peers)
	slices.Sort(all)

	for _, peer := range peers {
		lines = append(lines, fmt.Sprintf("%s is %s", peer, describeSkew(fromSeconds(skew[peer]))))
	}

	off := fromSeconds((all[(len(all)-1)/2] + all[len(all)/2]) / 2)
	return clockView{Known: true, Off: off, Bad: off.Abs() > maxClockSkew, All: strings.Join(lines, "\n")}
}

// Description formats the offset with its sign.
func (c clockView) Description() string {
	switch {
	case c.Off.Abs() < time.Millisecond:
		return "±0"
	case c.Off < 0:
		return humanize.Span(c.Off)
	default:
		return "+" + humanize.Span(c.Off)
	}
}

// describeSkew formats a clock offset, such as "3 s behind".
func describeSkew(d time.Duration) string {
	if d < 0 {
		return humanize.Span(-d) + " behind"
	}
	return humanize.Span(d) + " ahead"
}

// fromSeconds returns a number of seconds as a duration.
func fromSeconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }
