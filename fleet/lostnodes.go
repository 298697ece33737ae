package fleet

import (
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// This file decides how long a node that does not return is a problem:
//
//	its death     warning ─────────────────────────────► note
//	its backlog   delayed, while peers wait ─► lost ───► note

const (
	// lostNodePeriod is how long a death or the loss of a backlog is a problem, like any other loss.
	lostNodePeriod = accounting.LossPeriod

	// restartGrace is the time for a node to restart before its backlog counts as lost, even if no
	// peer waits for it.
	restartGrace = 30 * time.Second
)

// listRemovedNodes returns the past members whose last host has been deleted.
func (o *Observer) listRemovedNodes() (names []string) {
	if o.cfg.IsHostDeleted == nil {
		return nil
	}

	latest := map[string]owner.Member{}
	for _, m := range o.timeline.historyView().Members() {
		if !m.From.Before(latest[m.Name].From) {
			latest[m.Name] = m
		}
	}

	for name, m := range latest {
		if !m.Until.IsZero() && o.cfg.IsHostDeleted(m.Host) {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// isRemoved reports whether any node has seen that the host of the named one was deleted.
func (f *Status) isRemoved(name string) bool {
	return slices.ContainsFunc(f.Nodes, func(n Node) bool { return slices.Contains(n.Removed, name) })
}

// wasStarved reports whether the named node has last told a peer that it is short of CPU time.
func (f *Status) wasStarved(name string) bool {
	return slices.ContainsFunc(f.Nodes, func(n Node) bool { return slices.Contains(n.Starved, name) })
}

func (f *Status) isRecent(t time.Time) bool { return f.At.Sub(t) < lostNodePeriod }

// listRecentDeaths returns the deaths that are problems.
func (f *Status) listRecentDeaths() []Event {
	return slices.DeleteFunc(f.ListDeaths(), func(e Event) bool { return !f.isRecent(e.At) })
}

// findWaitEnds returns, for each node with a stranded backlog, when it last reported or was last waited
// for. It omits the nodes that are still waited for, or are still members.
func findWaitEnds(f *Status) map[string]time.Time {
	ends := map[string]time.Time{}
	var awaited []string
	for i := range f.Nodes {
		for _, e := range f.Nodes[i].Queues {
			awaited = append(awaited, e.WaitsFor)
		}
		for _, b := range f.Nodes[i].listStranded() {
			ends[b.Node] = slices.MaxFunc([]time.Time{ends[b.Node], b.Seen, b.Awaited}, time.Time.Compare)
		}
	}

	for _, name := range awaited {
		delete(ends, name)
	}
	for _, s := range f.Silent {
		delete(ends, s.Name)
	}
	return ends
}

// judgeLostNodes marks the stranded backlogs of f that count as lost. It replaces the older ones with
// notes, and adds a note for each older death.
func judgeLostNodes(f *Status) {
	for _, e := range f.ListDeaths() {
		if !f.isRecent(e.At) {
			note := newDeathProblem(e)
			note.Severity = SeverityNote
			f.addToVerdict(note)
		}
	}

	ends := findWaitEnds(f)
	current := []Backlog{}
	for _, b := range f.Backlogs {
		end, hasEnded := ends[b.Node]
		mayRestart := f.At.Sub(b.Seen) < restartGrace && !f.isRemoved(b.Node)
		b.IsLoss = b.State == BacklogStranded && hasEnded && !mayRestart

		if b.IsLoss && !f.isRecent(end) {
			note := newStrandedProblem([]Backlog{b})
			note.Severity = SeverityNote
			note.Text = describeLastReports(b) + "; it is lost unless the node returns with its disk"
			f.addToVerdict(note)
		} else {
			current = append(current, b)
		}
	}
	f.Backlogs = current
}

// newAbsenceProblem returns a problem about an absent node, without its text.
func newAbsenceProblem(code condition.Code, node string, since time.Time) Problem {
	return ApplyRule(Problem{Code: code, Endpoint: node, Since: since, Nodes: NewNodeSet(node)})
}

func newDeathProblem(e Event) Problem {
	p := newAbsenceProblem(condition.NodeGone, e.Node, e.At)
	p.Text = fmt.Sprintf("node %s died at %s and has not come back", e.Node, humanize.TimeInUTC(e.At))
	p.Cause = "the node died and has not come back"
	return p
}

func newStarvedProblem(node string) Problem {
	p := newAbsenceProblem(condition.CPUShortage, node, time.Time{})
	p.Cause = "does not answer, and was short of CPU time: raise the CPU request or limit, or move other work off the host"
	p.Text = "node " + node + " " + p.Cause
	return p
}

// markLosses raises the severity of the problems of absent nodes whose backlogs count as lost.
func markLosses(absences []Problem, backlogs []Backlog) {
	for i := range absences {
		p := &absences[i]
		hasLoss := slices.ContainsFunc(backlogs, func(b Backlog) bool { return b.IsLoss && p.Nodes == NewNodeSet(b.Node) })
		if hasLoss && p.Severity == SeverityDelayed {
			p.Severity = SeverityLost
			p.Cause = "the node is gone, and its backlog is lost unless it returns with its disk"
			p.Text += ", and counts as lost"
		}
	}
}

// ListNotes returns the sorted notes of the fleet and of its nodes, each once.
func (f *Status) ListNotes() []string {
	return slices.Compact(slices.Sorted(slices.Values(f.Notes)))
}
