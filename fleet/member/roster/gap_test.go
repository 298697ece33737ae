package roster

import (
	"strings"
	"testing"
	"time"
)

// leaving returns the entry of a serving node that stops at the given second.
func leaving(name string, until float64) Entry {
	e := serving(name)
	e.Seq, e.Until = 3, at(until)
	return e
}

// joining returns the entry of a node that starts to serve at the given second.
func joining(name string, from float64) Entry {
	e := serving(name)
	e.From = at(from)
	return e
}

// joinAmong returns a roster that became ready at second 0 among the given peers.
func joinAmong(peers ...Entry) *Roster {
	r := me()
	r.Learn(at(0), peers...)
	for _, e := range peers {
		r.pulse(at(0), e.Name)
	}
	r.Ready(at(0))
	r.Take()
	return r
}

func (r *Roster) wantFrom(t *testing.T, seconds float64) {
	t.Helper()
	if got := r.Self().From; !got.Equal(at(seconds)) {
		t.Errorf("From is %s, want %gs; members: %s", got.Sub(begin), seconds, r.members())
	}
}

func TestJoinStartsWhenTheLastServingNodeStops(t *testing.T) {
	f := func(from float64, peers ...Entry) {
		t.Helper()
		joinAmong(peers...).wantFrom(t, from)
	}
	f(3, leaving("a", 3))
	f(4, leaving("a", 3), leaving("b", 4))
	f(3, leaving("a", 3), joining("b", 4))
	f(1, leaving("a", 0.2)) // other joining nodes need time to learn it
	f(5, leaving("a", 8))
	f(5, leaving("a", 3), serving("b"))
	f(5, leaving("a", 3), joining("b", 2))
	f(5, joining("a", 2))
}

func TestPostponedJoinLeavesNoGap(t *testing.T) {
	f := func(from float64, postponed int, peer Entry) {
		t.Helper()
		r := joinAmong(peer)
		r.run(0.25, 4.75, func(now time.Time) { r.pulse(now, "a") }) // without an acknowledgement
		r.wantFrom(t, from)
		if got := r.Counts(at(5)).Postponed; got != postponed {
			t.Errorf("postponed %d times, want %d", got, postponed)
		}
	}
	f(10, 1, serving("a"))
	f(10, 1, leaving("a", 12))
	f(8, 1, leaving("a", 8))
	f(5, 0, leaving("a", 5))
	f(5, 0, joining("a", 5))
}

func TestPostponedJoinMovesForwardWhenTheLastNodeLeaves(t *testing.T) {
	r := joinAmong(serving("a"))
	pulse := func(now time.Time) { r.pulse(now, "a") }
	r.run(0.25, 3.25, pulse)
	r.wantFrom(t, 10)
	r.Take()
	r.Learn(at(3.4), leaving("a", 8.3))
	r.run(3.5, 3.5, pulse)
	if got := r.did(); !strings.Contains(got, "announce, tell a") {
		t.Errorf("the new From is not announced: %s", got)
	}
	r.run(3.75, 8.5, pulse)
	r.wantFrom(t, 8.3)
	r.wantStage(t, Serving)
	for now := at(0); now.Before(at(12)); now = now.Add(50 * time.Millisecond) {
		if _, ok := r.View().Owner(1, now); !ok {
			t.Fatalf("no owner at %s: %s", now.Sub(begin), r.members())
		}
	}
}
