package fleet

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
)

// Kinds of the events about problems.
const (
	EventProblem  = "problem"
	EventResolved = "resolved"
)

// A problemLog records when the problems of this node start and end. It is apart from the timeline, so that a
// flapping target does not displace the death of a node. It is safe for concurrent use.
type problemLog struct {
	mu       sync.Mutex
	open     map[string]Event // the starts, by Event.Problem
	past     []Event          // pairs of a start and its end
	observed time.Time
	isClosed bool
}

// observe records the current problems of a node.
func (l *problemLog) observe(node string, problems []Problem, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isClosed || now.Before(l.observed) { // a concurrent caller may have a newer list
		return
	}

	open := map[string]Event{}
	for _, p := range problems {
		e := Event{At: ChooseEarlier(p.Since, now), Seen: node, Node: node, Kind: EventProblem, Moved: -1}
		e.Text = string(p.Severity) + ": " + joinClauses(p.Component, p.Cause)
		e.Problem = fmt.Sprintf("%s %s %s %s %s %d %s", p.Code, p.Component, p.Job, p.App, p.Endpoint, p.Status, p.Reason)
		if p.Tenant != "" {
			e.Problem += " " + p.Tenant
		}
		open[e.Problem] = cmp.Or(l.open[e.Problem], e)
	}

	for id, start := range l.open {
		if _, lasts := open[id]; !lasts {
			end := start
			end.At = now
			end.Kind = EventResolved
			l.past = append(l.past, start, end)
		}
	}

	l.past = l.past[max(len(l.past)-maxEvents, 0):]
	l.open = open
	l.observed = now
}

// listEvents returns the starts and ends of the problems that were not over before a time.
func (l *problemLog) listEvents(since time.Time) (list []Event) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for pair := range slices.Chunk(l.past, 2) {
		if !pair[1].At.Before(since) {
			list = append(list, pair...)
		}
	}
	return slices.AppendSeq(list, maps.Values(l.open))
}

// ListEventsSince returns the cluster events that this node has observed since a time, and the starts and
// ends of its problems, in any order.
func (o *Observer) ListEventsSince(since time.Time) []Event {
	recent := slices.DeleteFunc(o.ListEvents(), func(e Event) bool { return e.At.Before(since) })
	return append(recent, o.problemLog.listEvents(since)...)
}

// StopRecordingProblems must be called when the components begin to stop, which resolves no problem.
func (o *Observer) StopRecordingProblems() {
	o.problemLog.mu.Lock()
	defer o.problemLog.mu.Unlock()
	o.problemLog.isClosed = true
}

// recordProblems passes the problems that this node can judge by itself to the problemLog.
func (o *Observer) recordProblems(n Node, coverage []Coverage, drift []Drift) {
	f := Status{At: o.cfg.Now(), Nodes: []Node{n}, Coverage: coverage, Drift: drift}
	hasPeers := len(o.cfg.ListLivePeers()) > 0

	problems := slices.DeleteFunc(listProblems(&f), func(p Problem) bool {
		isLoopOfPeer := p.Code == condition.CrashLoop && p.Endpoint != ""
		hasOwnEvent := p.Code == condition.NodeGone || p.Code == condition.ConfigRejected || isLoopOfPeer
		needsPeers := hasPeers && slices.Contains(judgedByFleet, p.Code)
		return p.isNote() || hasOwnEvent || needsPeers
	})
	o.problemLog.observe(n.Name, problems, f.At)
}

// judgedByFleet has the codes that depend on the counts of all nodes.
var judgedByFleet = codes{codeDropsAll, codeIsSilent, condition.Code(accounting.IsDeadEnd), condition.VolumeCollapsed}

// mergeProblemEvents keeps the first start and the last end of each problem that several nodes have, or
// that has moved. The events must be sorted by time.
func mergeProblemEvents(events []Event) []Event {
	nodes := map[string]int{}
	return slices.DeleteFunc(events, func(e Event) bool {
		switch e.Kind {
		case EventProblem:
			nodes[e.Problem]++
			return nodes[e.Problem] > 1
		case EventResolved:
			nodes[e.Problem]--
			return nodes[e.Problem] > 0
		}
		return false
	})
}
