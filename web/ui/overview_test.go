package ui

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/pipeline"
)

// checkInOrder fails the test unless page has the texts in this order.
func checkInOrder(t *testing.T, page string, texts ...string) {
	t.Helper()
	rest := page
	for _, text := range texts {
		var found bool
		_, rest, found = strings.Cut(rest, text)
		if !found {
			t.Fatalf("%q is missing or out of order in:\n%s", text, page)
		}
	}
}

func TestOverviewListsLossesFirst(t *testing.T) {
	u, state := loadFixture(t, "whole")
	state.Status.Problems = []fleet.Problem{
		{Text: "only a <text>", About: fleet.AboutCluster},
		{Text: "1", Severity: fleet.SeverityDelayed, Component: "loki.write.a", Cause: "HTTP 503"},
		{
			Text:      "2",
			Severity:  fleet.SeverityLost,
			Component: "loki.write.b",
			Cause:     "HTTP 400",
			Since:     state.Status.At.Add(-3 * time.Minute),
			Nodes:     fleet.NewNodeSet("n2", "n1"),
			Runbook:   "runbooks#divvydatadropped",
		},
	}

	_, main := getMain(t, u, "/")
	checkInOrder(t, main, "3 problems",
		"Data lost", `href="/divvy/component/loki.write.b"`, "HTTP 400", "3 min ago", "n1 and n2",
		`href="/divvy/docs/runbooks#divvydatadropped"`,
		"Data delayed", "HTTP 503", "Warning", "only a &lt;text&gt;")

	banner, _, _ := strings.Cut(getPage(u, "/divvy/targets").Body.String(), "<details")
	checkInOrder(t, banner, `id="strip"`, `<a href="/divvy/">`, "Data lost", "loki.write.b", "HTTP 400")
}

func TestDeadNodeHasARow(t *testing.T) {
	u, state := loadFixture(t, "whole")
	death := fleet.Event{At: state.Status.At.Add(-time.Minute), Node: "gone", Kind: "died"}
	state.Status.Nodes[0].Events = []fleet.Event{death}
	state.Status.Silent = []fleet.Silent{{Name: "gone", Reason: "refused"}, {Name: "frozen", Reason: "timeout"}}

	for _, path := range []string{"/", "/clustering"} {
		_, main := getMain(t, u, path)
		checkInOrder(t, main, `id="node-frozen"`, "no answer", `id="node-gone"`, "dead")
		if n := strings.Count(main, `id="node-gone"`); n != 1 {
			t.Errorf("%s lists the dead node %d times", path, n)
		}
	}
}

func TestComponentsWithLossesComeFirst(t *testing.T) {
	problems := map[string]fleet.Problem{"b": {Severity: fleet.SeverityDelayed}, "c": {Severity: fleet.SeverityLost}}
	var rows []componentRow
	for _, id := range []string{"a", "b", "c"} {
		rows = append(rows, newComponentRow(newComponentState(id)).addProblem(problems))
	}

	sortComponents(rows, "")
	if got := rows[0].ID + rows[1].ID + rows[2].ID; got != "cba" {
		t.Errorf("the order is %s", got)
	}
}

func TestModuleBoxShowsTheCauseFromInside(t *testing.T) {
	all := []pipeline.ComponentState{newComponentState("box"), newComponentState("other")}
	problems := []fleet.Problem{{Component: "box/loki.write.a", Cause: "HTTP 401"}}

	nodes := buildGraph("", all, nil, problems).Nodes
	if nodes[0].State != unhealthyState || nodes[0].Cause.Text != "HTTP 401" || nodes[1].State != "healthy" {
		t.Errorf("the boxes are %+v", nodes)
	}
}

type signalRates = accounting.Throughput[float64]

// newSignalPoints returns consecutive short intervals with these rates of incoming items.
func newSignalPoints(rates ...float64) []accounting.SignalPoint {
	points := make([]accounting.SignalPoint, len(rates))
	for i, rate := range rates {
		points[i].At = noon.Truncate(time.Minute).Add(time.Duration(i) * accounting.ShortInterval)
		points[i].Window = accounting.ShortInterval
		points[i].In = rate
	}
	return points
}

func TestSignalChartIsScaledByTimeAndPeak(t *testing.T) {
	points := slices.Delete(newSignalPoints(10, 0, 0, 20, 0), 1, 3)
	points[1].Lost = 5

	got := drawSignalChart(points, signalRates{In: 8})
	if got.In != "M0 50L450 0L600 100" || got.Lost != "M0 100L450 75L600 100" || got.Estimated != "M0 0v100H450V0z" {
		t.Errorf("got %+v", got)
	}
	if got := drawSignalChart(points, signalRates{In: 25}); got.Peak != 25 {
		t.Errorf("the peak is %g", got.Peak)
	}
}

func TestMissingNodesAreNotDrawnAsLessTraffic(t *testing.T) {
	points := newSignalPoints(10, 20, 20)
	points[0].Missing = 0.5

	got := newSignalCard(accounting.Signal{History: points}).Chart
	if got.In != "M0 0L300 0L600 0" || got.Estimated != "M0 0v100H300V0z" {
		t.Errorf("got %+v", got)
	}
}

func TestEstimatesStayBelowTheCompletePoints(t *testing.T) {
	// A quarter of the nodes are missing in the second and third point.
	f := func(rates []float64, want float64) {
		t.Helper()
		points := newSignalPoints(rates...)
		for i := range points {
			points[i].Delivered = points[i].In
		}
		points[1].Missing = 0.25
		points[2].Missing = 0.25

		got := estimateMissing(points)[2]
		if got.In != want || got.Delivered != want {
			t.Errorf("%v: got %+v; want %g", rates, got, want)
		}
	}
	f([]float64{15, 15, 15}, 15)
	f([]float64{15, 15, 15, 70}, 15)
	f([]float64{15, 12, 12, 15}, 15)
	f([]float64{15, 15, 30, 15}, 30) // what the other nodes have measured stays
}

func TestNodesAreSortedByProblemsAndName(t *testing.T) {
	var nodes []nodeView
	for _, name := range []string{"c", "d", "b", "a", "e"} {
		nodes = append(nodes, nodeView{Name: name, Tone: "good"})
	}
	nodes[0].Self = true
	nodes[1].Tone = "bad"
	nodes[2].Problems = []string{"one that the fleet does not list"}
	problems := []fleet.Problem{{Nodes: fleet.NewNodeSet("e")}}

	got := ""
	for _, tile := range newNodeTiles(nodes, problems).Tiles {
		got += tile.Name
	}
	if got != "deabc" {
		t.Errorf("the order is %s", got)
	}
}

func TestOnlyBurstsAreSmoothed(t *testing.T) {
	f := func(rates, want []float64) {
		t.Helper()
		var got []float64
		for _, p := range smoothBursts(newSignalPoints(rates...)) {
			got = append(got, p.In)
		}
		if !slices.Equal(got, want) {
			t.Errorf("got %v; want %v", got, want)
		}
	}
	f([]float64{0, 40, 0, 0, 0, 40, 0}, []float64{10, 10, 10, 10})
	f([]float64{10, 10, 10, 5, 0}, []float64{10, 10, 10, 5, 0})
}

func TestCardSaysThatAllIsDropped(t *testing.T) {
	f := func(latest signalRates, want bool) {
		t.Helper()
		s := accounting.Signal{History: []accounting.SignalPoint{{Throughput: latest}}}
		if got := (signalCard{Signal: s}).DropsAll(); got != want {
			t.Errorf("%+v: got %t", latest, got)
		}
	}
	f(signalRates{In: 10, Dropped: 10}, true)
	f(signalRates{In: 10, Dropped: 10, Delivered: 10}, false) // one of two branches drops them
	f(signalRates{In: 10, Dropped: 5}, false)
	f(signalRates{}, false)
}

func TestBannerHasTheWorstSeverity(t *testing.T) {
	u, state := loadFixture(t, "whole")
	for _, severity := range []fleet.Severity{fleet.SeverityWarning, fleet.SeverityDelayed, fleet.SeverityLost} {
		state.Status.Problems = append(state.Status.Problems, fleet.Problem{Text: "a fault", Severity: severity})

		attribute := ` bad" data-severity="` + string(severity)
		checkInOrder(t, getPage(u, "/divvy/").Body.String(), "strip"+attribute, "verdict"+attribute)
	}
}

func TestNotesHaveARunbookAndAreNoProblems(t *testing.T) {
	u, state := loadFixture(t, "whole")
	state.Status.NoteDetails = []fleet.Problem{{Text: "fewer lines", Severity: fleet.SeverityNote, Runbook: "runbooks#volume"}}

	_, main := getMain(t, u, "/")
	checkInOrder(t, main, "All is well", "1 note", "fewer lines", `href="/divvy/docs/runbooks#volume"`)
}

func TestFleetThatWasNotExaminedIsNotCalledWell(t *testing.T) {
	u, state := loadFixture(t, "whole")
	state.Status.Assessment = fleet.Assessment{Unexamined: []string{"c is silent", "w is idle"}}

	page := getPage(u, "/divvy/").Body.String()
	checkInOrder(t, page, "strip unknown", "verdict unknown", "Not everything was examined", "but c is silent; w is idle.")
	if strings.Contains(page, "All is well") {
		t.Error("the page says that all is well")
	}
}
