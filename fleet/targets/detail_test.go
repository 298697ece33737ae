package targets

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/fleet/fleettest"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/status"
)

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
		w.SetTargets(func(string) []string { return fleettest.NewAddresses(20) })
		w.Nodes["c"].SetTargets()
		page, err := w.Nodes["a"].Targets(t.Context(), fleet.TargetQuery{})
		if err != nil {
			t.Fatal(err)
		}
		for _, p := range page.Targets {
			if p.Owner == "" {
				continue // assigned to c, which has not discovered it
			}
			for _, node := range w.Names {
				d, err := w.Nodes[node].Detail(t.Context(), component, p.Key)
				if err != nil || len(d.Scrapes) != 1 || d.Discovered.Get("__address__") == "" || d.Owner != p.Owner {
					t.Fatalf("%s reports for %s: %+v, %v", node, p.URL, d, err)
				}
			}
		}
		if _, err := w.Nodes["c"].Detail(t.Context(), component, owner.Key(1)); err == nil {
			t.Error("Detail succeeds for an unknown target")
		}
	})
}

func TestEachNodeHasItsOwnCopyOfAnUnclusteredTarget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTestCluster(t, "a", "b", "c")
		for _, n := range w.Nodes {
			n.IsClustered = false
			n.SetTargets("h:1")
		}
		w.Nodes["b"].Listed[0].Health = status.Down
		w.Nodes["c"].Stopped.Store(true)
		key := w.Nodes["a"].Listed[0].Key

		f := func(node, want string) {
			t.Helper()
			d, err := w.Nodes["a"].DetailOfCopy(t.Context(), component, key, node)
			got := d.Owner + " " + d.Health
			if err != nil {
				got = err.Error()
			}
			if !strings.HasPrefix(got, want) {
				t.Errorf("the copy of %q: %s; want %s", node, got, want)
			}
		}
		f("", "a up")
		f("b", "b down")
		f("c", "it is not known whether node c has a target")
		f("d", "node d does not report a target")
	})
}
