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
	f := func(reached time.Time, want int) {
		t.Helper()
		tracker := NewTracker("a", epoch)
		tracker.Receive("b", Message{Sent: at(8), Head: at(5), WaitsFor: "a", Quick: at(0), Reached: reached}, at(8))

		if got := tracker.planYield(Local{Head: at(1)}, at(8)); len(got) != want {
			t.Errorf("the helpers are %v", got)
		}
	}

	f(at(7), 1)
	f(time.Time{}, 0)
}
