package fleet

import (
	"cmp"
	"regexp"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

// A NodeProblem is a problem as one node reports it. Its Text and Nodes do not name the node.
type NodeProblem struct {
	Problem

	Key           string `json:"key"`                // equal if two errors differ only in times, ports or paths
	MayBeHandover bool   `json:"handover,omitempty"` // a delay so short that a restart can cause it
	WaitsFor      string `json:"waitsFor,omitempty"` // the node whose older items must arrive first

	extent condition.Extent // of its condition
}

// newNodeProblem completes p by the rule for its code.
func newNodeProblem(p Problem) NodeProblem {
	p = ApplyRule(p)
	return NodeProblem{Problem: p, Key: formatErrorKey(p)}
}

// nodeSpecificText matches the parts of a message that vary between nodes: the start time, the lag,
// the local port and the backoff.
var nodeSpecificText = regexp.MustCompile(
	`\bsince (\d\d:\d\d:\d\d \w+|\d{4}-\S+)|\bis \S+ behind\b|\S+:\d+->|; next attempt in \d+ s$`)

// configPath matches the names of files in the error of a configuration, which may differ between
// nodes: before a position, as an absolute path, or by their extension.
var configPath = regexp.MustCompile(`(?:^|; )[^;]*?(:\d+:\d+: )|(?:^|[\s"])/[^\s":]*|[^\s"]+\.alloy\b`)

// formatErrorKey returns NodeProblem.Key. Keys of different nodes are compared, so they must equal
// those of 0.6.0, except for problems about delivery, whose keys are not read.
func formatErrorKey(p Problem) string {
	countsObjects := p.Count > 0 && p.Code != condition.ComponentUnhealthy
	switch {
	case p.Code == condition.ConfigRejected:
		return configRejected + configPath.ReplaceAllString(strings.TrimPrefix(p.Text, configRejected), "$1")
	case p.Endpoint != "", countsObjects:
		return p.Component + " " + string(p.Code)
	}
	return nodeSpecificText.ReplaceAllString(p.Text, "")
}

// configRejected precedes the error in the text about a node that has rejected its configuration.
const configRejected = "the latest configuration was rejected, and the previous one still runs: "

// describeCondition returns a condition as a problem or a note.
func describeCondition(c condition.Condition) NodeProblem {
	p := Problem{Code: c.Code, Component: c.Component, Endpoint: c.Endpoint, Status: c.Status, Since: c.Since}
	p.Cause = FormatCause(c.Detail)
	if c.Endpoint != "" {
		p.Reason = condition.FindReason(strings.ReplaceAll(c.Detail, c.Endpoint, ""))
	}

	switch c.Code {
	case condition.ComponentUnhealthy, condition.WriterBlocked:
		p.Text = c.Component + " is unhealthy: " + c.Detail
		p.Cause = cmp.Or(p.Cause, "it is unhealthy")
	case condition.ComponentExited:
		p.Text = c.Component + " is exited: " + c.Detail
		p.Cause = cmp.Or(p.Cause, "it is exited")
	case condition.ConfigRejected:
		p.Text = configRejected + c.Detail
		p.Cause = "the configuration was rejected: " + p.Cause
	case condition.ClusterTooSmall:
		p.Text = c.Detail + " since " + c.Since.Format(time.RFC3339)
		p.Cause = "the cluster has " + p.Cause
	default:
		if !strings.Contains(c.Detail, c.Endpoint) { // most errors name their object
			p.Cause = joinClauses(FormatCause(c.Endpoint), p.Cause)
		}
		p.Text = joinClauses(c.Component, p.Cause)
	}

	described := newNodeProblem(p)
	described.extent = c.Extent
	return described
}

// joinClauses joins two texts with a colon, unless one of them is empty.
func joinClauses(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + ": " + b
}

// describeConditions returns a problem or a note for each condition of a node. It skips the codes of
// newer builds, whose severity only Node.Details has.
func describeConditions(n *Node) (list []NodeProblem) {
	for _, c := range n.Conditions {
		if _, isKnown := rules[c.Code]; isKnown {
			list = append(list, describeCondition(c))
		}
	}
	return list
}

// summariseConditions returns the conditions of a node for its Details and its Notes.
func summariseConditions(n *Node, now time.Time) (problems []NodeProblem, notes []string) {
	for _, g := range groupProblems([]Node{*n}, describeConditions, findProblemKey) {
		if p := g.merge(now); p.isNote() {
			notes = append(notes, p.Text)
		} else {
			problems = append(problems, newNodeProblem(p))
		}
	}
	return problems, notes
}

// listNodeProblems returns the problems and notes of a node, without its findings.
func listNodeProblems(n *Node, now time.Time) []NodeProblem {
	list := describeConditions(n)

	isSummarised := map[problemKey]bool{}
	for _, p := range list {
		isSummarised[findProblemKey(p.Problem)] = true
	}

	for _, p := range n.Details {
		if !isSummarised[findProblemKey(p.Problem)] {
			list = append(list, p)
		}
	}
	return dropRedundantProblems(list, n.Queues, now)
}

// NewFaultProblem returns the problem of a node that cannot do its work. fault is the fault in a
// few words, or empty if it is over.
func NewFaultProblem(text, fault string) NodeProblem {
	return newNodeProblem(Problem{Code: condition.NodeFault, Text: text, Cause: FormatCause(cmp.Or(fault, text))})
}

// newReadLagProblem returns the problem of a component that is behind in reading some logs.
func newReadLagProblem(id, text string, logs int, since time.Time) NodeProblem {
	return newNodeProblem(Problem{
		Code:      condition.ReadingBehind,
		Component: id,
		Count:     logs,
		Since:     since,
		Text:      text,
		Cause:     "logs are written faster than they are read, or their last line has no newline",
	})
}

// newSkipProblem returns the problem of a node that has skipped scrapes.
func newSkipProblem(text string, since time.Time) NodeProblem {
	return newNodeProblem(Problem{Code: condition.ScrapesSkipped, Since: since, Text: text, Cause: "scrapes were skipped"})
}

// newRejectionProblem returns the problem of a node that has rejected its configuration with err.
func newRejectionProblem(err string) NodeProblem {
	return describeCondition(condition.Condition{Code: condition.ConfigRejected, Detail: err})
}

// listConfigProblems returns a problem if the node rejected its latest configuration.
func listConfigProblems(n *Node) []NodeProblem {
	if n.Config.Err == "" {
		return nil
	}

	p := newRejectionProblem(n.Config.Err)
	for _, e := range n.Events {
		if e.Kind == EventRefused && e.Node == n.Name {
			p.Since = e.At
		}
	}
	return []NodeProblem{p}
}
