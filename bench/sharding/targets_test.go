package main

import (
	"testing"
	"time"
)

func TestOnlySlotsInTheWindowCountAsMissedOrDoubled(t *testing.T) {
	// The interval is 30 s, and the window lasts from second 100 to second 160.
	f := func(seconds []int64, wantMissed, wantDoubled int) {
		t.Helper()
		s := newScrapeRecorder()
		for _, second := range seconds {
			s.recordScrape("a", time.Unix(second, 0))
		}
		missed, doubled := s.countErrors(1, time.Unix(100, 0), 30*time.Second)
		if missed != wantMissed || doubled != wantDoubled {
			t.Errorf("scrapes at %v: got %d missed and %d doubled, want %d and %d", seconds, missed, doubled, wantMissed, wantDoubled)
		}
	}
	f([]int64{80, 110, 140, 170}, 0, 0)
	f([]int64{69, 101, 129, 162}, 0, 0) // jitter across the edges
	f([]int64{80, 140, 170}, 1, 0)
	f([]int64{80}, 2, 0)
	f(nil, 2, 0)
	f([]int64{80, 110, 110, 111, 140, 170}, 0, 2)
	f([]int64{80, 110, 111, 170}, 1, 1) // errors do not cancel out
	f([]int64{20, 20, 80, 110, 140}, 0, 0)
	f([]int64{80, 110, 140, 170, 170}, 0, 0)
}
