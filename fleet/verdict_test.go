package fleet

import (
	"fmt"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

func TestDeadNodeIsAProblemUntilItReturns(t *testing.T) {
	at := time.Now()
	died := Event{At: at.Add(-time.Minute), Date: at.Add(-time.Minute), Seen: "a", Node: "b", Kind: EventDied}
	back := Event{At: at, Date: at, Seen: "a", Node: "b", Kind: EventReturned}
	f := func(want int, nodes ...Node) {
		t.Helper()
		if got := listProblems(&Status{At: at, Nodes: nodes}); len(got) != want {
			t.Errorf("%+v; want %d", got, want)
		}
	}
	f(1, Node{Name: "a", Events: []Event{died}})
	f(0, Node{Name: "a", Events: []Event{died, back}})
	f(0, Node{Name: "a", Events: []Event{died}}, Node{Name: "b"})
	f(1, Node{Name: "a", Events: []Event{died, back}}, Node{Name: "c", Events: []Event{died}}, Node{Name: "d", Events: []Event{
		{At: at.Add(time.Second), Date: at.Add(time.Second), Seen: "d", Node: "b", Kind: EventDied}}})
}

// A death is dated before the last proof of life, and so may precede the node's latest event.
func TestDeathJustAfterAnotherEventIsAProblem(t *testing.T) {
	f := func(want int, observations ...[]Peer) {
		t.Helper()
		fleet := Status{At: at(60)}
		for i, steps := range observations {
			name := fmt.Sprint("observer", i)
			fleet.Nodes = append(fleet.Nodes, Node{Name: name, Events: replayPeer(name, steps)})
		}
		if got := listProblems(&fleet); len(got) != want {
			t.Errorf("%+v; want %d", got, want)
		}
	}
	kill := func(p Peer, second int) Peer {
		p.Down, p.DownAt = true, at(second)
		return p
	}
	joins := Peer{From: at(2)}
	serves := Peer{From: at(-9)}
	aside := Peer{Aside: "it flaps", AsideAt: at(2)}
	f(1, []Peer{joins, joins, joins, kill(joins, 1)})
	f(1, []Peer{joins, joins, joins, kill(joins, 2)})
	f(1, []Peer{serves, aside, aside, kill(aside, 1)})
	f(1, []Peer{serves, kill(serves, 0), serves, serves, kill(serves, 1)})
	// The observers have different proofs of life, or learn of the death at different times.
	f(1, []Peer{joins, joins, joins, kill(joins, 1)}, []Peer{joins, joins, joins, kill(joins, 3)})
	f(1, []Peer{joins, kill(joins, 1)}, []Peer{joins, joins, joins, kill(joins, 1)})
	// Each observer sees one of two deaths.
	first := []Peer{serves, kill(serves, 0), serves}
	f(1, first, []Peer{serves, serves, serves, serves, kill(serves, 3)})
	f(0, first, []Peer{serves, serves, serves, serves, kill(serves, 3), serves})
}

func TestAbsenceOfAStarvedNodeIsAShortageUntilItLasts(t *testing.T) {
	at := time.Now()
	died := func(age time.Duration) []Event {
		return []Event{{At: at.Add(-age), Date: at.Add(-age), Seen: "a", Node: "b", Kind: EventDied}}
	}
	f := func(want condition.Code, a Node, silent ...Silent) {
		t.Helper()
		a.Name = "a"
		got := listProblems(&Status{At: at, Nodes: []Node{a}, Silent: silent})
		if len(got) != 1 || got[0].Code != want || got[0].Nodes != NewNodeSet("b") {
			t.Errorf("%+v; want only %s", got, want)
		}
	}

	b := []string{"b"}
	f(condition.CPUShortage, Node{Starved: b}, Silent{Name: "b"})
	f(condition.CPUShortage, Node{Starved: b}, Silent{Name: "b", Aside: "it was paused"})
	f(condition.CPUShortage, Node{Starved: b, Events: died(10 * time.Second)}, Silent{Name: "b", Aside: "it was paused"})
	f(condition.NodeGone, Node{Starved: b, Events: died(time.Minute)})
	f(condition.NodeGone, Node{Events: died(10 * time.Second)})
	f(condition.NodeSilent, Node{}, Silent{Name: "b"})
}
