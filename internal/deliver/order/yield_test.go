package order

import (
	"slices"
	"testing"
)

func TestAPeerThatHasYieldedIsOfferedABacklogLast(t *testing.T) {
	tracker := NewTracker("a", epoch)
	tracker.Receive("failing", Message{Sent: at(1)}, at(1))
	tracker.Receive("waiting", Message{Sent: at(1), Quick: at(0), Bytes: 100}, at(1))

	if got := tracker.RankSuccessors([]string{"failing", "waiting"}); !slices.Equal(got, []string{"waiting", "failing"}) {
		t.Errorf("the order is %v", got)
	}
}
