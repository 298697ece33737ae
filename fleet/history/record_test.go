package history

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/fleet"
)

func at(seconds int) time.Time { return midnight.Add(time.Duration(seconds) * time.Second) }

func describeEvents(events []fleet.Event) (list []string) {
	for _, e := range events {
		list = append(list, fmt.Sprint(e.At.Sub(midnight), " ", e.Kind, " ", e.Text))
	}
	return list
}

func newProblemEvent(kind, node string, seconds int) fleet.Event {
	return fleet.Event{At: at(seconds), Seen: node, Node: node, Kind: kind, Problem: "down", Text: "shop is down"}
}

func TestMergingAgainChangesNothing(t *testing.T) {
	joined := fleet.Event{At: at(1), Date: at(1), Seen: "a", Node: "c", Kind: fleet.EventJoined, Moved: 2, IsPartial: true}
	seenByB := joined
	seenByB.Seen = "b"
	r := newRecord(at(30), []fleet.Event{
		joined, seenByB,
		{At: at(2), Seen: "a", Node: "a", Kind: fleet.EventReloaded},
		{At: at(3), Seen: "a", Node: "a", Kind: fleet.EventReloaded},
		{At: at(4), Seen: "a", Node: "c", Kind: fleet.EventDied},
		{At: at(5), Kind: fleet.EventNote, Text: "one job"},
		{At: at(5), Kind: fleet.EventNote, Text: "another"},
		newProblemEvent(fleet.EventProblem, "a", 6), newProblemEvent(fleet.EventResolved, "a", 7),
		newProblemEvent(fleet.EventProblem, "a", 8),
	})

	want := r.listEvents(at(30))
	got := r.merge(r, at(30)).merge(r, at(30)).listEvents(at(30))
	if len(want) != 9 || want[0].Moved != 4 || !slices.Equal(got, want) {
		t.Errorf("got %+v\nwant %+v", got, want)
	}
}

func TestProblemIsResolvedOnlyIfItsEndWasObserved(t *testing.T) {
	start := newProblemEvent(fleet.EventProblem, "a", 0)
	f := func(later []fleet.Event, want ...string) {
		t.Helper()
		r := newRecord(at(10), []fleet.Event{start}).merge(newRecord(at(60), later), at(60))
		want = append([]string{"0s problem shop is down"}, want...)
		if got := describeEvents(r.listEvents(at(60))); !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	}

	f([]fleet.Event{start})
	f([]fleet.Event{newProblemEvent(fleet.EventProblem, "b", 5)})
	f([]fleet.Event{start, newProblemEvent(fleet.EventResolved, "a", 20)}, "20s resolved shop is down")
	f(nil, "10s unobserved it is not known whether this has ended: shop is down")
}

func TestRetractedDeathIsRemoved(t *testing.T) {
	died := newRecord(at(1), []fleet.Event{{At: at(1), Seen: "a", Node: "b", Kind: fleet.EventDied}})
	isolated := newRecord(at(9), []fleet.Event{{At: at(1), Seen: "a", Node: "a", Kind: fleet.EventIsolated}})
	if got := died.merge(isolated, at(9)).merge(died, at(9)).Events; !slices.Equal(got, isolated.Events) {
		t.Errorf("got %+v", got)
	}
}

func TestFlappingProblemDisplacesOnlyProblemsAndMovesTheStart(t *testing.T) {
	events := []fleet.Event{{At: at(0), Seen: "a", Node: "b", Kind: fleet.EventDied}}
	for i := range 1000 {
		start := newProblemEvent(fleet.EventProblem, "a", 10*i)
		start.Text = strings.Repeat("long ", 500)
		events = append(events, start, newProblemEvent(fleet.EventResolved, "a", 10*i+5))
	}
	r := Record{Observed: []period{{at(0), at(10000)}}}.merge(newRecord(at(10000), events), at(10000))

	if data, _ := json.Marshal(r); len(data) > maxListBytes+maxListBytes/10 {
		t.Errorf("the record has %d bytes", len(data))
	}
	list := r.listEvents(at(10000))
	if list[0].Kind != fleet.EventDied || list[1].Kind != fleet.EventUnobserved || list[2].At.Sub(list[1].At) != 5*time.Second {
		t.Errorf("the history begins with %+v", list[:3])
	}
}
