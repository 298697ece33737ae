package deliver

import (
	"testing"
	"time"
)

// Extra requests are available once, and a refill never exceeds the capacity.
func TestBudgetIsSpentAndRefilled(t *testing.T) {
	now := time.Now()
	b := budget{capacity: 3}
	f := func(name string, want int) {
		t.Helper()
		n := 0
		for b.trySpend(now) {
			n++
		}
		if n != want {
			t.Errorf("%s: %d requests; want %d", name, n, want)
		}
	}
	b.creditAccepted()
	f("at first", 3)
	f("at once again", 0)
	b.refundRequest()
	f("after a refund", 1)
	now = now.Add(24 * time.Hour)
	f("a day later", 3)
}
