package alloystate

import (
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/testkit/testenv"
)

func TestClockAdvancesPastObservedTimes(t *testing.T) {
	var c Clock
	f := func(received Time, now, tick Time) {
		t.Helper()
		c.Observe(received)
		if got := c.Now(); got != now {
			t.Errorf("observed %d: now %d, want %d", received, got, now)
		}
		if got := c.Tick(); got != tick {
			t.Errorf("observed %d: tick %d, want %d", received, got, tick)
		}
	}
	f(0, 1, 2)
	f(1, 2, 3)
	f(3, 4, 5)
	f(2, 5, 6)
	f(100, 101, 102)
}

func TestStatesFollowEachOther(t *testing.T) {
	f := func(to State, want string) {
		t.Helper()
		s, first := NewStates("self")
		if first != (Statement{"self", Viewer, 1}) {
			t.Errorf("begins with %v", first)
		}
		got := ""
		for next := Viewer; next <= Terminating; next++ {
			if s.Of("self") == to {
				for _, try := range []State{-1, Viewer, Participant, Terminating, Terminating + 1} {
					before := s.Snapshot()
					if st, err := s.Change(try); err == nil {
						got += st.State.String()
						break
					} else if diff := cmp.Diff(before, s.Snapshot()); diff != "" {
						t.Errorf("refused change leaves %s", diff)
					}
				}
				break
			}
			if _, err := s.Change(s.Of("self") + 1); err != nil {
				t.Fatal(err)
			}
		}
		if got != want {
			t.Errorf("after %s: %q, want %q", to, got, want)
		}
	}
	f(Viewer, "participant")
	f(Participant, "terminating")
	f(Terminating, "")
	s, _ := NewStates("self")
	_, err := s.Change(Terminating)
	if want := "change state: terminating cannot follow viewer"; err == nil || err.Error() != want {
		t.Errorf("%v, want %s", err, want)
	}
}

func TestReceivedStatementsAreRelayedOrRefuted(t *testing.T) {
	f := func(received Statement, want *Statement, now Time) {
		t.Helper()
		s, _ := NewStates("self") // at 1
		_, _ = s.Change(Participant)
		s.Join("peer")
		s.Receive(Statement{"peer", Participant, 5}) // now at 6
		got, ok := s.Receive(received)
		if ok != (want != nil) || (ok && got != *want) {
			t.Errorf("%v: broadcasts %v %v, want %v", received, got, ok, want)
		}
		if ok && s.latest[got.Node] != got {
			t.Errorf("%v: keeps %v", received, s.latest[got.Node])
		}
		if s.Now() != now || s.Of("self") != Participant {
			t.Errorf("%v: %s at %d, want %d", received, s.Of("self"), s.Now(), now)
		}
	}
	newStatement := func(node string, state State, at Time) *Statement { return &Statement{node, state, at} }
	f(Statement{"peer", Terminating, 4}, nil, 6)
	f(Statement{"peer", Terminating, 5}, nil, 6)
	f(Statement{"peer", Participant, 5}, nil, 6)
	f(Statement{"peer", Terminating, 6}, newStatement("peer", Terminating, 6), 7)
	f(Statement{"peer", Viewer, 9}, newStatement("peer", Viewer, 9), 10) // restarted
	f(Statement{"stranger", Viewer, 0}, newStatement("stranger", Viewer, 0), 6)
	f(Statement{"stranger", Participant, 2}, newStatement("stranger", Participant, 2), 6)
	f(Statement{"self", Viewer, 1}, nil, 6)
	f(Statement{"self", Participant, 2}, nil, 6)
	f(Statement{"self", Viewer, 2}, newStatement("self", Participant, 7), 7)
	f(Statement{"self", Viewer, 8}, newStatement("self", Participant, 10), 10)
	f(Statement{"self", Participant, 8}, newStatement("self", Participant, 10), 10)
}

func TestSnapshotCoversOnlyMembers(t *testing.T) {
	s, _ := NewStates("self")
	s.Join("b")
	s.Join("a")
	s.Receive(Statement{"b", Participant, 7})
	s.Receive(Statement{"stranger", Participant, 3})
	want := Snapshot{8, []Statement{{"a", Viewer, 0}, {"b", Participant, 7}, {"self", Viewer, 1}}}
	if diff := cmp.Diff(want, s.Snapshot()); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	if v, p := s.Count(Viewer), s.Count(Participant); v != 2 || p != 1 {
		t.Errorf("%d viewers, %d participants", v, p)
	}
	s.Leave("b")
	s.Leave("self")
	want = Snapshot{8, []Statement{{"a", Viewer, 0}, {"self", Viewer, 1}}}
	if diff := cmp.Diff(want, s.Snapshot()); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
	broadcasts := s.Merge(Snapshot{20, []Statement{{"b", Participant, 9}, {"a", Participant, 9}, {"self", Terminating, 9}}})
	if diff := cmp.Diff([]Statement{{"a", Participant, 9}, {"self", Viewer, 22}}, broadcasts); diff != "" {
		t.Errorf("(-want +got)\n%s", diff)
	}
}

func TestNonMemberStatementsAreBounded(t *testing.T) {
	s, _ := NewStates("self")
	for i := range 3 * maxNonMembers {
		s.Receive(Statement{fmt.Sprint("stranger ", i), Participant, 1})
	}
	if len(s.latest) > maxNonMembers+1 {
		t.Errorf("%d statements are kept", len(s.latest))
	}
	s.Join("friend")
	if _, ok := s.Receive(Statement{"friend", Participant, 1}); !ok {
		t.Error("a member's statement is ignored")
	}
}

// Nodes change their states and restart with clocks at 0, while messages are delayed, duplicated or
// lost. After exchanging snapshots, all nodes agree.
func TestTablesConverge(t *testing.T) {
	histories := 300
	if testenv.IsShort(t) {
		histories = 50
	}
	for seed := range uint64(histories) {
		checkConvergence(t, seed)
	}
}

func checkConvergence(t *testing.T, seed uint64) {
	rnd := rand.New(rand.NewPCG(seed, 0))
	n := 2 + rnd.IntN(7)
	tables := make([]*States, n)
	var inFlight []Statement // broadcasts that any node may receive at any time
	restartNode := func(i int) {
		var first Statement
		tables[i], first = NewStates(fmt.Sprint("node-", i))
		for j := range n {
			tables[i].Join(fmt.Sprint("node-", j))
		}
		inFlight = append(inFlight, first)
	}
	for i := range n {
		restartNode(i)
	}
	for range 50 + rnd.IntN(200) {
		i, j := rnd.IntN(n), rnd.IntN(n)
		switch s := tables[i]; rnd.IntN(10) {
		case 0:
			if st, err := s.Change(s.Of(s.self) + 1); err == nil {
				inFlight = append(inFlight, st)
			}
		case 1:
			if rnd.IntN(10) == 0 {
				restartNode(i)
			} else {
				inFlight = append(inFlight, s.Repeat())
			}
		case 2:
			if rnd.IntN(10) == 0 {
				inFlight = append(inFlight, s.Restart())
			}
		case 3:
			inFlight = append(inFlight, s.Merge(tables[j].Snapshot())...)
		default:
			before := s.Now()
			if st, ok := s.Receive(inFlight[rnd.IntN(len(inFlight))]); ok {
				inFlight = append(inFlight, st)
			}
			if s.Now() < before {
				t.Fatalf("seed %d: clock went back", seed)
			}
		}
	}
	for range 2 * n { // all pairs exchange snapshots until every refutation has spread
		for i := range n {
			for j := range n {
				tables[i].Merge(tables[j].Snapshot())
			}
		}
	}
	for i, s := range tables {
		for j, about := range tables {
			name := fmt.Sprint("node-", j)
			if got, want := s.Of(name), about.Of(name); got != want {
				t.Fatalf("seed %d: node-%d holds %s for %s, which is %s", seed, i, got, name, want)
			}
		}
	}
	for i := range n { // no further broadcasts follow
		if broadcasts := tables[i].Merge(tables[rnd.IntN(n)].Snapshot()); len(broadcasts) > 0 {
			t.Fatalf("seed %d: node-%d still broadcasts %v", seed, i, broadcasts)
		}
	}
}
