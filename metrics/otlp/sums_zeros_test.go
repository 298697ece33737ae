package otlp

import (
	"slices"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pmetric"
)

func TestZeroNeverPrecedesEarlierTotal(t *testing.T) {
	s := Sums{Started: time.Unix(100, 0)}
	f := func(d pmetric.Metrics, second int64, want ...string) {
		t.Helper()
		s.Add(d, time.Unix(second, 0))
		var got []string
		_ = s.StoreZeros(func(d pmetric.Metrics) error { got = append(got, formatSamples(t, d)...); return nil })
		if !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
		s.Repeat(time.Unix(second+3000, 0))
		s.Repeat(time.Unix(second+3600, 0)) // removes the total
	}
	f(newDeltaCounter(5, 99), 101, `{__name__="sold_total", a="b"} 100001 0`) // before the start
	f(newDeltaCounter(5, 4000), 4000, `{__name__="sold_total", a="b"} 3999999 0`)
	f(newDeltaCounter(5, 6999), 8000, `{__name__="sold_total", a="b"} 7000001 0`) // before the last sample of the removed total
	gauge := newDeltaCounter(5, 12000)
	gauge.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics().At(0).Sum().SetIsMonotonic(false)
	f(gauge, 12000)
}

func TestFutureDeltaCountsAtPresentTime(t *testing.T) {
	var s Sums
	f := func(stamped int, now int64, want string) {
		t.Helper()
		d := newDeltaCounter(1, stamped)
		s.Add(d, time.Unix(now, 0))
		if got := formatSamples(t, d); len(got) != 1 || got[0] != `{__name__="sold_total", a="b"} `+want {
			t.Errorf("got %q; want %s", got, want)
		}
	}
	f(3610, 10, "10000 1")
	f(3610, 11, "11000 1") // a retry
	f(12, 13, "12000 2")
	f(0, 14, "14000 3")
	f(0, 15, "15000 4")
}
