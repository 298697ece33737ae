package member

import (
	"errors"
	"testing"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

func TestOnlyRepeatedRejectionsAreReported(t *testing.T) {
	var tracker rejectionTracker
	start := time.Now()
	f := func(elapsed time.Duration, want int) {
		t.Helper()
		if got := tracker.list(start.Add(elapsed)); len(got) != want {
			t.Errorf("got %v, want %d", got, want)
		}
	}

	tracker.record("127.0.0.2:1", errors.New("another secret"), start)
	f(time.Minute, 0)

	tracker.record("127.0.0.2:2", errors.New("another secret"), start.Add(time.Minute))
	f(time.Minute, 1)
	f(time.Minute+condition.EventPeriod, 0)
}
