package fleet

import (
	"slices"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
)

func TestLossComesFirstAndEachCauseOnce(t *testing.T) {
	newNode := func(name, port string, failed int64) Node {
		findings := []accounting.Finding{
			{Kind: accounting.HasErrors, Component: "p", Step: "stage 1 (json)", Unit: accounting.Lines, Count: 5, Total: 5, Span: time.Minute, Reason: "not JSON"},
			{Kind: accounting.Fails, Component: "r", Unit: accounting.Requests, Count: failed, Total: 10, Span: time.Minute, Reason: "401 on " + name},
		}
		delay := "w cannot deliver to u: read tcp 10.0.0.1:" + port + "->u: reset; next attempt in " + port + " s"
		failing := newNodeProblem(Problem{Code: condition.ReceiverFailing, Component: "w", Endpoint: "u", Text: delay})
		return Node{Name: name, Findings: findings, Details: []NodeProblem{failing}}
	}
	var got []string
	for _, p := range listProblems(&Status{Nodes: []Node{newNode("a", "41", 1), newNode("b", "42", 2)}}) {
		got = append(got, p.Text)
	}
	want := []string{
		"a and b: r rejected 3 of 20 requests in the last 1m0s: 401 on a",
		"a and b: w cannot deliver to u: read tcp 10.0.0.1:41->u: reset; next attempt in 41 s",
		"a and b: p, stage 1 (json), had errors for 10 of 10 lines in the last 1m0s: not JSON",
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSeverityOfAFindingDependsOnWhatIsLost(t *testing.T) {
	f := func(finding accounting.Finding, want Severity) {
		t.Helper()
		finding.Reloaded = time.Now().Add(-time.Minute)
		s := Status{At: time.Now(), Nodes: []Node{{Findings: []accounting.Finding{finding}}}}
		if list := listProblems(&s); len(list) != 1 || list[0].Severity != want {
			t.Errorf("got %q; want %s", formatRows(list), want)
		}
	}

	f(accounting.Finding{Kind: accounting.Fails, Unit: accounting.Spans, Status: accounting.InvalidInput}, SeverityLost)
	f(accounting.Finding{Kind: accounting.Fails, Unit: accounting.Requests, Status: accounting.InvalidInput}, SeverityWarning)

	drop := accounting.Finding{Kind: accounting.DropsAll, Unit: accounting.Samples, Count: 999, Total: 1000}
	f(drop, SeverityLost)
	drop.IsExplicit = true
	f(drop, SeverityNote)
	drop.Count = drop.Total
	f(drop, SeverityLost)
}

func TestGrowthOfEachJobIsAProblem(t *testing.T) {
	grow := func(job, app string) Node {
		return Node{Findings: []accounting.Finding{{Kind: accounting.Grows, Reason: "grown", Job: job, App: app}}}
	}

	got := formatRows(judgeNodes(grow("pods", "shop"), grow("pods", "bank"), grow("pods", "shop")).Problems)
	if want := "warning [b] grown, in job pods (bank); warning [a c] grown, in job pods (shop)"; got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}
