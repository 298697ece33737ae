package order

import (
	"fmt"
	"slices"
	"testing"
)

// newLateQueue returns the state of a queue among 100 nodes, whose head is from second 10.
func newLateQueue(p Policy) Local {
	l := Local{Policy: p, Head: at(10), Items: 1}
	for i := range 99 {
		l.Peers = append(l.Peers, fmt.Sprintf("n%02d", i))
	}
	return l
}

func TestAnUnorderedBacklogIsAnnouncedToFewPeers(t *testing.T) {
	tracker := NewTracker("a", epoch)
	l := newLateQueue(Policy{})
	if got := tracker.Update(l, at(20)).SendTo; len(got) != maxObservers {
		t.Errorf("%d peers get the backlog", len(got))
	}

	tracker.Receive("n50", Message{Query: true, Sent: at(21)}, at(21))
	tracker.Update(l, at(21))

	got := tracker.Update(Local{Peers: l.Peers}, at(22)).SendTo
	if len(got) != maxObservers+1 || !slices.Contains(got, "n50") {
		t.Errorf("the end goes to %v; want all that know of the backlog", got)
	}
}

func TestAnOverloadedClusterAnnouncesOnlyRealBacklogs(t *testing.T) {
	f := func(isOverloaded bool, contact Contact, second float64, want int) {
		t.Helper()
		l := newLateQueue(policy)
		l.IsOverloaded = isOverloaded
		l.Contact = contact
		if got := NewTracker("a", epoch).Update(l, at(second)).SendTo; len(got) != want {
			t.Errorf("%d peers get the head; want %d", len(got), want)
		}
	}

	f(false, Contact{}, 13, 99)
	f(true, Contact{}, 13, 0)
	f(true, Contact{}, 41, 99)
	f(true, Contact{Failed: at(11)}, 13, 99)
}
