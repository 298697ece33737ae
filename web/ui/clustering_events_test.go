package ui

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/fleet"
)

func TestPageListsLastNightsProblemsOnRequest(t *testing.T) {
	u, state := loadFixture(t, "whole")
	night := state.Status.At.Add(-8 * time.Hour)
	state.Past = []fleet.Event{{At: night, Node: "a", Kind: fleet.EventResolved, Problem: "down", Text: "warning: shop is down"}}
	for i := range maxEvents {
		state.Past = append(state.Past, fleet.Event{At: night.Add(time.Duration(i+1) * time.Second), Node: "a", Kind: fleet.EventReloaded})
	}

	const row = "resolved warning: shop is down"
	if _, page := getMain(t, u, "/clustering"); strings.Contains(page, row) || !strings.Contains(page, "/divvy/clustering?events=all") {
		t.Errorf("the short list is wrong: %s", page)
	}
	if _, page := getMain(t, u, "/clustering?events=all"); !strings.Contains(page, row) {
		t.Errorf("the whole list lacks the problem: %s", page)
	}
}

func TestNoBarCrossesAGapInTheHistory(t *testing.T) {
	now := time.Date(2026, 11, 22, 3, 0, 0, 0, time.UTC)
	f := fleet.Status{At: now, Nodes: []fleet.Node{{Name: "a", Stage: "serving", Started: now.Add(-15 * time.Minute)}}}
	lanes := newTimeline(f, []fleet.Event{
		{At: now.Add(-45 * time.Minute), Node: "a", Kind: fleet.EventJoined},
		{At: now.Add(-15 * time.Minute), Kind: fleet.EventUnobserved},
	}).Lanes

	if len(lanes) != 1 {
		t.Fatalf("got the rows %+v", lanes)
	}
	if diff := cmp.Diff([]servingPeriod{{750, 250}}, lanes[0].Bands); diff != "" {
		t.Error(diff)
	}
}
