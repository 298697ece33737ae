package fleet

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/humanize"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Backlog is undelivered data of one endpoint that its node does not simply send in order.
type Backlog struct {
	Node  string       `json:"node"` // the node that collected the data
	State BacklogState `json:"state"`
	Peer  string       `json:"peer,omitempty"` // the node that holds it, relays it, or is waited for

	Component string `json:"component"`
	Endpoint  string `json:"endpoint"` // its name
	URL       string `json:"url"`      // empty: not known
	Unit      string `json:"unit"`     // of Items, in the plural

	// SignalUnit is more precise than Unit, if all OpenTelemetry items are known to have one signal.
	SignalUnit string `json:"signalUnit,omitempty"`

	Items int64         `json:"items"`
	Bytes int64         `json:"bytes"`         // 0 in the state rejected, where the size is not known
	Lag   time.Duration `json:"lag"`           // age of the oldest item
	Seen  time.Time     `json:"seen,omitzero"` // time of the last report of a lost or stranded backlog

	Awaited time.Time `json:"awaited,omitzero"` // when newer data last waited for a stranded backlog

	IsLoss bool   `json:"loss,omitempty"`   // it is stranded, and no node waits for it any more
	Remedy string `json:"remedy,omitempty"` // for an abandoned backlog
}

// A BacklogState describes where a Backlog is, or why it is not sent.
type BacklogState string

// States of a Backlog.
const (
	BacklogLost     BacklogState = "lost"     // its node has returned without it
	BacklogStranded BacklogState = "stranded" // its node has stopped reporting it and does not respond
	BacklogHeld     BacklogState = "held"     // its node has handed it over to Peer
	BacklogRelayed  BacklogState = "relayed"  // its node cannot reach the receiver and sends through Peer
	BacklogWaiting  BacklogState = "waiting"  // older data of Peer must arrive first
	BacklogRejected BacklogState = "rejected" // it fails or is throttled, and waits in a side queue or the quarantine

	BacklogAbandoned BacklogState = "abandoned" // its endpoint or component is no longer configured
)

// backlogOrder is the order of the states in Status.Backlogs. Abandoned ones follow.
var backlogOrder = [...]BacklogState{
	BacklogLost, BacklogStranded, BacklogHeld, BacklogRelayed, BacklogWaiting, BacklogRejected,
}

// DescribeState returns the state in a few words, such as "held by b".
func (b Backlog) DescribeState() string {
	switch b.State {
	case BacklogHeld:
		if b.Peer == b.Node {
			return "returned after a restart"
		}
		return "held by " + b.Peer
	case BacklogRelayed:
		return "sent through " + b.Peer
	case BacklogWaiting:
		return "waits for " + b.Peer
	case BacklogRejected:
		return "failing, in a side queue"
	}
	return string(b.State)
}

// FormatItems returns the number of items with their unit, such as "1,200 samples".
func (b Backlog) FormatItems() string {
	unit := cmp.Or(b.SignalUnit, b.Unit)
	if b.Items == 1 {
		return "1 " + strings.TrimSuffix(unit, "s")
	}
	return humanize.Number(int(b.Items)) + " " + unit
}

// ExplainLag returns the backlog that explains the lag of a node's endpoint. Its State is relayed,
// waiting or rejected, or empty if the endpoint sends to the receiver in the ordinary way.
func ExplainLag(node string, e status.Endpoint) Backlog {
	b := newBacklog(e, status.Backlog{Node: node, Items: e.Backlog, Bytes: e.Bytes, Lag: e.Lag})
	b.SignalUnit = findSignalUnit(e)

	// Behind is 0 for a backlog whose age a node does not report.
	isSlightlyBehind := e.Behind > 0 && e.Behind <= maxLag
	isCurrent := e.Backlog == 0 || isSlightlyBehind
	lagsWithSideQueue := e.Apart > 0 && e.Delay() > maxLag && e.FailingTenants == nil

	switch {
	case e.Via != "":
		b.State = BacklogRelayed
		b.Peer = e.Via
	case e.WaitsFor != "":
		b.State = BacklogWaiting
		b.Peer = e.WaitsFor
	case lagsWithSideQueue && e.Err == "" && isCurrent:
		b.State = BacklogRejected
		b.Items = e.Apart
		b.Bytes = 0
	}
	return b
}

// findSignalUnit returns the unit of the only signal that can be in an endpoint's queues, or "".
func findSignalUnit(e status.Endpoint) string {
	var units []string
	for _, s := range e.Signals {
		if s.Backlog > 0 || e.Apart > 0 { // a side queue is not counted by signal
			units = append(units, s.Unit)
		}
	}

	if len(units) != 1 {
		return ""
	}
	return units[0]
}

// NameRejected returns the noun for the contents of an endpoint's side queue, in the plural.
func NameRejected(e status.Endpoint) string {
	if e.Units() == "samples" {
		return "series"
	}
	return e.Units()
}

// newBacklog returns a backlog of an endpoint, without a state.
func newBacklog(e status.Endpoint, b status.Backlog) Backlog {
	return Backlog{
		Node:      b.Node,
		Component: e.Component,
		Endpoint:  e.Name,
		URL:       e.URL,
		Unit:      e.Units(),
		Items:     b.Items,
		Bytes:     b.Bytes,
		Lag:       b.Lag,
		Seen:      b.Seen,
		Awaited:   b.Awaited,

		SignalUnit: b.SignalUnit,
	}
}

// mergeBacklogs returns the backlogs that the nodes report, by state and then by node.
func mergeBacklogs(nodes []Node) []Backlog {
	list := append(mergeLost(nodes), mergeStranded(nodes)...)
	for i := range nodes {
		for _, e := range nodes[i].Queues {
			for _, held := range e.Held {
				b := newBacklog(e, held)
				b.State = BacklogHeld
				b.Peer = nodes[i].Name
				list = append(list, b)
			}
			if b := findOwnBacklog(nodes[i].Name, e); b.State != "" {
				list = append(list, b)
			}
		}
	}

	slices.SortFunc(list, func(a, b Backlog) int {
		return cmp.Or(
			slices.Index(backlogOrder[:], a.State)-slices.Index(backlogOrder[:], b.State),
			cmp.Compare(a.Node, b.Node),
			cmp.Compare(a.Component, b.Component),
			cmp.Compare(a.Endpoint, b.Endpoint),
			cmp.Compare(a.Peer, b.Peer),
		)
	})
	return NonNil(list)
}

// findOwnBacklog is like ExplainLag, and also returns the side queue of an endpoint whose receiver
// rejects everything.
func findOwnBacklog(node string, e status.Endpoint) Backlog {
	b := ExplainLag(node, e)
	if b.State == "" && e.Refused && e.Apart > 0 {
		b = newBacklog(e, status.Backlog{Node: node, Items: e.Apart, Lag: e.Lag, SignalUnit: b.SignalUnit})
		b.State = BacklogRejected
	}
	return b
}

// mergeLost returns the latest report of each lost backlog.
func mergeLost(nodes []Node) []Backlog {
	return mergePeerReports(nodes, func(n *Node) []Backlog { return listPeerReports(n.Queues, BacklogLost) })
}

// mergeStranded returns the latest report of each stranded backlog. A node that responds has none,
// because its own report is more recent than that of any peer.
func mergeStranded(nodes []Node) []Backlog {
	responded := make(map[string]bool, len(nodes))
	for i := range nodes {
		responded[nodes[i].Name] = true
	}

	list := mergePeerReports(nodes, (*Node).listStranded)
	return slices.DeleteFunc(list, func(b Backlog) bool { return responded[b.Node] })
}

// mergePeerReports returns the latest of the reports that nodes make about each backlog of a peer.
func mergePeerReports(nodes []Node, listReports func(*Node) []Backlog) (list []Backlog) {
	index := map[[3]string]int{} // into list, by node, component and endpoint
	for i := range nodes {
		for _, b := range listReports(&nodes[i]) {
			key := [3]string{b.Node, b.Component, b.Endpoint}
			switch at, known := index[key]; {
			case !known:
				index[key] = len(list)
				list = append(list, b)
			case b.Seen.After(list[at].Seen):
				list[at] = b
			}
		}
	}

	for i := range list {
		if hasOtherURL(nodes, list[i]) {
			list[i].URL = ""
		}
	}
	return list
}

// hasOtherURL reports whether the endpoint of a peer's backlog has another URL on some node. A report has the URL
// of the node that makes it, so that of the backlog is then not known.
func hasOtherURL(nodes []Node, b Backlog) bool {
	differs := func(e status.Endpoint) bool {
		return e.Component == b.Component && e.Name == b.Endpoint && e.URL != b.URL
	}
	return slices.ContainsFunc(nodes, func(n Node) bool { return slices.ContainsFunc(n.Queues, differs) })
}

// listPeerReports returns the backlogs of peers that the endpoints list in a state, lost or stranded.
func listPeerReports(queues []status.Endpoint, state BacklogState) (list []Backlog) {
	for _, e := range queues {
		reports := e.Stranded
		if state == BacklogLost {
			reports = e.Lost
		}

		for _, report := range reports {
			b := newBacklog(e, report)
			b.State = state
			list = append(list, b)
		}
	}
	return list
}

// describeLastReports returns a sentence about lost or stranded backlogs of one node, without their fate.
func describeLastReports(backlogs ...Backlog) string {
	var parts []string
	for _, b := range backlogs {
		receiver := cmp.Or(b.URL, "the endpoint "+b.Endpoint)
		parts = append(parts, fmt.Sprintf("%s for %s (%s) at %s", b.FormatItems(), receiver, b.Component, humanize.TimeInUTC(b.Seen)))
	}
	return fmt.Sprintf("node %s last reported a backlog of %s", backlogs[0].Node, strings.Join(parts, ", and of "))
}

// groupBacklogs returns the backlogs with a state by node.
func groupBacklogs(backlogs []Backlog, state BacklogState) (groups [][]Backlog) {
	byNode := map[string][]Backlog{}
	for _, b := range backlogs {
		if b.State == state {
			byNode[b.Node] = append(byNode[b.Node], b)
		}
	}

	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		groups = append(groups, byNode[node])
	}
	return groups
}

// newLostBacklogProblem returns the problem of a node that has returned without its backlogs.
func newLostBacklogProblem(backlogs []Backlog) Problem {
	first := backlogs[0]
	p := newAbsenceProblem(condition.BacklogLost, first.Node, first.Seen)
	p.Text = describeLastReports(backlogs...) + "; it is lost, because the node has returned with an empty disk"
	p.Cause = "the node returned without its backlogs"
	if len(backlogs) == 1 {
		p.Component = first.Component
		p.Cause = "the node returned without its backlog of " + first.FormatItems()
	}
	return p
}

// newStrandedProblem returns the problem of an absent node with backlogs. It has the code of the
// node's death, which it may outlast, but the node may also have stopped normally.
func newStrandedProblem(backlogs []Backlog) Problem {
	first := backlogs[0]
	p := newAbsenceProblem(condition.NodeGone, first.Node, first.Seen)
	p.Severity = SeverityDelayed
	p.About = AboutDelivery
	p.Runbook = runbookStranded
	p.Text = describeLastReports(backlogs...) + "; it is stranded until the node returns with its disk"
	p.Cause = "the backlogs of the node are stranded"
	if len(backlogs) == 1 {
		p.Component = first.Component
		p.Cause = "a backlog of " + first.FormatItems() + " is stranded"
	}
	return p
}
