package ui

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// newComponentState returns a component of the root module that forwards data.
func newComponentState(id string, to ...string) pipeline.ComponentState {
	return pipeline.ComponentState{
		ID: id, LocalID: id, Name: "kind", Label: id, ReferencesTo: to, DataFlowTo: to,
		Data: live.Metrics, Health: component.Health{State: component.Healthy},
	}
}

func TestModuleGraphShowsOnlyItsComponents(t *testing.T) {
	inner := newComponentState("in")
	inner.ID, inner.ModuleID = "box/in", "box"
	box := newComponentState("box", "z")
	box.ModuleIDs = []string{"box"}
	all := []pipeline.ComponentState{newComponentState("z"), newComponentState("a", "box", "gone"), box, inner}
	root := buildGraph("", all, map[string][]accounting.Account{"a": newTotals(accounting.Lines, accounting.Rates{Out: 2000, Merged: 500})}, nil)
	got := ""
	for _, r := range root.Rows {
		got += r.Local + ":"
		for _, f := range r.To {
			got += fmt.Sprintf(" %s (%s)", f.Local, f.Rate)
		}
		got += "; "
	}
	if want := "a: box (1.5k lines/s); box: z (0/s); z:; "; got != want {
		t.Errorf("the root has %q; want %q", got, want)
	}
	if len(root.Edges) != 2 || root.Edges[0].IsIdle() || !root.Edges[1].IsIdle() {
		t.Errorf("edges %+v", root.Edges)
	}
	if only := buildGraph("box", all, nil, nil); len(only.Nodes) != 1 || only.Nodes[0].ID != "box/in" {
		t.Errorf("the module has %+v", only)
	}
}

// A foreach is not a module itself: it has one for each item.
func TestBreadcrumbsLinkOnlyToExistingPages(t *testing.T) {
	each, box := newComponentState("each"), newComponentState("box")
	each.ID = "box/each"
	each.LocalID = "each"
	each.ModuleIDs = []string{"box/each/a_1", "box/each/b_1"}
	box.ModuleIDs = []string{"box"}
	all := []pipeline.ComponentState{each, box}
	f := func(module string, want ...breadcrumb) {
		t.Helper()
		if got := moduleBreadcrumbs(module, all); !slices.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", module, got, want)
		}
	}
	f("")
	f("box", breadcrumb{"box", "/component/box"})
	f("box/each/a_1", breadcrumb{"box", "/graph/box"}, breadcrumb{"box/each", "/component/box/each"}, breadcrumb{"box/each/a_1", ""})
}

func newTotals(unit accounting.Unit, rates accounting.Rates) []accounting.Account {
	return []accounting.Account{{Unit: unit, Rates: rates}}
}

func TestModuleRateCountsOnlyItsOutputs(t *testing.T) {
	out := newComponentState("m/out")
	out.ModuleID = "m"
	out.ReferencesTo = []string{"argument.to"}
	out.DataFlowTo = nil
	within := newComponentState("m/within", "out")
	within.ModuleID = "m"
	box := newComponentState("m")
	box.Data, box.ModuleIDs = "", []string{"m"}
	all := []pipeline.ComponentState{box, out, within}
	got := listTotals(all, []accounting.Balance{
		{Component: "m/out", Totals: newTotals(accounting.Lines, accounting.Rates{Out: 5})},
		{Component: "m/within", Totals: newTotals(accounting.Lines, accounting.Rates{Out: 50})},
		{Component: "t", Totals: newTotals(accounting.Targets, accounting.Rates{})},
	})
	if rates := formatForwarded(got["m"]); !slices.Equal(rates, []string{"5 lines/s"}) || len(got["t"]) > 0 {
		t.Errorf("the module forwards %q, and the targets have %v", rates, got["t"])
	}
}

func TestNestedModulesHaveTheRatesOfTheirOutputs(t *testing.T) {
	var all []pipeline.ComponentState
	add := func(id string, modules []string, references []string, to ...string) {
		c := newComponentState(id, to...)
		c.ModuleID = strings.TrimSuffix(id[:strings.LastIndex(id, "/")+1], "/")
		c.ModuleIDs = modules
		c.ReferencesTo = append(references, to...)
		all = append(all, c)
	}
	argument := []string{"argument.to"}

	add("store", nil, nil)
	add("each", []string{"each/1", "each/2"}, nil, "store")
	add("each/1/scrape", nil, nil, "relabel")
	add("each/1/relabel", nil, nil, "store")
	add("each/2/box", []string{"each/2/box"}, nil, "store")
	add("each/2/box/echo", nil, nil)
	add("each/2/box/both", nil, argument, "echo")
	all[len(all)-1].Arguments = map[string]any{"forward_to": []string{"the argument", "echo"}}

	var balances []accounting.Balance
	for id, rate := range map[string]float64{"each/1/scrape": 400, "each/1/relabel": 20, "each/2/box/both": 3, "each/2/box/echo": 100} {
		balances = append(balances, accounting.Balance{Component: id, Totals: newTotals(accounting.Lines, accounting.Rates{Out: rate})})
	}

	totals := listTotals(all, balances)
	for id, want := range map[string]string{"each": "23 lines/s", "each/2/box": "3 lines/s"} {
		if got := formatForwarded(totals[id]); !slices.Equal(got, []string{want}) {
			t.Errorf("%s forwards %q; want %s", id, got, want)
		}
	}
}

func TestModulePageLeadsToItsUnhealthyComponent(t *testing.T) {
	u, state := partsUI(t, "/divvy"), new(storedFleet)
	u.cfg.Fleet = state
	state.Status.Problems = []fleet.Problem{{Text: "it is broken", About: fleet.AboutComponent, Component: "inner.box/test.part.deep"}}

	_, main := getMain(t, u, "/component/inner.box")
	for _, want := range []string{
		`inner.box <span class="badge bad">unhealthy</span></h1>`,
		"it is broken",
		`The problem is in <a href="/divvy/component/inner.box/test.part.deep">`,
	} {
		if !strings.Contains(main, want) {
			t.Errorf("the page lacks %q:\n%s", want, main)
		}
	}
	if _, main := getMain(t, u, "/component/inner.box/test.part.deep"); strings.Contains(main, "The problem is in") {
		t.Error("the page of the component refers to itself")
	}
}

// The selected option is the window that is actually used.
func TestWindowsAreNotShorterThanTwoScrapes(t *testing.T) {
	f := func(selected, minWindow time.Duration, want string) {
		t.Helper()
		var got []string
		for _, o := range windowOptions(selected, minWindow) {
			text := o.Value
			if o.Selected {
				text = "[" + text + "]"
			}
			got = append(got, text)
		}
		if text := strings.Join(got, " "); text != want {
			t.Errorf("%s, at least %s: %s; want %s", selected, minWindow, text, want)
		}
	}
	f(5*time.Second, 0, "[5] 15 60 300")
	f(5*time.Second, 10*time.Second, "[10] 15 60 300")
	f(15*time.Second, 10*time.Second, "[15] 60 300")
	f(15*time.Second, 2*time.Minute, "[120] 300")
	f(7*time.Second, 2*time.Second, "5 [7] 15 60 300")
}

func TestBoxesShowFailuresBeforeDrops(t *testing.T) {
	f := func(rates accounting.Rates, want string) {
		t.Helper()
		p := buildGraph("", []pipeline.ComponentState{newComponentState("a")}, map[string][]accounting.Account{"a": newTotals(accounting.Spans, rates)}, nil)
		if got := p.Nodes[0].Loss; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	f(accounting.Rates{Out: 1}, "")
	f(accounting.Rates{Dropped: 20}, "drops 20 spans/s")
	f(accounting.Rates{Failed: 0.02}, "loses <0.1 spans/s")
	f(accounting.Rates{Dropped: 20, Failed: 3}, "loses 3 spans/s")
	f(accounting.Rates{Failed: 3, Returned: 1}, "loses 2 spans/s")
	f(accounting.Rates{Failed: 3, Returned: 3}, "returns 3 spans/s")
}

func TestCausesAreWrapped(t *testing.T) {
	f := func(text string, want int) {
		t.Helper()
		if got := countLines(text, 5); got != want {
			t.Errorf("%q has %d lines; want %d", text, got, want)
		}
	}
	f("ab cd", 1)
	f("ab cde", 2)
	f("a bcdefghijkl mn", 4)
	f(strings.Repeat("abc ", 100), 100)
}
