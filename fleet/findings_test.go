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
