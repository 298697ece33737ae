package member

import (
	"testing"
	"time"
)

func TestSplitRightAfterTheJoinHeals(t *testing.T) {
	inBubble(t, func(b *bubble) {
		x, y := b.start("node-0", nil), b.start("node-1", nil)
		b.advanceTime(time.Second)
		if !x.Reaches("node-1") {
			t.Fatal("the nodes have not met")
		}
		b.net.Cut(func(string, string) bool { return true })
		b.advanceTime(time.Minute)
		b.awaitConverged(time.Second, "one serves", 1, x)
		b.net.Cut(nil)
		b.awaitConverged(2*healInterval, "two serve again", 2, x, y)
	})
}
