package otlp

import (
	"errors"
	"log/slog"
	"maps"
	"math"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/base/memory/memorytest"
	"github.com/divvy-collector/divvy/metrics/receive"
	"github.com/divvy-collector/divvy/telemetry/sinktest"
)

// convertToSamples returns the samples of d.
func convertToSamples(t *testing.T, d pmetric.Metrics, s Settings) ([]sinktest.Point, error) {
	t.Helper()
	request, convertErr := Convert(t.Context(), d, s)
	got := sinktest.NewRecorder()
	r, err := receive.New(receive.Config{Name: "test", Log: slog.New(slog.DiscardHandler), Registry: prometheus.NewRegistry()}, got)
	if err == nil {
		err = r.Take(t.Context(), request)
	}
	if err != nil {
		t.Fatal(err)
	}
	return got.Points(), convertErr
}

func cloneMetrics(d pmetric.Metrics) pmetric.Metrics {
	c := pmetric.NewMetrics()
	d.CopyTo(c)
	return c
}

// generateDeltas returns a request whose sources often share an output series.
func generateDeltas(r *rand.Rand, end time.Time, temporality pmetric.AggregationTemporality) pmetric.Metrics {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	put := func(m pcommon.Map, names ...string) {
		for range r.IntN(3) {
			m.PutStr(pick(names...), pick("", "x", "x", "y"))
		}
	}
	d := pmetric.NewMetrics()
	for i := range 1 + r.IntN(3) {
		resource := d.ResourceMetrics().AppendEmpty()
		put(resource.Resource().Attributes(), serviceName, instanceID, "service.namespace", "process.pid", "a.b")
		scope := resource.ScopeMetrics().AppendEmpty()
		scope.Scope().SetName(pick("", "lib"))
		scope.Scope().SetVersion(pick("", "2"))
		put(scope.Scope().Attributes(), "k")
		m := scope.Metrics().AppendEmpty()
		m.SetUnit(pick("", "{order}", "s"))
		var p dataPoint
		switch n := r.Uint64N(3); r.IntN(3) {
		case 0:
			m.SetName(pick("shop.orders", "shop_orders"))
			m.SetEmptySum().SetIsMonotonic(true)
			m.Sum().SetAggregationTemporality(temporality)
			m.Sum().DataPoints().AppendEmpty().SetIntValue(int64(n))
			p = m.Sum().DataPoints().At(0)
		case 1:
			m.SetName("size")
			m.SetEmptyHistogram().SetAggregationTemporality(temporality)
			h := m.Histogram().DataPoints().AppendEmpty()
			h.ExplicitBounds().Append(1)
			h.BucketCounts().Append(n, 1)
			h.SetCount(n + 1)
			h.SetSum(float64(n + 2))
			p = h
		default:
			m.SetName("latency")
			m.SetEmptyExponentialHistogram().SetAggregationTemporality(temporality)
			h := m.ExponentialHistogram().DataPoints().AppendEmpty()
			h.SetScale(r.Int32N(4))
			h.Positive().SetOffset(r.Int32N(400) - 200)
			h.Positive().BucketCounts().Append(n, 1)
			h.SetCount(n + 1)
			p = h
		}
		put(p.Attributes(), "a.b", "a_b", "job")
		p.SetStartTimestamp(pcommon.Timestamp(i)) // equal resources would be a retry
		p.SetTimestamp(pcommon.NewTimestampFromTime(end))
	}
	return d
}

// countOf returns the value of a float sample, or the sum of the buckets of a native histogram.
func countOf(p sinktest.Point) (n float64) {
	if p.H == nil {
		return p.V
	}
	for _, count := range p.H.ToFloat(nil).PositiveBuckets {
		n += count
	}
	return n
}

// The increase at the receiver equals the sum of the distinct deltas, with late, future, repeated
// and failed requests, and with restarts. The translator itself determines the expected series of each delta.
func TestIncreaseEqualsSumOfDistinctDeltas(t *testing.T) {
	for range 40 {
		seed := rand.Uint64()
		r := rand.New(rand.NewPCG(seed, 0))
		settings := Settings{Suffixes: r.IntN(2) == 0, ResourceLabels: r.IntN(3) == 0, ScopeLabels: r.IntN(3) == 0, NativeHistograms: r.IntN(3) == 0}
		var s *Sums
		var now time.Time
		want := map[string]float64{}
		got := map[string]float64{}
		last := map[string]sinktest.Point{}
		convert := func(d pmetric.Metrics) []sinktest.Point {
			points, err := convertToSamples(t, d, settings)
			if err != nil {
				t.Fatalf("seed %d: %v", seed, err)
			}
			return points
		}
		receive := func(d pmetric.Metrics) error {
			for _, p := range convert(d) {
				before := last[p.Series]
				if p.T <= before.T || p.T > now.Add(time.Second).UnixMilli() {
					t.Fatalf("seed %d: at %d, %+v follows %+v", seed, now.UnixMilli(), p, before)
				}
				got[p.Series] += countOf(p)
				if countOf(p) >= countOf(before) { // otherwise a reset
					got[p.Series] -= countOf(before)
				}
				last[p.Series] = p
			}
			return nil
		}
		store := func(d pmetric.Metrics) {
			_ = s.StoreZeros(receive)
			_ = receive(d)
		}
		var sent []pmetric.Metrics
		for i := range 60 {
			if i%20 == 0 {
				now = time.Unix(int64(1000+10*i), 0)
				s, sent = &Sums{Started: now}, nil
				s.SetSettings(settings)
			}
			now = now.Add(5 * time.Second)
			end, requestSeed := now.Add(time.Duration(i)-time.Duration(r.IntN(20))*time.Second), r.Uint64()
			if r.IntN(8) == 0 {
				end = end.Add(time.Hour)
			}
			for _, p := range convert(generateDeltas(rand.New(rand.NewPCG(requestSeed, 0)), end, pmetric.AggregationTemporalityCumulative)) {
				want[p.Series] += countOf(p)
			}
			sent = append(sent, generateDeltas(rand.New(rand.NewPCG(requestSeed, 0)), end, pmetric.AggregationTemporalityDelta))
			if r.IntN(4) == 0 {
				s.Add(cloneMetrics(sent[i%20]), now) // the samples of this attempt are not stored
				_ = s.StoreZeros(func(pmetric.Metrics) error { return errors.New("disk full") })
			}
			for _, d := range []pmetric.Metrics{sent[i%20], sent[r.IntN(len(sent))]}[:1+r.IntN(2)] {
				d = cloneMetrics(d)
				if r.IntN(4) == 0 { // a queue joins a retry with its original
					cloneMetrics(d).ResourceMetrics().MoveAndAppendTo(d.ResourceMetrics())
				}
				s.Add(d, now)
				store(d)
			}
			store(s.Repeat(now))
		}
		if !maps.Equal(got, want) {
			t.Fatalf("seed %d:\ngot  %v\nwant %v", seed, got, want)
		}
	}
}

func firstSumPoints(d pmetric.Metrics) pmetric.NumberDataPointSlice {
	return d.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics().At(0).Sum().DataPoints()
}

func TestWorkersShareOneTotal(t *testing.T) {
	var s Sums
	for second := range 10 {
		d := newDeltaCounter([]int64{100, 1}[second%2], 1+second)
		d.ResourceMetrics().At(0).Resource().Attributes().PutInt("process.pid", int64(second%2))
		s.Add(d, time.Unix(10, 0))
	}
	d := s.Repeat(time.Unix(100, 0))
	pid, _ := d.ResourceMetrics().At(0).Resource().Attributes().Get("process.pid")
	if got := floatValue(firstSumPoints(d).At(0)); d.DataPointCount() != 1 || got != 505 || pid.Int() != 1 {
		t.Errorf("got %d totals, the first with %v from process %d; want one with 505 from process 1", d.DataPointCount(), got, pid.Int())
	}
}

func TestEqualDeltasInOneRequestAllCount(t *testing.T) {
	var s Sums
	for range 2 {
		d := newDeltaCounter(1, 1)
		points := firstSumPoints(d)
		points.At(0).CopyTo(points.AppendEmpty())
		points.At(0).CopyTo(points.AppendEmpty())
		s.Add(d, time.Unix(1, 0))
		if points.Len() != 1 || floatValue(points.At(0)) != 3 {
			t.Errorf("got %q; want one sample with the value 3", formatSamples(t, d))
		}
	}
}

func TestEqualCountsOfTwoRequestsBothCount(t *testing.T) {
	var s Sums
	for want := 1.0; want <= 2; want++ {
		d := newDeltaCounter(1, 1)
		d.ResourceMetrics().At(0).ScopeMetrics().At(0).Scope().SetName(countScope)
		s.Add(d, time.Unix(1, 0))
		if got := floatValue(firstSumPoints(d).At(0)); got != want {
			t.Errorf("got the total %v; want %v", got, want)
		}
	}
}

func TestInvalidDeltaLeavesTotalIntact(t *testing.T) {
	var s Sums
	s.Add(newDeltaCounter(5, 1), time.Unix(1, 0))
	for _, v := range []float64{math.NaN(), math.Inf(1), -1} {
		d := newDeltaCounter(0, 2)
		firstSumPoints(d).At(0).SetDoubleValue(v)
		if err := s.Accumulate(d, time.Unix(2, 0)); err == nil || d.MetricCount() != 0 {
			t.Errorf("the delta %v is accepted", v)
		}
	}
	if got := floatValue(firstSumPoints(s.Repeat(time.Unix(100, 0))).At(0)); got != 5 {
		t.Errorf("got the total %v; want 5", got)
	}
}

func TestKnownSeriesContinueAtSeriesLimit(t *testing.T) {
	var s Sums
	s.Add(newDeltaCounter(10, 1), time.Unix(1, 0))
	noisy := newDeltaCounter(1, 1)
	for i := range maxTotals {
		firstSumPoints(noisy).AppendEmpty().Attributes().PutInt("user", int64(i))
	}
	firstSumPoints(noisy).At(0).Attributes().Clear()
	s.Add(noisy, time.Unix(1, 0))
	known := newDeltaCounter(10, 2)
	s.Add(known, time.Unix(2, 0))
	if s.Len() != maxTotals || known.DataPointCount() != 1 || floatValue(firstSumPoints(known).At(0)) != 20 {
		t.Errorf("got %d totals and %q; want %d and the value 20", s.Len(), formatSamples(t, known), maxTotals)
	}
	s.SetDelegate(true)
	other := newDeltaCounter(1, 3)
	firstSumPoints(other).At(0).Attributes().PutStr("user", "new")
	s.Add(other, time.Unix(3, 0))
	if s.Len() != maxTotals+1 {
		t.Errorf("a delegate has %d totals; want %d", s.Len(), maxTotals+1)
	}
}

func TestNewSettingsRemoveOnlyRenamedTotals(t *testing.T) {
	var s Sums
	s.Add(newDeltaCounter(1, 1), time.Unix(1, 0))
	s.SetSettings(Settings{ResourceLabels: true})
	if s.Len() != 1 {
		t.Error("the total of an unchanged series is removed")
	}
	s.SetSettings(Settings{Suffixes: true})
	if s.Len() != 0 {
		t.Error("the total of a renamed series is kept")
	}
}

func TestFingerprintsStopGrowingWithoutMemory(t *testing.T) {
	account, heap := memorytest.NewAccount(100 << 20)
	heap.SetLive(100 << 20)
	_ = account.Check(1 << 20) // the call measures the heap
	var r recentDeltas
	const n = 10 * fingerprintBatch
	for id := range uint64(n) {
		r.add(id, time.Unix(1, 0), account)
	}
	if size := len(r.current) + len(r.previous); size > 2*fingerprintBatch || !r.add(n-fingerprintBatch, time.Unix(1, 0), account) {
		t.Errorf("got %d fingerprints; want the latest, and at most %d", size, 2*fingerprintBatch)
	}
}
