package order

import (
	"slices"
	"testing"
	"time"
)

func TestAPeerThatHasYieldedIsOfferedABacklogLast(t *testing.T) {
	tracker := NewTracker("a", epoch)
	tracker.Receive("failing", Message{Sent: at(1)}, at(1))
	tracker.Receive("waiting", Message{Sent: at(1), Quick: at(0), Bytes: 100}, at(1))

	if got := tracker.RankSuccessors([]string{"failing", "waiting"}); !slices.Equal(got, []string{"waiting", "failing"}) {
		t.Errorf("the order is %v", got)
	}
}

func TestABacklogStaysWhileTheWaitingPeerCannotReachTheReceiver(t *testing.T) {
	f := func(contact Contact, want int) {
		t.Helper()
		waiting := Local{Policy: ForSamples(time.Hour), Head: at(5), Contact: contact}
		tracker := NewTracker("a", epoch)
		tracker.Receive("b", NewTracker("b", epoch).composeMessage(waiting, "a", false, at(8)), at(8))

		if got := tracker.planYield(Local{Head: at(1)}, at(8)); len(got) != want {
			t.Errorf("the helpers are %v", got)
		}
	}

	f(Contact{}, 1)
	f(Contact{ProbeFailed: at(7), ProbeFailures: 1}, 0)
}
