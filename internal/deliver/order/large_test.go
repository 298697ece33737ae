package order

import (
	"fmt"
	"slices"
	"testing"
	"time"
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

func TestASettledBacklogReachesDistantPeersInTurn(t *testing.T) {
	tracker := NewTracker("a", epoch)
	l := newLateQueue(policy)
	l.IsSettled = true
	distant := NewTracker("n98", epoch)
	distantState := Local{Policy: policy, Peers: append([]string{"a"}, l.Peers[:98]...)}

	var recipients []string
	for second := 20.0; second < 220; second++ {
		plan := tracker.Update(l, at(second))
		recipients = append(recipients, plan.SendTo...)
		if slices.Contains(plan.SendTo, "n98") {
			distant.Receive("a", plan.Message, at(second))
		}

		head := distant.Update(distantState, at(second)).Head
		if second > 62 && !head.Equal(l.Head) {
			t.Fatalf("at %v s the last peer knows the head %v", second, head)
		}
		if silent := distant.ListSilent(at(second)); len(silent) > 0 {
			t.Fatalf("at %v s the last peer misses %v", second, silent)
		}
	}
	if len(recipients) > 5*200 {
		t.Errorf("%d messages in 200 s; want at most 5 a second", len(recipients))
	}

	distantState.Peers = l.Peers[:98]
	distant.Update(distantState, at(230))
	if len(distant.ListSilent(at(230))) != 1 {
		t.Error("the backlog is not reported 10 s after a crash")
	}
}

func TestAllPeersGetAHeadThatTheyMayWaitFor(t *testing.T) {
	tracker := NewTracker("a", epoch)
	l := newLateQueue(policy)
	f := func(event string, second float64, want int) {
		t.Helper()
		if got := tracker.Update(l, at(second)).SendTo; len(got) != want {
			t.Errorf("%s: %d peers get the head; want %d", event, len(got), want)
		}
	}

	l.IsSettled = true
	f("an outage", 20, maxObservers)

	l.IsSettled = false
	f("a change", 21, 99-maxObservers)
	f("the next heartbeat", 25, 99)

	l.IsSettled = true
	l.Head = at(20)
	f("the last barrier is passed", 3000, 99)
	f("the next heartbeat", 3005, maxObservers)

	l.Head = l.Head.Add(policy.Window / 10)
	f("much progress", 3006, 99)

	l.Head = time.Time{}
	f("the end", 3007, maxObservers)
	f("a second later", 3008, 5)

	l.IsSettled = false
	f("another change", 3009, 99-maxObservers-5)
	f("afterwards", 3010, 0)
}
