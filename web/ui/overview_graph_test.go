package ui

import (
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/pipeline"
)

// checkOverviewEdges compares the edges of the overview, in which each component forwards 10 samples/s.
func checkOverviewEdges(t *testing.T, all []pipeline.ComponentState, failing []string, want ...string) {
	t.Helper()
	totals := map[string][]accounting.Account{}
	for _, c := range all {
		totals[c.ID] = newTotals(accounting.Samples, accounting.Rates{Out: 10})
	}
	var problems []fleet.Problem
	for _, id := range failing {
		problems = append(problems, fleet.Problem{Component: id, Cause: "a fault"})
	}

	var got []string
	for _, e := range buildGraph("", all, totals, problems).fitOverview().Edges {
		got = append(got, fmt.Sprintf("%s %s", e.Name, e.Labels()))
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("with failing %v (-want +got):\n%s", failing, diff)
	}
}

func TestOverviewCollapsesHealthyBranches(t *testing.T) {
	type exports struct {
		Targets []string `alloy:"targets,attr"`
	}

	all := []pipeline.ComponentState{newComponentState("rules", "writer"), newComponentState("writer")}
	for i := range 19 {
		scrape := newComponentState(fmt.Sprint("scrape", i), "rules")
		discovery := newComponentState(fmt.Sprint("discovery", i))
		discovery.DataFlowTo = []string{scrape.ID}
		discovery.Exports = exports{make([]string, 3)}
		all = append(all, discovery, scrape)
	}

	checkOverviewEdges(t, all, nil,
		"19 components to 19 components [57 targets]",
		"19 components to rules [190 samples/s]",
		"rules to writer [10 samples/s]")
	checkOverviewEdges(t, all, []string{"scrape7"},
		"18 components to 18 components [54 targets]",
		"18 components to rules [180 samples/s]",
		"discovery7 to scrape7 [3 targets]",
		"rules to writer [10 samples/s]",
		"scrape7 to rules [10 samples/s]")
}

func TestOverviewShortensLongChains(t *testing.T) {
	var all []pipeline.ComponentState
	for i := range 10 {
		all = append(all, newComponentState(fmt.Sprint("c", i), fmt.Sprint("c", i+1)))
	}

	checkOverviewEdges(t, all, nil, "8 components to c9 [10 samples/s]", "c0 to 8 components [10 samples/s]")
	checkOverviewEdges(t, all, []string{"c2", "c5"}, "c2 to c5 [10 samples/s]", "c5 to c9 [10 samples/s]")
}

// The problem about targets of several components names none of them.
func TestFailingScrapeHasItsOwnBox(t *testing.T) {
	all := []pipeline.ComponentState{newComponentState("writer")}
	for i := range 20 {
		all = append(all, newComponentState(fmt.Sprint("scrape", i), "writer"))
	}
	totals := map[string][]accounting.Account{"scrape7": newTotals(accounting.Scrapes, accounting.Rates{Failed: 1})}

	boxes := buildGraph("", all, totals, nil).fitOverview().ListByUrgency()
	if len(boxes) != 3 || boxes[0].ID != "scrape7" || boxes[0].State != failingState {
		t.Errorf("got %+v", boxes)
	}
}
