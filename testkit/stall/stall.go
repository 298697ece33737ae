// Package stall detects periods in which the machine does not run an idle process, because it is
// overloaded or suspended. The demo and the test runner use it to explain missed slots.
package stall

import (
	"context"
	"fmt"
	"time"
)

const (
	tick = 50 * time.Millisecond

	// minDuration is half of the second by which a scrape may be late in e2e. The kernel wakes an
	// idle process far sooner even when all cores are busy, so ordinary load is not a stall.
	minDuration = 500 * time.Millisecond
)

// A Stall is a period in which the machine did not run an idle process.
type Stall struct {
	Start    time.Time
	Duration time.Duration
}

func (s Stall) String() string {
	return fmt.Sprintf("%s at %s", s.Duration.Round(10*time.Millisecond), s.Start.Format("15:04:05.000"))
}

// Overlaps reports whether the stall lies at least partly between from and to.
func (s Stall) Overlaps(from, to time.Time) bool {
	return s.Start.Before(to) && s.Start.Add(s.Duration).After(from)
}

// Watch measures how late a timer fires, and reports each stall, until ctx is done.
func Watch(ctx context.Context, report func(Stall)) {
	for ctx.Err() == nil {
		// The monotonic clock stands still while a laptop is suspended.
		due := time.Now().Round(0).Add(tick)
		select {
		case <-time.After(tick):
		case <-ctx.Done():
		}

		if late := time.Since(due); late >= minDuration {
			report(Stall{Start: due, Duration: late})
		}
	}
}
