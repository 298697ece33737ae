package fleet

import (
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// checkRows compares the problems of a fleet with want, in the form of formatRows.
func checkRows(t *testing.T, f Status, want string) {
	t.Helper()
	if got := formatRows(listProblems(&f)); got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestLeaveExplainsOnlyAShortLag(t *testing.T) {
	now := time.Now()
	f := func(sinceLeave time.Duration, e status.Endpoint, want string) {
		t.Helper()
		left := Event{At: now.Add(-sinceLeave), Seen: "a", Node: "b", Kind: EventLeft}
		n := Node{Name: "a", Queues: []status.Endpoint{e}, Events: []Event{left}}
		n.Details = listDeliveryProblems(&n, now)
		checkRows(t, Status{At: now, Nodes: []Node{n}}, want)
	}

	const waits = "delayed [a] older samples of node b must arrive first"
	f(maxLag, status.Endpoint{WaitsFor: "b", Lag: 2 * maxLag}, "")
	f(time.Second, status.Endpoint{WaitsFor: "b", Lag: 2 * maxLag}, waits) // a problem before the leave
	f(maxHandoverLag, status.Endpoint{WaitsFor: "b", Lag: maxHandoverLag}, waits)
	f(restartEffectTime, status.Endpoint{WaitsFor: "b", Lag: 2 * maxLag}, waits)
	f(time.Second, status.Endpoint{FailingSince: now.Add(-maxFailing), Err: "HTTP 503"},
		"delayed [a] the receiver answered HTTP 503")
}

func TestJoinExplainsOnlyTheLateSamplesAfterIt(t *testing.T) {
	now := time.Now()
	f := func(sinceJoin time.Duration, want string) {
		t.Helper()
		late := accounting.Finding{Kind: accounting.IsLate, Latest: now.Add(-time.Minute)}
		joined := Event{At: late.Latest.Add(-sinceJoin), Seen: "a", Node: "b", Kind: EventJoined}
		n := Node{Name: "a", Findings: []accounting.Finding{late}, Events: []Event{joined}}
		checkRows(t, Status{At: now, Nodes: []Node{n}}, want)
	}

	const late = "delayed [a] samples arrive later than delay allows"
	f(time.Second, "")
	f(restartEffectTime, late)
	f(-time.Second, late)
}

func TestShareOfSamplesIsJudgedAfterAnInterval(t *testing.T) {
	now := time.Now()
	f := func(dropped int64, age time.Duration, want string) {
		t.Helper()
		drop := accounting.Finding{Kind: accounting.DropsAll, Unit: accounting.Samples, Count: dropped, Total: 100}
		drop.Reloaded = now.Add(-age)
		n := Node{Name: "a", Findings: []accounting.Finding{drop}, Targets: []Digest{{Interval: 15 * time.Second}}}
		checkRows(t, Status{At: now, Nodes: []Node{n}}, want)
	}

	f(95, time.Second, "")
	f(95, 15*time.Second, "warning [a] it drops 95 % of samples")
	f(100, time.Second, "lost [a] it drops 100 % of samples")
}

func TestSourceIsSilentOnlyIfNoNodeHasItems(t *testing.T) {
	silence := accounting.Finding{Kind: accounting.IsSilent, Component: "s", Unit: accounting.Spans}
	f := Status{Nodes: []Node{{Name: "a", Findings: []accounting.Finding{silence}}, {Name: "b"}}}
	checkRows(t, f, "lost [a] no spans since a reload changed it")

	f.Nodes[1].Shares = []accounting.Share{{Component: "s", Unit: accounting.Spans, Total: 1}}
	checkRows(t, f, "")
}

// Node c has only items that the new rule drops, and gets that rule first.
func TestIntendedDropIsNoProblemDuringARollout(t *testing.T) {
	now := time.Now()
	f := func(peerConfig string, peer accounting.Share, want string) {
		t.Helper()
		drop := accounting.Finding{Kind: accounting.DropsAll, Unit: accounting.Lines, Count: 300, Total: 300}
		drop.Reloaded = now.Add(-time.Minute)
		peer.Unit = accounting.Lines
		checkRows(t, Status{At: now, Nodes: []Node{
			{Name: "b", Shares: []accounting.Share{peer}, Config: Configuration{Hash: peerConfig}},
			{Name: "c", Findings: []accounting.Finding{drop}, Config: Configuration{Hash: "new"}},
		}}, want)
	}

	f("old", accounting.Share{Total: 900, Span: time.Hour}, "")
	f("new", accounting.Share{Span: time.Second}, "")
	f("new", accounting.Share{Dropped: 1, Total: 5, Span: time.Second}, "")
	f("new", accounting.Share{Dropped: 5, Total: 5, Span: time.Second}, "lost [c] it drops 100 % of lines")
}

func TestIntendedDropIsNoProblemWhileThePeerRestarts(t *testing.T) {
	now := time.Now()
	drop := accounting.Finding{Kind: accounting.DropsAll, Unit: accounting.Lines, Count: 9, Total: 9, Reloaded: now}
	left := Event{At: now, Seen: "c", Node: "b", Kind: EventLeft}
	c := Node{Name: "c", Findings: []accounting.Finding{drop}, Events: []Event{left}}

	checkRows(t, Status{At: now, Nodes: []Node{c}}, "")
	checkRows(t, Status{At: now, Nodes: []Node{{Name: "b", From: now}, c}}, "")
	checkRows(t, Status{At: now.Add(restartEffectTime), Nodes: []Node{c}}, "lost [c] it drops 100 % of lines")
}
