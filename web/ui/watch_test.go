package ui

import (
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/telemetry/live"
)

func TestIncidentsStartAndEnd(t *testing.T) {
	var list incidentTracker
	f := func(second int, health component.HealthState, message string, want incident) {
		t.Helper()
		c := pipeline.ComponentState{ID: "a", Health: component.Health{State: health, Message: message}}
		list.recordHealth([]pipeline.ComponentState{c}, at(second))
		if got, _ := list.lastIncident("a"); got != want {
			t.Errorf("after %d s: %+v; want %+v", second, got, want)
		}
	}
	f(0, component.Healthy, "fine", incident{})
	f(5, component.Unhealthy, "no disk", incident{"no disk", at(5), time.Time{}})
	f(10, component.Unhealthy, "no space", incident{"no space", at(5), time.Time{}})
	f(15, component.Healthy, "fine", incident{"no space", at(5), at(15)})
	f(20, component.Healthy, "fine", incident{"no space", at(5), at(15)})
	f(25, component.Exited, "gone", incident{"gone", at(25), time.Time{}})
	list.recordHealth(nil, at(30))
	if _, ok := list.lastIncident("a"); ok {
		t.Error("the incident of a removed component was kept")
	}
}

// at returns a time some seconds after noon.
func at(second int) time.Time { return noon.Add(time.Duration(second) * time.Second) }

func TestPagesShowIncidentTimes(t *testing.T) {
	u := partsUI(t, "")
	if page := getPage(u, "/component/test.part.two").Body.String(); !strings.Contains(page, `as told <span class="dim num">since <time`) || !strings.Contains(page, "12:00:00 UTC") {
		t.Errorf("the page does not say since when: %s", page)
	}
	u.incidents.last["test.part.one"] = incident{"full", at(-60), at(-30)}
	page := getPage(u, "/component/test.part.one").Body.String()
	for _, want := range []string{"Was unhealthy from", "11:59:00 UTC", "until", "11:59:30 UTC", ": full</p>"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page does not say %q", want)
		}
	}
}

// A rate covers at least two scrapes, because no samples arrive between scrapes.
func TestRatesAreTakenOverTwoScrapes(t *testing.T) {
	type arguments struct {
		Every time.Duration `alloy:"scrape_interval,attr,optional"`
	}
	f := func(interval, want time.Duration) {
		t.Helper()
		if got := findMinWindow([]pipeline.ComponentState{{ID: "a", Data: live.Metrics, Arguments: arguments{interval}}}); got != want {
			t.Errorf("with an interval of %s the window is %s; want %s", interval, got, want)
		}
	}
	f(time.Second, 5*time.Second)
	f(15*time.Second, 30*time.Second)
	f(time.Hour, 5*time.Minute)
}
