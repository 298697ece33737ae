package fleet

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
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
	page, _ := os.ReadFile("../docs/runbooks.md")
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
		fleet := Status{At: now}
		for i, e := range []status.Endpoint{{WaitsFor: "c", Lag: time.Minute}, {Lag: time.Minute}, cause} {
			e.Component = "w"
			e.URL = "U"
			n := Node{Name: string(rune('a' + i)), Queues: []status.Endpoint{e}}
			NewObserver(Config{}).addProblems(&n, now)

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
		if got := formatRows(listProblems(&Status{At: now, Nodes: nodes})); got != want {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	f(51, "", time.Minute, "")
	f(89, "", time.Minute, "warning [a] rule 1 drops 94 % of samples")
	f(89, "", dropWarningTime, "")
	f(0, "previous", dropWarningTime, "warning [a] rule 1 drops 99 % of samples")
}

func TestOrderOfProblemsDoesNotDependOnTheirNodes(t *testing.T) {
	x := describeCondition(condition.Condition{Code: condition.ComponentUnhealthy, Component: "x", Detail: "first"})
	y := describeCondition(condition.Condition{Code: condition.ComponentUnhealthy, Component: "y", Detail: "second"})
	f := Status{Nodes: []Node{{Name: "a", Details: []NodeProblem{y}}, {Name: "b", Details: []NodeProblem{y, x}}}}
	checkRows(t, f, "warning [b] first; warning [a b] second")
}
