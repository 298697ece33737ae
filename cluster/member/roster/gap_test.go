package roster

import (
	"strings"
	"testing"
	"time"
)

// newLeavingEntry returns the entry of a serving node that stops at the given second.
func newLeavingEntry(name string, until float64) Entry {
	e := newServingEntry(name)
	e.Seq, e.Until = 3, at(until)
	return e
}

// newJoiningEntry returns the entry of a node that starts to serve at the given second.
func newJoiningEntry(name string, from float64) Entry {
	e := newServingEntry(name)
	e.From = at(from)
	return e
}

// joinAmong returns a roster that became ready at second 0 among the given peers.
func joinAmong(peers ...Entry) *Roster {
	r := newTestRoster()
	r.Learn(at(0), peers...)
	for _, e := range peers {
		r.receivePulses(at(0), e.Name)
	}
	r.Ready(at(0))
	r.Take()
	return r
}

func (r *Roster) wantFrom(t *testing.T, seconds float64) {
	t.Helper()
	if got := r.Self().From; !got.Equal(at(seconds)) {
		t.Errorf("From is %s, want %gs; members: %s", got.Sub(epoch), seconds, r.formatMembers())
	}
}

func TestJoinStartsWhenTheLastServingNodeStops(t *testing.T) {
	f := func(from float64, peers ...Entry) {
		t.Helper()
		joinAmong(peers...).wantFrom(t, from)
	}
	f(3, newLeavingEntry("a", 3))
	f(4, newLeavingEntry("a", 3), newLeavingEntry("b", 4))
	f(3, newLeavingEntry("a", 3), newJoiningEntry("b", 4))
	f(1, newLeavingEntry("a", 0.2)) // other joining nodes need time to learn it
	f(5, newLeavingEntry("a", 8))
	f(5, newLeavingEntry("a", 3), newServingEntry("b"))
	f(5, newLeavingEntry("a", 3), newJoiningEntry("b", 2))
	f(1, newJoiningEntry("a", 2)) // no node serves
}

func TestPostponedJoinLeavesNoGap(t *testing.T) {
	f := func(from float64, postponed int, peer Entry) {
		t.Helper()
		r := joinAmong(peer)
		r.run(0.25, 4.75, func(now time.Time) { r.receivePulses(now, "a") }) // without an acknowledgement
		r.wantFrom(t, from)
		if got := r.Counts(at(5)).Postponed; got != postponed {
			t.Errorf("postponed %d times, want %d", got, postponed)
		}
	}
	f(10, 1, newServingEntry("a"))
	f(10, 1, newLeavingEntry("a", 12))
	f(8, 1, newLeavingEntry("a", 8))
	f(5, 0, newLeavingEntry("a", 5))
	f(1, 0, newJoiningEntry("a", 5))
}

func TestPostponedJoinMovesForwardWhenTheLastNodeLeaves(t *testing.T) {
	r := joinAmong(newServingEntry("a"))
	pulse := func(now time.Time) { r.receivePulses(now, "a") }
	r.run(0.25, 3.25, pulse)
	r.wantFrom(t, 10)
	r.Take()
	r.Learn(at(3.4), newLeavingEntry("a", 8.3))
	r.run(3.5, 3.5, pulse)
	if got := r.drainActions(); !strings.Contains(got, "announce, tell a") {
		t.Errorf("the new From is not announced: %s", got)
	}
	r.run(3.75, 8.5, pulse)
	r.wantFrom(t, 8.3)
	r.wantStage(t, Serving)
	for now := at(0); now.Before(at(12)); now = now.Add(50 * time.Millisecond) {
		if _, ok := r.View().Owner(1, now); !ok {
			t.Fatalf("no owner at %s: %s", now.Sub(epoch), r.formatMembers())
		}
	}
}
