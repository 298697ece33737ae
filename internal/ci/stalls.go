package ci

import (
	"context"
	"fmt"
	"time"
)

const (
	stallTick = 50 * time.Millisecond

	// minStall is half of the second by which a scrape may be late in e2e. The
	// kernel wakes an idle process far sooner even when all cores are busy, so
	// load that the tests cause themselves does not count as a stall.
	minStall = 500 * time.Millisecond
)

// A Stall is a period in which the machine did not run an idle process.
type Stall struct {
	Start    time.Time
	Duration time.Duration
}

func (s Stall) String() string {
	return fmt.Sprintf("%s at %s", s.Duration.Round(10*time.Millisecond), s.Start.Format("15:04:05.000"))
}

// overlaps reports whether the stall lies at least partly in the run of a test.
func (s Stall) overlaps(r *Result) bool {
	return s.Start.Before(r.end) && s.Start.Add(s.Duration).After(r.start)
}

// WatchStalls measures how late a timer fires until ctx is done, and returns
// the stalls.
func WatchStalls(ctx context.Context) []Stall {
	var stalls []Stall
	for ctx.Err() == nil {
		due := time.Now().Add(stallTick)
		select {
		case <-time.After(stallTick):
		case <-ctx.Done():
		}
		if late := time.Since(due); late >= minStall {
			stalls = append(stalls, Stall{due, late})
		}
	}
	return stalls
}
