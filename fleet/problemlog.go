package fleet

import (
	"cmp"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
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
	open     map[string]openProblem // by Event.Problem
	past     []Event                // pairs of a start and its end
	observed time.Time
	isClosed bool
}

// An openProblem is a problem that has not ended, with the event of its start.
type openProblem struct {
	Problem
	start Event
}

// newProblemEvent returns the start of a problem that a node observes, which may be that of other nodes.
func newProblemEvent(p Problem, observer string, now time.Time) Event {
	e := Event{At: ChooseEarlier(p.Since, now), Seen: observer, Node: observer, Kind: EventProblem, Moved: -1}
	e.Text = string(p.Severity) + ": " + joinClauses(p.Component, p.Cause)
	e.Problem = fmt.Sprintf("%s %s %s %s %s %d %s", p.Code, p.Component, p.Job, p.App, p.Endpoint, p.Status, p.Reason)
	if p.Tenant != "" {
		e.Problem += " " + p.Tenant
	}

	switch nodes := p.Nodes.Names(); {
	case len(nodes) == 1:
		e.Node = nodes[0]
	case len(nodes) > 1:
		e.Node = ""
		e.Text += " (on " + humanize.List(nodes) + ")"
	}
	return e
}

// observe records the current problems of a node.
func (l *problemLog) observe(node string, problems []Problem, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.isClosed || now.Before(l.observed) { // a concurrent caller may have a newer list
		return
	}

	open := map[string]openProblem{}
	for _, p := range problems {
		e := newProblemEvent(p, node, now)
		open[e.Problem] = openProblem{p, cmp.Or(l.open[e.Problem].start, e)}
	}

	for id, old := range l.open {
		// The status omits an effect once it knows the cause, such as the timeout behind a delay.
		// A rejection lets the queue advance, and may outlast any delay.
		isCause := func(p Problem) bool {
			isSameSubject := p.Component == old.Component && p.Endpoint == old.Endpoint
			return isSameSubject && rules[p.Code].severity == SeverityDelayed && explains(p.Code, old.Code)
		}

		switch _, lasts := open[id]; {
		case lasts:
		case slices.ContainsFunc(problems, isCause):
			open[id] = old
		default:
			end := old.start
			end.At = now
			end.Kind = EventResolved
			l.past = append(l.past, old.start, end)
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
	for _, p := range l.open {
		list = append(list, p.start)
	}
	return list
}

// ListEventsSince returns the cluster events that this node has observed since a time, and the starts and
// ends of its problems, in any order.
func (o *Observer) ListEventsSince(since time.Time) []Event {
	recent := slices.DeleteFunc(o.ListEvents(), func(e Event) bool { return e.At.Before(since) })
	return slices.Concat(recent, o.problemLog.listEvents(since), o.fleetLog.listEvents(since))
}

// StopRecordingProblems must be called when the components begin to stop, which resolves no problem.
func (o *Observer) StopRecordingProblems() {
	o.problemLog.close()
	o.fleetLog.close()
}

func (l *problemLog) close() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.isClosed = true
}

// recordProblems passes the problems that this node can judge by itself to the problemLog.
func (o *Observer) recordProblems(n Node, coverage []Coverage, drift []Drift) {
	f := Status{At: o.cfg.Now(), Nodes: []Node{n}, Coverage: coverage, Drift: drift}
	hasPeers := len(o.cfg.ListLivePeers()) > 0

	problems := listProblems(&f)
	o.needsVerdict.Store(hasPeers && slices.ContainsFunc(problems, Problem.isJudgedByFleet))

	problems = slices.DeleteFunc(problems, func(p Problem) bool {
		isLoopOfPeer := p.Code == condition.CrashLoop && p.Endpoint != ""
		hasOwnEvent := p.Code == condition.NodeGone || p.Code == condition.ConfigRejected || isLoopOfPeer
		return p.isNote() || hasOwnEvent || (hasPeers && p.isJudgedByFleet())
	})
	o.problemLog.observe(n.Name, problems, f.At)
}

// NeedsVerdict reports whether this node may have a problem that only the status of the fleet can confirm.
func (o *Observer) NeedsVerdict() bool { return o.needsVerdict.Load() }

// RecordVerdict records the start and the end of such problems. all has the current problems of the fleet.
func (o *Observer) RecordVerdict(all []Problem) {
	problems := slices.DeleteFunc(slices.Clone(all), func(p Problem) bool { return !p.isJudgedByFleet() })
	o.fleetLog.observe(o.cfg.Self, problems, o.cfg.Now())
}

func (p Problem) isJudgedByFleet() bool { return !p.isNote() && slices.Contains(judgedByFleet, p.Code) }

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
