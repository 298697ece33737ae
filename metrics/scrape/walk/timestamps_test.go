package walk

import (
	"testing"

	"github.com/divvy-collector/divvy/telemetry"
)

func TestTimestampsMustIncrease(t *testing.T) {
	c, m := newTimestampChecker(), &Memory{lastT: 50, timestamps: map[telemetry.Handle]int64{1: 10}}
	f := func(e entry, ts int64, want bool) {
		t.Helper()
		if got := c.tryAdvance(m, &e, ts); got != want {
			t.Errorf("series %d at %d: accepted is %t", e.handle, ts, got)
		}
	}
	f(entry{handle: 1}, 10, false)
	f(entry{handle: 1}, 20, true)
	f(entry{handle: 1}, 15, false)
	c.discardPass()
	f(entry{handle: 1}, 15, true)
	f(entry{handle: 2, flags: tracked}, 50, false)
	f(entry{handle: 3}, 50, true)
}
