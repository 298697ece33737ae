package schedule

import (
	"math"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
)

func TestSlotsOfTheLongestIntervalLieInTheFuture(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for key := owner.Key(1); key != 0; key <<= 1 {
		entry := scheduledEntry{Key: key, Interval: math.MaxInt64}
		entry.planNextSlot(now)
		if entry.next <= now.UnixNano() {
			t.Errorf("the next slot of key %d is %s", key, time.Unix(0, entry.next))
		}
	}
}
