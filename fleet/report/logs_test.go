package report

import (
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// setLogSources sets the node's losses and its sources of loki.source.file.x.
func (tn *testNode) setLogSources(losses []status.Loss, sources ...status.Source) {
	for i := range sources {
		sources[i].Component = "loki.source.file.x"
	}
	tn.cfg.Sources = func() []status.Source { return slices.Clone(sources) }
	tn.cfg.Losses = func() []status.Loss { return losses }
	tn.applyConfig()
}

func TestLogsOfAllNodesAreListedTheWorstFirst(t *testing.T) {
	w := newTestCluster(t, "a", "b", "c")
	lost := status.Loss{Component: "loki.source.api.x", Reason: "labels", Count: 2}
	wanted := status.Loss{Component: "loki.process.x", Reason: "stage noise", Count: 100, Wanted: true}
	w.Nodes["a"].setLogSources([]status.Loss{wanted, lost},
		status.Source{Name: "/fine", Open: true, Lines: 10}, status.Source{Name: "/gone", Lines: 5},
		status.Source{Name: "/slow", Open: true, Lines: 1, Lag: time.Minute, Bytes: 100})
	w.Nodes["b"].setLogSources([]status.Loss{lost, wanted},
		status.Source{Name: "/slower", Open: true, Lag: time.Hour, Bytes: 7}, status.Source{Name: "/secret", Err: "permission denied"})
	w.Nodes["c"].Stopped.Store(true)
	f := func(q fleet.LogQuery, sum LogSum, want ...string) {
		t.Helper()
		page, err := w.Nodes["a"].Logs(t.Context(), q)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, s := range page.Sources {
			got = append(got, fmt.Sprintf("%s %s: %s", s.Node, s.Name, s.State))
		}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("%+v (-want +got):\n%s", q, diff)
		}
		if page.Sum != sum || page.Total != 5 || len(page.Silent) != 1 {
			t.Errorf("%+v: %+v of %d, silent %v; want %+v of 5", q, page.Sum, page.Total, page.Silent, sum)
		}
	}
	all := LogSum{Sources: 5, Lines: 16, Bytes: 107, Lag: time.Hour}
	f(fleet.LogQuery{}, all, "b /secret: failing", "b /slower: behind", "a /slow: behind", "a /fine: current", "a /gone: closed")
	f(fleet.LogQuery{Limit: 2, Offset: 1}, all, "b /slower: behind", "a /slow: behind")
	f(fleet.LogQuery{Limit: 2, Offset: 9}, all)
	f(fleet.LogQuery{Limit: math.MaxInt, Offset: math.MaxInt}, all)
	f(fleet.LogQuery{Text: "SLOW", Node: "b"}, LogSum{Sources: 1, Bytes: 7, Lag: time.Hour}, "b /slower: behind")
	f(fleet.LogQuery{State: "current"}, LogSum{Sources: 1, Lines: 10}, "a /fine: current")
	f(fleet.LogQuery{Component: "loki.source.file.y"}, LogSum{})

	page, err := w.Nodes["b"].Logs(t.Context(), fleet.LogQuery{State: "closed"})
	if err != nil {
		t.Fatal(err)
	}
	if diff := cmp.Diff(map[string]int{"failing": 1, "behind": 2, "current": 1, "closed": 1}, page.Counts); diff != "" {
		t.Errorf("counts are of all states (-want +got):\n%s", diff)
	}
	lost.Count, wanted.Count = 4, 200
	if diff := cmp.Diff([]LogLoss{{lost, []string{"b", "a"}}, {wanted, []string{"b", "a"}}}, page.Losses); diff != "" {
		t.Errorf("losses (-want +got):\n%s", diff)
	}
}

// A source with a long lag is a problem that links to the Logs page.
func TestSourcesThatAreBehindAreAProblem(t *testing.T) {
	w := newTestCluster(t, "a")
	w.Nodes["a"].setLogSources(nil, status.Source{Name: "/soon", Lag: 30 * time.Second}, status.Source{Name: "/slow", Lag: 2 * time.Minute},
		status.Source{Name: "/slower", Lag: time.Hour}, status.Source{Name: "/gone", Lag: time.Hour, Err: "permission denied"})
	want := []fleet.Problem{{
		Text: "a: loki.source.file.x is 1h0m0s behind in reading /slower and 1 other", About: fleet.AboutDelivery, Component: "loki.source.file.x",
		Severity: fleet.SeverityDelayed, Cause: "logs are written faster than they are read, or their last line has no newline", Nodes: fleet.NewNodeSet("a"), Runbook: "runbooks#reading-logs-is-behind",
		Code: condition.ReadingBehind, Count: 2,
	}}
	got := w.Nodes["a"].Fleet(t.Context()).Problems
	if len(got) != 1 || time.Since(got[0].Since).Round(time.Minute) != time.Hour {
		t.Fatalf("got %+v; want one problem since an hour ago", got)
	}

	want[0].Since = got[0].Since
	if !slices.Equal(got, want) || !want[0].IsOfLogs() {
		t.Errorf("got %+v; want %+v", got, want)
	}
}

func TestInvalidLogQueriesAreRejected(t *testing.T) {
	w := newTestCluster(t, "a")
	f := func(q fleet.LogQuery, want string) {
		t.Helper()
		if _, err := w.Nodes["a"].Logs(t.Context(), q); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v; want %q", q, err, want)
		}
	}
	f(fleet.LogQuery{State: "late"}, `state "late" is not one of failing, behind, current, closed`)
	f(fleet.LogQuery{Offset: -1}, "negative")
}
