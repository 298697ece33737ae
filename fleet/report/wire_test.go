package report

import (
	"encoding/json"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/poll"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Any request produces valid JSON or an error.
func FuzzQuery(f *testing.F) {
	for _, want := range []string{poll.WantNode, poll.WantServed, poll.WantList, poll.WantPast, poll.WantEvents, poll.WantBrief, poll.WantOwnerTable, poll.WantMarks, poll.WantHistory, "x"} {
		text, err := json.Marshal(poll.Request{Want: want, Component: component, Key: 1, Keys: []byte("12345678")})
		if err != nil {
			f.Fatal(err)
		}
		f.Add(text)
	}
	f.Add([]byte("{"))
	w := newTestCluster(&testing.T{}, "a")
	w.setTargets(func(string) []string { return newAddresses(3) })
	f.Fuzz(func(t *testing.T, body []byte) {
		response, err := w.nodes["a"].Answer(t.Context(), "b", body)
		if err == nil && !json.Valid(response) {
			t.Errorf("the response to %s is %s", body, response)
		}
	})
}

// No response from a peer can break the table of targets.
func FuzzServed(f *testing.F) {
	f.Add([]byte(`{"digests":[{"component":"prometheus.scrape.x","count":3,"hash":"x","clustered":true}],"targets":[{"s":0,"k":1,"o":true,"a":5}]}`))
	f.Add([]byte(`{"digests":[{"component":"y","count":-3}],"targets":[{"s":7},{"s":-1}]}`))
	f.Add([]byte(`{"targets":[{"s":0,"t":-9223372036854775808,"a":9223372036854775807}]}`))
	f.Fuzz(func(t *testing.T, response []byte) {
		var s servedTargets
		if json.Unmarshal(response, &s) != nil {
			return
		}
		w := newTestCluster(t, "a")
		w.setTargets(func(string) []string { return newAddresses(3) })
		a := w.nodes["a"]
		reports := []nodeTargets{{node: "b", servedTargets: s, lists: make([][]status.Target, len(s.Digests))}, {node: "a", servedTargets: a.local.listServed()}}
		reports[1].lists = [][]status.Target{a.local.loadInventory().sets[0].targets}
		tab := targetTable{at: time.Now(), view: a.view.Load(), rows: buildRows(reports), history: newOwnerHistory(a.observer)}
		if p := tab.selectPage(matcher{}); p.Total != 3 {
			t.Errorf("%d targets", p.Total)
		}
	})
}

func TestRelabellingIsTracedThroughComponents(t *testing.T) {
	set := func(text string) telemetry.Labels { return labels.FromStrings("__address__", "h:1", "step", text) }
	relabellings := []status.Relabelling{
		{Component: "second", Before: set("1"), Steps: []status.Rule{{Labels: set("2"), Kept: true}}},
		{Component: "other", Before: set("1"), Steps: []status.Rule{{Labels: set("9"), Kept: true}}},
		{Component: "first", Before: set("0"), Steps: []status.Rule{{Labels: set("1"), Kept: true}}},
		{Component: "loop", Before: set("0"), Steps: []status.Rule{{Labels: set("0"), Kept: true}}},
	}
	explain := func(wanted func(before, after telemetry.Labels) bool) (list []status.Relabelling) {
		for _, w := range relabellings {
			if wanted(w.Before, w.Steps[len(w.Steps)-1].Labels) {
				list = append(list, w)
			}
		}
		return list
	}
	var got []string
	for _, w := range traceRelabelling(set("2"), explain) {
		got = append(got, w.Component)
	}
	if strings.Join(got, " ") != "first second" {
		t.Errorf("the path is %v", got)
	}
}

// The scrapes come from the owner, and the labels from a node that has discovered the target.
func TestAnyNodeReportsTargetDetails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		w.setTargets(func(string) []string { return newAddresses(20) })
		w.nodes["c"].setTargets()
		page, err := w.nodes["a"].Targets(t.Context(), fleet.TargetQuery{})
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range page.Targets {
			if p.Owner == "" {
				continue // assigned to c, which has not discovered it
			}
			for _, node := range w.names {
				d, err := w.nodes[node].Detail(t.Context(), component, p.Key)
				if err != nil || len(d.Scrapes) != 1 || d.Discovered.Get("__address__") == "" || d.Owner != p.Owner {
					t.Fatalf("%s reports for %s: %+v, %v", node, p.URL, d, err)
				}
			}
		}
		if _, err := w.nodes["c"].Detail(t.Context(), component, owner.Key(1)); err == nil {
			t.Error("Detail succeeds for an unknown target")
		}
	})
}
