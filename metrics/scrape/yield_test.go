package scrape

import (
	"testing"
	"testing/synctest"
	"time"
)

func TestLateScrapesYieldUntilTheProcessIsIdle(t *testing.T) {
	const ms = time.Millisecond

	// Other goroutines use up the CPU quota during the first busySteps, which then take a whole period.
	f := func(work []time.Duration, busySteps int, want time.Duration) {
		t.Helper()
		synctest.Test(t, func(t *testing.T) {
			sleep := func(d time.Duration) {
				busySteps--
				if busySteps >= 0 {
					d = 100 * ms
				}
				time.Sleep(d)
			}

			var y yielder
			start := time.Now()
			for _, d := range work {
				y.yieldAfter(d, sleep)
			}
			if got := time.Since(start); got != want {
				t.Errorf("after %v: yielded for %s, want %s", work, got, want)
			}
		})
	}

	f([]time.Duration{4 * ms, 4 * ms}, 0, 0)
	f([]time.Duration{5 * ms, 5 * ms, 5 * ms}, 0, ms)
	f([]time.Duration{time.Second}, 0, 20*ms)
	f([]time.Duration{100 * ms}, 3, 310*ms)
	f([]time.Duration{100 * ms}, 1000, 800*ms)
}
