package report

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func formatRows(list []Problem) string {
	var rows []string
	for _, p := range list {
		rows = append(rows, fmt.Sprintf("%s %v %s", p.Severity, p.Nodes.Names(), p.Cause))
	}
	return strings.Join(rows, "; ")
}

func TestEveryRunbookExists(t *testing.T) {
	code, _ := os.ReadFile("runbooks.go")
	page, _ := os.ReadFile("../../docs/runbooks.md")
	headings := strings.ReplaceAll(strings.ToLower(string(page)), " ", "-")

	anchors := regexp.MustCompile(`"runbooks#([^"]+)"`).FindAllStringSubmatch(string(code), -1)
	if len(anchors) == 0 {
		t.Fatal("found no runbook")
	}
	for _, anchor := range anchors {
		if !strings.Contains(headings, "\n##-"+anchor[1]+"\n") {
			t.Errorf("there is no section %s", anchor[0])
		}
	}
}

func TestErrorsWithoutAFailureBecomeCauses(t *testing.T) {
	f := func(err, want string) {
		t.Helper()
		if got := describeFailure(parseFailure(err)); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	f("HTTP 401: no org id", "the receiver answered HTTP 401: no org id")
	f("server returned HTTP status 503 Service Unavailable: busy", "the receiver answered HTTP 503: busy")
	f(`Post "http://r:443/": dial tcp 10.0.0.1:443: connect: connection refused`, "requests to the receiver fail: connection refused")
	f("HTTP 400: "+strings.Repeat("ä", 200)+" is too long", "the receiver answered HTTP 400: "+strings.Repeat("ä", 200)+" is too long")
}

func TestOneOutageIsOneProblem(t *testing.T) {
	now := time.Now()
	f := func(cause status.Endpoint, want string) {
		t.Helper()
		fleet := Fleet{At: now}
		for i, e := range []status.Endpoint{{WaitsFor: "c", Lag: time.Minute}, {Lag: time.Minute}, cause} {
			e.Component = "w"
			e.URL = "U"
			n := Node{Name: string(rune('a' + i)), Queues: []status.Endpoint{e}}
			New(Config{}).addProblems(&n, now)

			text, _ := json.Marshal(n)
			var received Node
			if err := json.Unmarshal(text, &received); err != nil {
				t.Fatal(err)
			}
			fleet.Nodes = append(fleet.Nodes, received)
		}

		if got := formatRows(listProblems(&fleet)); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}

	since := now.Add(-time.Minute)
	f(status.Endpoint{FailingSince: since, Err: "HTTP 503"}, "delayed [c] the receiver answered HTTP 503; this also delays a and b")
	f(status.Endpoint{FailingSince: since, Err: "HTTP 400", Refused: true}, "lost [c] the receiver answered HTTP 400; this also delays a and b")
}

func TestDropIsJudgedByTheShareOfTheFleet(t *testing.T) {
	now := time.Now()
	f := func(droppedByPeer int64, peerConfig string, age time.Duration, want string) {
		t.Helper()
		finding := accounting.Finding{
			Kind: accounting.DropsAll, Component: "r", Step: "rule 1", Unit: accounting.Samples,
			Count: 99, Total: 100, Reloaded: now.Add(-age),
		}
		share := accounting.Share{Component: "r", Unit: accounting.Samples, Dropped: droppedByPeer, Total: 100}
		nodes := []Node{
			{Name: "a", Findings: []accounting.Finding{finding}},
			{Name: "b", Shares: []accounting.Share{share}, Config: Configuration{Hash: peerConfig}},
		}
		if got := formatRows(listProblems(&Fleet{At: now, Nodes: nodes})); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	f(51, "", time.Minute, "")
	f(89, "", time.Minute, "warning [a] rule 1 drops 94 % of samples")
	f(89, "", dropWarningTime, "")
	f(0, "previous", dropWarningTime, "warning [a] rule 1 drops 99 % of samples")
}

func TestSlowRolloutIsAProblemOnlyIfItStalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c", "d", "e")
		w.setTargets(func(string) []string { return newAddresses(30) })
		defer w.run()()

		for _, name := range w.names[:4] {
			n := w.nodes[name]
			n.mu.Lock()
			n.config = "next"
			n.mu.Unlock()
			n.setTargets(newAddresses(40)...)

			for range 45 {
				time.Sleep(cacheTTL)
				if f := w.nodes["e"].Fleet(t.Context()); len(f.Problems) > 0 || len(f.Drift) > 0 {
					t.Fatalf("after %s: %q with the drift %+v", name, f.Verdict, f.Drift)
				}
			}
		}

		time.Sleep(driftGracePeriod / 2)
		if got := formatRows(w.problemsOf("a")); !strings.Contains(got, "warning [e] the configuration differs") {
			t.Errorf("got %q", got)
		}
	})
}

func TestLeaveAfterAnOutageIsNoProblem(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		w.setTargets(func(string) []string { return newAddresses(20) })
		defer w.run()()

		scrape := func(down int) {
			time.Sleep(time.Second)
			w.nodes["a"].scrape(down)
			w.nodes["b"].scrape(down)
		}
		for range 2*outagePollInterval/time.Second + 1 {
			scrape(20)
		}
		scrape(0)
		time.Sleep(2 * cacheTTL)

		until := time.Now().Add(5 * time.Second)
		w.changeMember("b", func(p *Peer) { p.Until = until }, func(m *owner.Member) { m.Until = until })
		for time.Now().Before(until) {
			if got := w.nodes["a"].Node().Load.Failing; got > 0 {
				t.Fatalf("%d targets fail %s before the leave", got, time.Until(until))
			}
			time.Sleep(100 * time.Millisecond)
		}

		w.nodes["b"].stopped.Store(true)
		if got := w.problemsOf("a"); len(got) > 0 {
			t.Errorf("got %+v", got)
		}
	})
}

func TestCacheSurvivesAPanicAndAStall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var v cachedValue[int]
		get := func(result int, took time.Duration) int {
			time.Sleep(2 * time.Second)
			return v.getThrottled(time.Now(), time.Second, func() int {
				time.Sleep(took)
				return 6 / result
			})
		}

		func() {
			defer func() { _ = recover() }()
			get(0, 0)
		}()
		get(1, 0)
		get(2, time.Minute)
		if got := get(3, 0); got != 2 {
			t.Errorf("got %d; want the new value 2", got)
		}
	})
}

func TestHealthyFleetHasEmptyListsInJSON(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b")
		defer w.run()()

		text, _ := json.Marshal(w.nodes["a"].Fleet(t.Context()))
		for _, null := range regexp.MustCompile(`"(\w+)":null`).FindAllStringSubmatch(string(text), -1) {
			if null[1] != "files" && null[1] != "components" { // maps that Config.Describe provides
				t.Errorf("%s is null", null[1])
			}
		}
	})
}

func TestOrderOfProblemsDoesNotDependOnTheirNodes(t *testing.T) {
	x := describeCondition(condition.Condition{Code: condition.ComponentUnhealthy, Component: "x", Detail: "first"})
	y := describeCondition(condition.Condition{Code: condition.ComponentUnhealthy, Component: "y", Detail: "second"})
	f := Fleet{Nodes: []Node{{Name: "a", Details: []NodeProblem{y}}, {Name: "b", Details: []NodeProblem{y, x}}}}
	checkRows(t, f, "warning [b] first; warning [a b] second")
}
