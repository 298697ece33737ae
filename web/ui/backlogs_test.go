package ui

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet"
	"github.com/divvy-collector/divvy/telemetry/status"
)

func TestPagesListTheBacklogsOfAllSignals(t *testing.T) {
	u, state := loadFixture(t, "broken")
	state.Status.Backlogs = []fleet.Backlog{
		{Node: "n7", State: fleet.BacklogStranded, Unit: "samples", Items: 1200, Seen: state.Status.At.Add(-time.Minute)},
		{Node: "n8", State: fleet.BacklogHeld, Peer: "n1", Unit: status.Lines, Items: 34},
	}
	f := func(path string, wantSamples, wantLines bool) {
		t.Helper()
		_, page := getMain(t, u, path)
		for text, want := range map[string]bool{
			"1,200 samples": wantSamples, "only if n7 returns with its disk": wantSamples, "34 lines": wantLines, "held by n1": wantLines,
		} {
			if strings.Contains(page, text) != want {
				t.Errorf("%s contains %q: %t", path, text, !want)
			}
		}
	}
	f("/clustering", true, true)
	f("/delivery", true, true)
	f("/remote-write", true, true)
	f("/logs", false, false)
}

func TestLongListOfBacklogsIsShortened(t *testing.T) {
	u, state := loadFixture(t, "whole")
	for i := range backlogRows + 3 {
		state.Status.Backlogs = append(state.Status.Backlogs, fleet.Backlog{Node: fmt.Sprint(i), State: fleet.BacklogWaiting, Peer: "a"})
	}
	f := func(path string, rows int, more bool) {
		t.Helper()
		_, page := getMain(t, u, path)
		if got := strings.Count(page, `<tr id="backlog-`); got != rows || strings.Contains(page, "3 backlogs more") != more {
			t.Errorf("%s has %d rows; want %d, and a link to more: %t", path, got, rows, more)
		}
	}
	f("/clustering", backlogRows, true)
	f("/clustering?all=yes", backlogRows+3, false)
	f("/delivery", backlogRows, true)
}

func TestLagOfANodeNamesItsCause(t *testing.T) {
	f := func(wantCause string, wantLate bool, queues ...status.Endpoint) {
		t.Helper()
		v := nodeViews(fleet.Status{Nodes: []fleet.Node{{Queues: queues}}})[0]
		if v.Cause != wantCause || v.Late != wantLate {
			t.Errorf("cause %q, late %t; want %q, %t", v.Cause, v.Late, wantCause, wantLate)
		}
	}
	waiting := status.Endpoint{Lag: time.Hour, WaitsFor: "b"}
	f("", true, status.Endpoint{Lag: time.Hour})
	f("waits for b", false, waiting, status.Endpoint{Lag: time.Second})
	f("waits for b", true, status.Endpoint{Lag: time.Minute}, waiting)
	f("failing, in a side queue", true, status.Endpoint{Lag: time.Hour, Apart: 1})
}

func TestEndpointShowsHeldAndHandedOverItems(t *testing.T) {
	u, fleet := loadFixture(t, "whole")
	n := &fleet.Status.Nodes[0]
	n.Queues = []status.Endpoint{{Name: "e", HandedOver: 4500, Held: []status.Backlog{{Node: "gone", Items: 1200}}}}
	_, page := getMain(t, u, "/delivery?node="+n.Name)
	for _, want := range []string{"1,200 samples of gone", "4,500 samples to other nodes"} {
		if !strings.Contains(page, want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}
