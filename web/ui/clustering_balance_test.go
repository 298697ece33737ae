package ui

import (
	"strings"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/balance"
	"github.com/divvy-collector/divvy/fleet"
)

func TestBalanceViewDescribesLoad(t *testing.T) {
	f := func(want string, s balance.State) {
		t.Helper()
		now := time.Unix(1000, 0)
		s.At = now
		stale := &balance.State{At: now.Add(-time.Minute), Busiest: "old", Worst: 9}
		v := newBalanceView([]fleet.Node{{Balance: stale}, {Balance: &s}, {}}, false)
		if text := v.Description + strings.Join(v.Problems, ""); !strings.Contains(text, want) {
			t.Errorf("got %q, want it to contain %q", text, want)
		}
	}
	f("The load is even: the busiest node, b, carries 1.03 times", balance.State{Busiest: "b", Worst: 1.03})
	f("Moving 12 targets to other nodes would bring that to 1.02; --cluster.balance=on does it", balance.State{Busiest: "b", Worst: 1.4, After: 1.02, Targets: 12})
	f("would bring that to 1.02, but not now: a is old", balance.State{Busiest: "b", Worst: 1.4, After: 1.02, Targets: 12, Paused: "a is old"})
	f("Moving 1 target to other nodes brings that to 1.02.", balance.State{Busiest: "b", Worst: 1.4, After: 1.02, Targets: 1, Acts: true})
	f("b carries 1.20 times its fair share of the load. No move", balance.State{Busiest: "b", Worst: 1.2})
	f("not known how even the load is: c does not answer.", balance.State{Paused: "c does not answer"})
	f("http://x/ on b has 1.2M series, 2.1 times the fair share", balance.State{Busiest: "b", Worst: 1, OversizedTargets: []balance.Heavy{{URL: "http://x/", Node: "b", Series: 1_200_000, Share: 2.1}}})
	if v := newBalanceView([]fleet.Node{{}}, false); v.Description != "" {
		t.Errorf("got %q without a balance state, want no text", v.Description)
	}
}

// Problems that no placement can solve are shown with a remedy.
func TestBalanceViewSuggestsRemedies(t *testing.T) {
	f := func(want string, s balance.State) {
		t.Helper()
		s.Busiest, s.Worst = "b", 1
		if v := newBalanceView([]fleet.Node{{Balance: &s}}, false); len(v.Problems) != 1 || v.Problems[0] != want {
			t.Errorf("got %q; want %q", v.Problems, want)
		}
	}
	heavy := func(g balance.Heavy) balance.State { return balance.State{OversizedTargets: []balance.Heavy{g}} }
	f("The log of shop/web-1:app on b costs 1.3 times the fair share of a node, so no placement helps. "+
		"Write fewer lines, read the log from its file with loki.source.file, or run fewer and larger nodes.",
		heavy(balance.Heavy{URL: "the log of shop/web-1:app", Unit: "lines", Node: "b", Share: 1.3}))
	f("The profiles of http://x/ on b cost 2.0 times the fair share of a node, so no placement helps. "+
		"Collect fewer profile types, or collect them less often, or run fewer and larger nodes.",
		heavy(balance.Heavy{URL: "http://x/", Unit: "profiles", Node: "b", Share: 2}))
	f("There is no room for 1.2M series: run 2 more nodes of this size, or give the nodes more memory.",
		balance.State{Full: []string{"a", "b"}, Room: balance.Room{Needed: 4, Missing: 2, Series: 1_200_000}})
	f("a and b are short of memory, and get no more targets.", balance.State{Full: []string{"a", "b"}})
	f("a is short of memory, and gets no more targets.", balance.State{Full: []string{"a"}})
}

func TestLoadsFromBeforeAMoveAreNotShown(t *testing.T) {
	s := &balance.State{At: noon, Busiest: "a", Worst: 2, Loads: []balance.Share{{Node: "a", Load: 2}, {Node: "b"}}}
	for _, n := range []fleet.Node{{Name: "b"}, {Name: "c", From: noon.Add(time.Second)}} {
		n.Balance, n.Load.Series = s, 100
		if v := newBalanceView([]fleet.Node{n}, false); v.Loads != nil || !strings.Contains(v.Description, "have moved") {
			t.Errorf("with series on %s: %+v", n.Name, v)
		}
	}
}
