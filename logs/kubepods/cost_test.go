package kubepods

import (
	"math"
	"testing"
	"time"
)

// The rate is the container's write rate, whether lines are read at once, late, or by a new owner.
func TestLineRateFollowsTimestamps(t *testing.T) {
	start := time.Date(2026, 1, 1, 12, 0, 30, 0, time.UTC)
	f := func(want float64, interval, ahead, span time.Duration) {
		t.Helper()
		var r lineRate
		now := start.Add(span)
		for at := start; at.Before(now); at = at.Add(interval) {
			r.add(at.Add(ahead), now)
		}
		if got := r.perSecond(now.Add(-time.Second), now); math.Abs(got-want) > want/20 {
			t.Errorf("after %s it is %.2f lines a second; want %.2f", span, got, want)
		}
	}
	f(10, 100*time.Millisecond, 0, time.Minute)
	f(10, 100*time.Millisecond, 0, time.Hour)
	f(10, 100*time.Millisecond, 0, 25*time.Second)
	f(0.1, 10*time.Second, 0, 9*time.Minute)
	f(20, 50*time.Millisecond, 24*time.Hour, 10*time.Second) // future timestamps count as now
}

func TestLineRateOfQuietLogDropsToZero(t *testing.T) {
	var r lineRate
	now := time.Unix(1_800_000_000, 0)
	for range 1000 {
		r.add(now, now)
	}
	if later := now.Add(11 * time.Minute); r.perSecond(now, later) != 0 {
		t.Errorf("it writes %f lines a second", r.perSecond(now, later))
	}
	if (&lineRate{}).perSecond(now, now) != 0 {
		t.Error("an empty log writes lines")
	}
}
