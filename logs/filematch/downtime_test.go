package filematch

import (
	"log/slog"
	"testing"
	"time"
)

func TestDowntimeDoesNotAgeFilesUntilTheyCouldBeRead(t *testing.T) {
	c := Config{OlderThan: time.Hour, Dir: t.TempDir()}
	start := time.Unix(1_700_000_000, 0)
	var clock ageClock
	f := func(now, want time.Duration) {
		t.Helper()
		if got := clock.advance(c, start.Add(now), slog.New(slog.DiscardHandler)).Sub(start); got != want {
			t.Errorf("at %v: got %v; want %v", now, got, want)
		}
	}

	const day = 24 * time.Hour
	f(0, 0)
	f(time.Minute, time.Minute)
	f(time.Hour, time.Hour)

	clock = ageClock{}
	f(day, time.Hour)
	f(day+time.Minute, time.Hour)

	clock = ageClock{} // the short run does not count
	f(2*day, time.Hour)
	f(2*day+catchUpTime, 2*day+catchUpTime)

	clock = ageClock{}
	f(3*day, 2*day+catchUpTime)
}
