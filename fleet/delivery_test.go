package fleet

import (
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// newEndpointChecker returns a function that shows the successive states of an endpoint to one
// Reporter. It checks the problem, which must have begun at start.
func newEndpointChecker(t *testing.T, start time.Time) func(time.Duration, status.Endpoint, string) {
	r := NewObserver(Config{})
	return func(elapsed time.Duration, e status.Endpoint, want string) {
		t.Helper()
		e.Unit = status.Lines
		f := Status{At: start.Add(elapsed), Nodes: []Node{{Name: "a", Queues: []status.Endpoint{e}}}}
		r.addProblems(&f.Nodes[0], f.At)

		checkRows(t, f, want)
		for _, p := range listProblems(&f) {
			if !p.Since.Equal(start) {
				t.Errorf("after %s, the start is off by %s", elapsed, p.Since.Sub(start))
			}
		}
	}
}

func TestLossKeepsItsStartAndEnds(t *testing.T) {
	start := time.Now()
	f := newEndpointChecker(t, start)
	lost := func(n int64) status.Endpoint { return status.Endpoint{Dropped: map[string]int64{"too_old": n}} }
	rejecting := func(n int64) status.Endpoint {
		e := lost(n)
		e.FailingSince = start
		e.Refused = true
		e.Err = "HTTP 400"
		return e
	}

	const reason = "older than the receiver accepts"
	const end = 45 * time.Second
	f(-time.Second, status.Endpoint{}, "")
	f(time.Second, rejecting(1), "lost [a] lines are lost: "+reason)
	f(end, rejecting(9), "lost [a] the receiver answered HTTP 400")
	f(end+time.Second, lost(9), "lost [a] lines are lost: "+reason)
	f(end+lossPause, lost(9), "lost [a] lines were lost, which has ended: "+reason)
	f(end+accounting.LossPeriod, lost(9), "")
}

func TestLossNamesTheReasonOfTheReceiver(t *testing.T) {
	f := func(want string, failures ...string) {
		t.Helper()
		fleet := Status{At: time.Now()}
		for i, failure := range failures {
			e := status.Endpoint{Dropped: map[string]int64{"http_400": 3}, LastFailure: failure}
			n := Node{Name: string(rune('a' + i)), Queues: []status.Endpoint{e}}
			NewObserver(Config{}).addProblems(&n, fleet.At)
			fleet.Nodes = append(fleet.Nodes, n)
		}
		checkRows(t, fleet, want)
	}

	const lost = "samples are lost: the receiver answered HTTP 400"
	const limit = "per-user series limit of 100 exceeded"
	f("lost [a] "+lost, "400 Bad Request")
	f("lost [a] "+lost, "503 Service Unavailable: no healthy upstream")
	f("lost [a] "+lost+": "+limit, "400 Bad Request: failed pushing to ingester i-0: user=shop: "+limit)
	f("lost [a] "+lost+": "+strings.Repeat("ä", 200), "400 Bad Request: "+strings.Repeat("ä", 200))
	f("lost [a b c] "+lost+": series b", "", "400 Bad Request: series b\nseries d", "400 Bad Request: series c")
}

func TestDelayKeepsItsStartDuringTheRecovery(t *testing.T) {
	start := time.Now()
	f := newEndpointChecker(t, start)
	f(-time.Hour, status.Endpoint{FailingSince: start.Add(-time.Hour)}, "")
	f(-time.Second, status.Endpoint{}, "")
	f(time.Minute, status.Endpoint{FailingSince: start, Err: "HTTP 503"}, "delayed [a] the receiver answered HTTP 503")
	f(time.Minute+time.Second, status.Endpoint{Lag: 20 * time.Second}, "delayed [a] sending is 20s behind")
	f(2*time.Minute, status.Endpoint{}, "")
}

func TestDeniedAccessIsOneProblemOfAllBlockedNodes(t *testing.T) {
	now := time.Now()
	newNode := func(name string, e status.Endpoint) Node {
		e.Component = "w"
		n := Node{Name: name, Queues: []status.Endpoint{e}}
		if e.Err != "" {
			n.Conditions = []condition.Condition{{Code: condition.WriterBlocked, Component: "w", Since: now}}
		}
		NewObserver(Config{}).addProblems(&n, now)
		return n
	}

	f := Status{At: now, Nodes: []Node{
		newNode("a", status.Endpoint{FailingSince: now, Err: "HTTP 401"}),
		newNode("b", status.Endpoint{WaitsFor: "d", Lag: time.Second}),
		newNode("c", status.Endpoint{}),
	}}
	checkRows(t, f, "")

	f.Nodes = append(f.Nodes, newNode("d", status.Endpoint{FailingSince: now.Add(-maxFailing), Err: "HTTP 401"}))
	checkRows(t, f, "delayed [a d] the receiver answered HTTP 401; this also delays b")
}

func TestTextOfAnOutageHasItsEarliestStart(t *testing.T) {
	f := Status{At: time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)}
	for i, name := range []string{"a", "b"} {
		since := f.At.Add(-time.Duration(i+1) * time.Minute)
		n := Node{Name: name, Queues: []status.Endpoint{{Component: "w", URL: "U", FailingSince: since}}}
		NewObserver(Config{}).addProblems(&n, f.At)
		f.Nodes = append(f.Nodes, n)
	}

	const want = "a and b: w cannot deliver to U since 11:58:00 UTC"
	if got := listProblems(&f)[0].Text; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}
