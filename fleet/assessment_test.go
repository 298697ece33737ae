package fleet

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/telemetry/status"
)

// newWellFleet returns two nodes that share the targets of the component s, and deliver through w.
func newWellFleet() Status {
	now := time.Now()
	newNode := func(name string) Node {
		return Node{
			Name:    name,
			Config:  Configuration{Hash: "old"},
			Targets: []Digest{{Component: "s", Count: 4, Hash: "all", Clustered: true, Changed: now}},
			Jobs:    []Job{{Name: "shop", Up: 1, Unknown: 1}},
			Queues:  []status.Endpoint{{Component: "w", URL: "U", Sent: 1}},
		}
	}
	return Status{At: now, Nodes: []Node{newNode("a"), newNode("b")}, Coverage: []Coverage{{Component: "s", Clustered: true, Targets: 4}}}
}

func TestFleetIsWellOnlyIfEverythingWasExamined(t *testing.T) {
	f := func(want State, reason string, change func(s *Status, a, b *Node)) {
		t.Helper()
		s := newWellFleet()
		change(&s, &s.Nodes[0], &s.Nodes[1])
		s.Judge()
		if got := strings.Join(s.Unexamined, "; "); s.State != want || got != reason {
			t.Errorf("got %s, %q; want %s, %q", stateNames[s.State], got, stateNames[want], reason)
		}
	}

	const differs = "the nodes have different targets in s, so some may not be scraped"
	f(StateWell, "", func(*Status, *Node, *Node) {})
	f(StateUnknown, "no node has reported", func(s *Status, _, _ *Node) { *s = Status{} })
	f(StateFaulty, "", func(s *Status, _, _ *Node) { s.Silent = []Silent{{Name: "c"}} })
	f(StateUnknown, "there is no answer from c", func(s *Status, _, _ *Node) { s.Silent = []Silent{{Name: "c", State: "viewer"}} })
	f(StateUnknown, "other software, which reports nothing, runs on c", func(s *Status, _, _ *Node) {
		s.Silent = []Silent{{Name: "c", IsForeign: true}}
	})
	f(StateUnknown, "no configuration is loaded yet on b", func(_ *Status, _, b *Node) { b.Config.Hash = "" })
	f(StateUnknown, "the nodes have not compared the targets of s yet", func(s *Status, _, _ *Node) { s.Coverage = nil })

	f(StateWell, "", func(_ *Status, _, b *Node) { b.Targets[0].Hash = "lags" })
	f(StateUnknown, differs, func(s *Status, _, b *Node) { b.Targets[0].Hash = "lags"; s.At = s.At.Add(discoveryLag) })
	f(StateUnknown, differs, func(_ *Status, _, b *Node) { b.Targets[0].Hash = "fewer"; b.Config.Hash = "new" })
	f(StateUnknown, differs, func(_ *Status, _, b *Node) { b.Targets = nil; b.Config.Hash = "new" })
	f(StateWell, "", func(_ *Status, _, b *Node) { b.Config.Hash = "new" })

	f(StateUnknown, "the current owners have not scraped job bank yet", func(_ *Status, _, b *Node) { b.Jobs = []Job{{Name: "bank", Unknown: 1}} })
	f(StateWell, "", func(_ *Status, a, _ *Node) { a.Queues[0].Sent = 0 })
	f(StateUnknown, "w has delivered nothing to U yet", func(_ *Status, a, b *Node) { a.Queues[0].Sent, b.Queues[0].Sent = 0, 0 })
}

func TestMissingOrNewStateIsUnknown(t *testing.T) {
	for text, want := range map[string]State{`{}`: StateUnknown, `{"state":"splendid"}`: StateUnknown, `{"state":"well"}`: StateWell} {
		var s Status
		if err := json.Unmarshal([]byte(text), &s); err != nil || s.State != want {
			t.Errorf("%s: got %d, %v", text, s.State, err)
		}
	}
}

func TestUnownedTargetsAreANoteDuringARollout(t *testing.T) {
	s := newWellFleet()
	s.Nodes[1].Config.Hash = "new"
	c := &s.Coverage[0]
	c.Unowned = 1
	c.Since = s.At
	c.Faults = []Fault{{Job: "payments"}, {Job: "shop", Owners: []string{"a"}}}

	s.Judge()
	const want = "s: 1 of 4 targets is scraped by nobody (job payments), while a change has reached only some nodes"
	if got := strings.Join(s.Notes, "; "); got != want || s.State != StateUnknown {
		t.Errorf("the state is %s, and the notes are %q", stateNames[s.State], got)
	}
}
