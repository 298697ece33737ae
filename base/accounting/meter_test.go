package accounting

import (
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

// measureDeviation feeds a ledger for three hours, and returns when its input first and last deviates.
func measureDeviation(t *testing.T, interval time.Duration, count func(elapsed time.Duration) int) (first, last time.Duration) {
	synctest.Test(t, func(*testing.T) {
		l := NewLedger()
		l.SetInterval(interval)

		simulate(l, 3*time.Hour, func(elapsed time.Duration) {
			l.AddForwarded(Samples, count(elapsed), nil)
			if l.ListFlows("a", l.started)[0].In.Since.IsZero() {
				return
			}

			last = elapsed
			if first == 0 {
				first = elapsed
			}
		})
	})
	return first, last
}

func TestChangedRateIsReportedForALimitedTime(t *testing.T) {
	f := func(interval, at time.Duration, after int, wantDelay, wantSpan time.Duration) {
		t.Helper()
		first, last := measureDeviation(t, interval, func(elapsed time.Duration) int {
			switch {
			case interval > 0 && elapsed%interval != 0:
				return 0
			case elapsed < at:
				return 1000
			}
			return after
		})

		if first <= at || first > at+wantDelay || (last-at-wantSpan).Abs() > time.Minute {
			t.Errorf("%d items from %s deviate from %s to %s", after, at, first, last)
		}
	}

	f(0, time.Hour, 0, 30*time.Second, time.Hour)
	f(0, time.Hour, 150, 2*time.Minute, 61*time.Minute)
	f(0, time.Hour, 6000, 30*time.Second, time.Hour)
	for _, after := range []int{0, 150, 6000} {
		f(0, 20*time.Second, after, 30*time.Second, 5*time.Minute)
		f(time.Minute, time.Hour, after, 2*time.Minute, time.Hour)
	}
}

func TestGradualGrowthIsReported(t *testing.T) {
	first, _ := measureDeviation(t, 0, func(elapsed time.Duration) int {
		return 100 + int(min(max(elapsed-time.Hour, 0), 15*time.Minute).Seconds())
	})
	if first < time.Hour || first > 70*time.Minute {
		t.Errorf("the rate deviates from %s", first)
	}
}

func TestOrdinaryRatesAreNotReported(t *testing.T) {
	f := func(name string, interval time.Duration, count func(time.Duration) int) {
		t.Helper()
		if first, last := measureDeviation(t, interval, count); first != 0 {
			t.Errorf("%s: the rate deviates from %s to %s", name, first, last)
		}
	}
	newBursts := func(every time.Duration, base int) func(time.Duration) int {
		return func(elapsed time.Duration) int {
			if elapsed%every == 0 {
				return 100000
			}
			return base
		}
	}

	random := rand.New(rand.NewPCG(1, 2))
	f("a backlog at the start", 0, newBursts(24*time.Hour, 10))
	f("a periodic job", 0, newBursts(10*time.Minute, 0))
	f("a rare job", 0, newBursts(50*time.Minute, 0))
	f("one large target", time.Minute, newBursts(time.Minute, 10))
	f("an aggregation", 15*time.Second, newBursts(time.Minute, 10))
	f("a log with a job", 0, newBursts(90*time.Second, 10))
	f("an hourly scrape", time.Hour, newBursts(time.Hour, 0))
	f("noise", 0, func(time.Duration) int { return 50 + random.IntN(200) })
}

func TestPausesOfAJobAreReportedOnlyOnce(t *testing.T) {
	for _, period := range []time.Duration{2 * time.Minute, 10 * time.Minute, 45 * time.Minute} {
		_, last := measureDeviation(t, 0, func(elapsed time.Duration) int {
			if elapsed%period < 20*time.Second {
				return 1000
			}
			return 0
		})
		if last > period {
			t.Errorf("a job that runs every %s deviates at %s", period, last)
		}
	}
}

func TestShortFaultsDoNotBecomeTheUsualRate(t *testing.T) {
	_, last := measureDeviation(t, RecordEvery, func(elapsed time.Duration) int {
		s := elapsed.Seconds()
		if (s >= 60 && s < 95) || (s >= 105 && s < 130) {
			return 50
		}
		return 1000
	})
	if last > 135*time.Second {
		t.Errorf("the rate deviates at %s", last)
	}
}

func TestSettledRatesExcludeTheMarkersOfANewRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLedger()
		l.SetInterval(time.Minute)
		simulate(l, 10*time.Minute, func(time.Duration) { l.AddForwarded(Samples, 50, nil) })

		changed := time.Now()
		l.NoteReload(changed)
		simulate(l, 3*time.Minute, func(elapsed time.Duration) {
			l.AddDropped(Samples, 50)
			if elapsed < time.Minute {
				l.AddForwarded(Samples, 50, nil)
				l.ExcludeMarkers(func() int { return 50 })
			}

			f := l.ListFlows("a", changed)[0]
			if f.IsSettling != (elapsed < 2*time.Minute) {
				t.Fatalf("after %s, IsSettling is %t", elapsed, f.IsSettling)
			}
			if !f.IsSettling && (f.In.Settled != 10 || f.Out.Settled != 0) {
				t.Fatalf("after %s, the flow is %+v", elapsed, f)
			}
		})
	})
}

func TestRateOmitsTheTimeBeforeTheFirstItems(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLedger()
		simulate(l, RecordEvery, func(time.Duration) { l.AddForwarded(Samples, 500, nil) })
		if got := l.ListFlows("a", l.started)[0].In.Rate; got != 100 {
			t.Errorf("the rate is %g, want 100", got)
		}
	})
}
