package main

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/bench/internal/incident"
)

func TestIncidentsCompareDivvyWithTheBestPeer(t *testing.T) {
	f := func(receiver string, divvy incident.Result, want string) {
		t.Helper()
		newRun := func(collector string, r incident.Result) run {
			return run{Scenario: "incidents/outage/" + receiver + "/50ms", Collector: collector, Incident: r}
		}

		table := formatTables([]run{
			newRun("divvy", divvy),
			newRun("vmagent", incident.Result{MaxAge: 6 * time.Second, Lost: 900}),
			newRun("prometheus", incident.Result{MaxAge: time.Minute, Lost: 100}),
		})
		if !strings.Contains(table, "| "+want+" |") {
			t.Errorf("%s\nlacks %s", table, want)
		}
	}

	f("cortex", incident.Result{MaxAge: 11 * time.Second, Lost: 100, RequestRatio: 2}, "met")
	f("cortex", incident.Result{MaxAge: 12 * time.Second}, "**missed: age**")
	f("cortex", incident.Result{Lost: 101, RequestRatio: 2.1}, "**missed: loss, requests**")
	f("prometheus", incident.Result{RequestRatio: 9}, "met")
}

func TestOnlyIncidentsRunConcurrently(t *testing.T) {
	list, err := selectScenarios("rw1,incidents/outage,incidents/second-writer,gzip,rw2")
	if err != nil {
		t.Fatal(err)
	}

	var sizes []int
	for _, batch := range batchScenarios(list) {
		sizes = append(sizes, len(batch))
	}
	if want := []int{1, 2, 2, 4, 1, 1}; !slices.Equal(sizes, want) {
		t.Errorf("batches of %v; want %v", sizes, want)
	}
}

func TestIncidentsUseDefaultQueues(t *testing.T) {
	for _, c := range listCollectors(plan{}) {
		text, err := c.renderConfig(incidentScenarios()[0], 0)
		if err != nil || strings.Contains(text, "queue_config") {
			t.Errorf("%s: %v\n%s", c.name, err, text)
		}
	}
}
