package otlp

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/base/memory/memorytest"
)

// newDeltaCounter returns a counter with one delta at the given second.
func newDeltaCounter(by int64, second int) pmetric.Metrics {
	d := pmetric.NewMetrics()
	m := d.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	m.SetName("sold")
	m.SetEmptySum().SetIsMonotonic(true)
	m.Sum().SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
	p := m.Sum().DataPoints().AppendEmpty()
	p.SetIntValue(by)
	p.SetTimestamp(pcommon.NewTimestampFromTime(time.Unix(int64(second), 0)))
	p.Attributes().PutStr("a", "b")
	return d
}

// formatSamples returns the samples that Prometheus gets.
func formatSamples(t *testing.T, d pmetric.Metrics) (list []string) {
	t.Helper()
	for _, p := range exportSamples(t, d) {
		list = append(list, fmt.Sprintf("%s %d %v", p.Series, p.T, p.V))
	}
	return list
}

// A counter with one delta is still repeated after ten minutes, and expires after an hour.
func TestDeltasBecomeTotals(t *testing.T) {
	var s Sums
	f := func(d pmetric.Metrics, want ...string) {
		t.Helper()
		if got := formatSamples(t, d); !slices.Equal(got, want) {
			t.Errorf("got %q; want %q", got, want)
		}
	}
	at := func(second int) time.Time { return time.Unix(int64(second), 0) }
	add := func(by int64, second int) pmetric.Metrics {
		d := newDeltaCounter(by, second)
		s.Add(d, at(second))
		return d
	}
	f(add(3, 10), `{__name__="sold_total", a="b"} 10000 3`)
	f(add(4, 20), `{__name__="sold_total", a="b"} 20000 7`)
	f(add(1, 15), `{__name__="sold_total", a="b"} 20001 8`) // late, and counted
	f(s.Repeat(at(60)))
	f(s.Repeat(at(620)), `{__name__="sold_total", a="b"} 620000 8`)
	f(s.Repeat(at(630)))
	f(s.Repeat(at(4000)))
	f(add(2, 4001), `{__name__="sold_total", a="b"} 4001000 2`)
}

func TestHistogramDeltasAreAdded(t *testing.T) {
	var s Sums
	add := func(second int, bounds []float64, counts ...uint64) string {
		d := pmetric.NewMetrics()
		m := d.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
		m.SetName("size")
		m.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityDelta)
		p := m.Histogram().DataPoints().AppendEmpty()
		p.ExplicitBounds().FromRaw(bounds)
		p.BucketCounts().FromRaw(counts)
		for _, n := range counts {
			p.SetCount(p.Count() + n)
		}
		p.SetSum(1.5)
		s.Add(d, time.Unix(int64(second), 0))
		return fmt.Sprint(p.BucketCounts().AsRaw(), p.Count(), p.Sum(), m.Histogram().AggregationTemporality())
	}
	f := func(got, want string) {
		t.Helper()
		if got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	f(add(1, []float64{1, 2}, 1, 2, 3), "[1 2 3] 6 1.5 Cumulative")
	f(add(2, []float64{1, 2}, 0, 0, 1), "[1 2 4] 7 3 Cumulative")
	f(add(3, []float64{1}, 5, 0), "[6 2 4] 12 4.5 Cumulative")
	f(add(4, []float64{1.5, 3}, 1, 1, 1), "[6 1 2 1 5] 15 6 Cumulative")
}

// Exponential histograms of several scales are added in the coarsest, and stay narrow.
func TestExponentialHistogramsAreAddedInTheCoarserScale(t *testing.T) {
	point := func(scale, offset int32, counts ...uint64) pmetric.ExponentialHistogramDataPoint {
		p := pmetric.NewExponentialHistogramDataPoint()
		p.SetScale(scale)
		p.Positive().SetOffset(offset)
		p.Positive().BucketCounts().FromRaw(counts)
		return p
	}
	f := func(a, b pmetric.ExponentialHistogramDataPoint, want string) {
		t.Helper()
		addExponential(a, b)
		if got := fmt.Sprint(a.Scale(), a.Positive().Offset(), a.Positive().BucketCounts().AsRaw()); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	f(point(1, 0, 1, 1), point(1, 1, 1), "1 0 [1 2]")
	f(point(1, 0, 1, 1, 1), point(0, -1, 1), "0 -1 [1 2 1]")
	f(point(0, -3, 1), point(0, 0), "0 -3 [1]")
	f(point(0, 0, 1), point(0, 319, 1), "-1 0 "+fmt.Sprint(append(append([]uint64{1}, make([]uint64, 158)...), 1)))
	for _, p := range []pmetric.ExponentialHistogramDataPoint{point(0, 1<<31-1, 1), point(0, -1<<31, 1), point(-5, 0, 1), point(21, 0, 1)} {
		if validateDelta(pmetric.NewMetric(), p) == nil {
			t.Errorf("scale %d with offset %d is accepted", p.Scale(), p.Positive().Offset())
		}
	}
}

func TestKnownTotalsContinueWhileNewOnesAreRejected(t *testing.T) {
	account, heap := memorytest.NewAccount(100 << 20)
	s := Sums{Memory: account}
	second := 0
	add := func(series int) pmetric.Metrics {
		second++
		d := newDeltaCounter(2, second)
		d.ResourceMetrics().At(0).Resource().Attributes().PutInt(instanceID, int64(series))
		s.Add(d, time.Unix(1, 0))
		return d
	}
	for series := range maxRepeated + 1 {
		add(series)
	}
	heap.SetLive(100 << 20)
	_ = account.Check(1 << 20) // it measures the heap
	if known, other := add(0), add(-1); !strings.HasSuffix(formatSamples(t, known)[0], " 4") || other.MetricCount() != 0 {
		t.Errorf("got %q and %q; want the total 4 and no samples", formatSamples(t, known), formatSamples(t, other))
	}
	for _, want := range []int{maxRepeated, 1, 0} {
		if got := s.Repeat(time.Unix(100, 0)).DataPointCount(); got != want {
			t.Errorf("%d totals are repeated; want %d", got, want)
		}
	}
}
