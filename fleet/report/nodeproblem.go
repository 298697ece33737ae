package report

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/fleet/report/words"
)

// A NodeProblem is a problem as one node reports it. Its Text and Nodes do not name the node.
type NodeProblem struct {
	Problem

	Key           string `json:"key"`                // equal for the problems that have one cause
	Rank          int    `json:"rank,omitempty"`     // the highest of one Key describes the cause best
	MayBeHandover bool   `json:"handover,omitempty"` // a delay so short that a restart can cause it
	WaitsFor      string `json:"waitsFor,omitempty"` // the node whose older items must arrive first
}

// nodeSpecificText matches the parts of a message that vary between nodes: the start time, the lag,
// the local port and the backoff.
var nodeSpecificText = regexp.MustCompile(
	`\bsince (\d\d:\d\d:\d\d \w+|\d{4}-\S+)|\bis \S+ behind\b|\S+:\d+->|; next attempt in \d+ s$`)

// newWarning returns a problem whose text identifies its cause.
func newWarning(text, cause, runbook string) NodeProblem {
	return NodeProblem{Key: nodeSpecificText.ReplaceAllString(text, ""), Problem: Problem{
		Text:     text,
		About:    AboutCluster,
		Severity: SeverityWarning,
		Cause:    shortenCause(cause),
		Runbook:  runbook,
	}}
}

// NewHealthProblem returns the problem of a component whose state is unhealthy or exited.
func NewHealthProblem(id, state, message string, since time.Time) NodeProblem {
	p := newWarning(id+" is "+state+": "+message, cmp.Or(message, "it is "+state), runbookUnhealthy)
	p.About = AboutComponent
	p.Component = id
	p.Since = since
	return p
}

// NewMembershipProblem returns a problem with a node's name, clock, peers or location.
func NewMembershipProblem(text string) NodeProblem {
	if strings.HasPrefix(text, "fewer than ") {
		shortfall, _, _ := strings.Cut(text, " since ")
		return newWarning(text, "the cluster has "+shortfall, runbookTooSmall)
	}

	cause, _, _ := strings.Cut(text, ": ")
	return newWarning(text, cause, runbookMembership)
}

// NewFaultProblem returns the problem of a node that cannot do its work. fault is the fault in a
// few words, or empty if it is over.
func NewFaultProblem(text, fault string) NodeProblem {
	return newWarning(text, cmp.Or(fault, text), runbookNodeFault)
}

// newReadLagProblem returns the problem of a component that is behind in reading logs.
func newReadLagProblem(id, text string, since time.Time) NodeProblem {
	return NodeProblem{Key: id + " reading", Problem: Problem{
		Text:      text,
		About:     AboutDelivery,
		Component: id,
		Severity:  SeverityDelayed,
		Cause:     "logs are written faster than they are read",
		Since:     since,
		Runbook:   runbookReadLag,
	}}
}

// newSkipProblem returns the problem of a node that has skipped scrapes.
func newSkipProblem(text string, since time.Time) NodeProblem {
	p := newWarning(text, "scrapes were skipped", runbookSlotsMissed)
	p.Severity = SeverityLost
	p.Since = since
	return p
}

// configRejected precedes the error in the text about a node that has rejected its configuration.
const configRejected = "the latest configuration was rejected, and the previous one still runs: "

// configPath matches the names of files in the error of a configuration, which may differ between
// nodes: before a position, as an absolute path, or by their extension.
var configPath = regexp.MustCompile(`(?:^|; )[^;]*?(:\d+:\d+: )|(?:^|[\s"])/[^\s":]*|[^\s"]+\.alloy\b`)

// newRejectionProblem returns the problem of a node that has rejected its configuration with err.
func newRejectionProblem(err string) NodeProblem {
	p := newWarning(configRejected+err, err, runbookLoadFailed)
	p.Key = configRejected + configPath.ReplaceAllString(err, "$1")
	p.Cause = "the configuration was rejected: " + p.Cause
	return p
}

// listConfigProblems returns a problem if the node rejected its latest configuration.
func listConfigProblems(n *Node) []NodeProblem {
	if n.Config.Err == "" {
		return nil
	}

	p := newRejectionProblem(n.Config.Err)
	for _, e := range n.Events {
		if e.Kind == eventRefused && e.Node == n.Name {
			p.Since = e.At
		}
	}
	return []NodeProblem{p}
}

// A problemGroup has the problems of several nodes that have one key.
type problemGroup struct {
	best    NodeProblem // the first one with the highest rank
	since   time.Time
	nodes   []string
	awaited []NodeSet // each has one node for which these wait

	mayBeHandover bool // a restart can cause all of the problems
}

// add adds the problem of a node.
func (g *problemGroup) add(node string, p NodeProblem) {
	if p.Rank > g.best.Rank {
		g.best = p
	}
	if p.WaitsFor != "" {
		g.awaited = append(g.awaited, NewNodeSet(p.WaitsFor))
	}

	g.since = chooseEarlier(g.since, p.Since)
	g.nodes = append(g.nodes, node)
	g.mayBeHandover = g.mayBeHandover && p.MayBeHandover
}

// describe returns the group as one problem.
func (g *problemGroup) describe() Problem {
	p := g.best.Problem
	p.Text = strings.Replace(p.Text, " since "+words.Time(p.Since), " since "+words.Time(g.since), 1)
	p.Since = g.since
	p.Nodes = NewNodeSet(g.nodes...)
	p.Text = words.List(p.Nodes.Names()) + ": " + p.Text
	return p
}

// groupNodeProblems returns the problems of all nodes by cause, without their findings.
func groupNodeProblems(f *Fleet) (groups []*problemGroup) {
	byKey := map[string]*problemGroup{}
	for i := range f.Nodes {
		for _, p := range listNodeProblems(&f.Nodes[i], f.At) {
			if byKey[p.Key] == nil {
				byKey[p.Key] = &problemGroup{best: p, mayBeHandover: true}
				groups = append(groups, byKey[p.Key])
			}
			byKey[p.Key].add(f.Nodes[i].Name, p)
		}
	}

	for _, g := range groups {
		if g.best.Rank >= rankFailing {
			g.nodes = append(g.nodes, listBlockedNodes(f.Nodes, g.best.Key)...)
		}
		g.nodes = NewNodeSet(g.nodes...).Names()
	}

	return slices.DeleteFunc(groups, func(g *problemGroup) bool { return g.mayBeHandover && isExplainedByLeave(f, g.since) })
}

// describeGroups returns a problem for each group.
func describeGroups(groups []*problemGroup) (list []Problem) {
	for _, g := range groups {
		list = append(list, g.describe())
	}
	return list
}
