package fleet

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestDeadNodeAndItsBacklogsAreOneProblem(t *testing.T) {
	now := time.Now()
	died := Event{At: now, Seen: "a", Node: "b", Kind: EventDied}
	f := Status{At: now, Nodes: []Node{{Name: "a", Events: []Event{died}}}, Backlogs: []Backlog{
		{Node: "b", State: BacklogStranded, Items: 2, Unit: "samples"},
		{Node: "b", State: BacklogStranded, Items: 3, Unit: "lines"},
		{Node: "c", State: BacklogStranded, Items: 4, Unit: "lines"},
	}}
	checkRows(t, f, "delayed [b] the node died and has not come back; its backlog is stranded; "+
		"delayed [c] a backlog of 4 lines is stranded")
}

func TestTooFewMembersAreOneProblem(t *testing.T) {
	f := Status{
		Quorum:   Quorum{Needed: 3, Serving: 1},
		Nodes:    []Node{{Name: "a", Conditions: []condition.Condition{{Code: condition.ClusterTooSmall, Detail: "fewer than 3 members"}}}},
		Coverage: []Coverage{{Component: "x", Targets: 2, Unowned: 2}, {Component: "y", Targets: 1, Unowned: 1}},
	}
	checkRows(t, f, "lost [a] the cluster has 1 of 3 required members, so shared targets are not scraped")

	f.Quorum.Admits = true
	f.Coverage = nil
	checkRows(t, f, "warning [a] the cluster has fewer than 3 members")
}

func TestNodesThatWaitForADeadOneArePartOfItsProblem(t *testing.T) {
	now := time.Now()
	f := func(peer string, want string) {
		t.Helper()
		a := Node{Name: "a", Events: []Event{{At: now, Seen: "a", Node: "c", Kind: EventDied}}}
		a.Queues = []status.Endpoint{{WaitsFor: peer, Lag: time.Minute}}
		a.Details = listDeliveryProblems(&a, now)
		checkRows(t, Status{At: now, Nodes: []Node{a}}, want)
	}
	f("c", "delayed [c] the node died and has not come back")
	f("b", "delayed [a] older samples of node b must arrive first; warning [c] the node died and has not come back")
}

func TestBacklogsOfOneNodeAreOneProblem(t *testing.T) {
	f := Status{Backlogs: []Backlog{
		{Node: "b", State: BacklogLost}, {Node: "b", State: BacklogLost},
		{Node: "c", State: BacklogStranded}, {Node: "c", State: BacklogStranded},
	}}
	checkRows(t, f, "lost [b] the node returned without its backlogs; delayed [c] the backlogs of the node are stranded")
}

func TestFateOfSeveralBacklogsIsStatedOnce(t *testing.T) {
	f := Status{Backlogs: []Backlog{
		{Node: "b", State: BacklogStranded, Items: 2, Unit: "samples", URL: "U", Component: "v"},
		{Node: "b", State: BacklogStranded, Items: 3, Unit: "lines", URL: "V", Component: "w"},
	}}

	const want = "node b last reported a backlog of 2 samples for U (v) at 00:00:00 UTC, and of 3 lines for V (w) at 00:00:00 UTC; " +
		"it is stranded until the node returns with its disk"
	if got := listProblems(&f)[0].Text; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}
