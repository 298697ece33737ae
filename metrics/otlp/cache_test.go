package otlp

import (
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/metrics/receive"
	"github.com/divvy-collector/divvy/otel/wire"
)

// generateRequest returns cumulative metrics. The seed decides the series, and r the values.
func generateRequest(seed uint64, r *rand.Rand) []byte {
	d := generateDeltas(rand.New(rand.NewPCG(seed, 1)), time.Unix(1e9, 0), pmetric.AggregationTemporalityCumulative)
	list := d.ResourceMetrics().At(0).ScopeMetrics().At(0).Metrics()
	for range r.IntN(4) {
		m, flags := list.AppendEmpty(), pmetric.DataPointFlags(r.IntN(5)/4)
		m.SetName([]string{"a", "b.c"}[r.IntN(2)])
		at := pcommon.Timestamp(1e18 + r.Int64N(16e10))
		switch r.IntN(5) {
		case 0, 1:
			p := m.SetEmptyGauge().DataPoints().AppendEmpty()
			p.SetIntValue(-r.Int64N(100))
			p.SetTimestamp(at)
			p.SetFlags(flags)
			p.CopyTo(m.Gauge().DataPoints().AppendEmpty())
			p.SetDoubleValue(r.Float64())
			p.Attributes().PutInt("n", r.Int64N(2))
		case 2, 3:
			m.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
			p := m.Histogram().DataPoints().AppendEmpty()
			p.ExplicitBounds().Append(0.5, float64(1+r.IntN(2)))
			p.BucketCounts().Append([]uint64{r.Uint64N(9), 2, 3}[:1+r.IntN(3)]...)
			p.SetCount(r.Uint64N(99))
			p.SetStartTimestamp(at - 5e9)
			p.SetTimestamp(at)
			p.SetFlags(flags)
			if r.IntN(4) > 0 {
				p.SetSum(r.Float64())
			}
			if r.IntN(4) == 0 {
				p.Exemplars().AppendEmpty().SetIntValue(1)
			}
		default:
			p := m.SetEmptySummary().DataPoints().AppendEmpty()
			p.QuantileValues().AppendEmpty().SetValue(r.Float64())
			p.SetTimestamp(at)
		}
	}
	body, _ := new(pmetric.ProtoMarshaler).MarshalMetrics(d)
	return body
}

// removeKnownSeries clears the references to a receive.Series in r, which Convert does not have.
func removeKnownSeries(r *receive.Request) {
	list := reflect.ValueOf(r).Elem().FieldByName("series")
	for i := range list.Len() {
		*(**receive.Series)(list.Index(i).FieldByName("known").Addr().UnsafePointer()) = nil
	}
}

// compareConversions returns the number of points that the cache has converted by itself.
func compareConversions(t *testing.T, c *Cache, body []byte, s Settings) int {
	r, _, ok := wire.Validate(wire.Metrics, body)
	if !ok {
		return 0
	}
	v := c.Begin(body, s, time.Time{})
	if v == nil {
		return 0
	}
	defer v.Release()
	got := v.Finish(t.Context())
	if got == nil {
		return 0
	}
	removeKnownSeries(got)
	d, _ := new(pmetric.ProtoUnmarshaler).UnmarshalMetrics(body)
	SeparateStreams(d, s)
	want, err := Convert(t.Context(), d, s)
	if err == nil && reflect.DeepEqual(want, got) {
		return r.Items - v.Rest.DataPointCount()
	}
	sameBits := cmp.Comparer(func(a, b float64) bool { return math.Float64bits(a) == math.Float64bits(b) })
	if diff := cmp.Diff(want, got, sameBits, cmpopts.EquateEmpty(), cmp.Exporter(func(reflect.Type) bool { return true })); diff != "" || err != nil {
		t.Fatalf("%q with %+v: %v (-Convert +Cache):\n%s", body, s, err, diff)
	}
	return r.Items - v.Rest.DataPointCount()
}

func TestCacheMatchesConvert(t *testing.T) {
	cached := 0
	for seed := range uint64(40) {
		r, c := rand.New(rand.NewPCG(seed, 2)), NewCache(1<<20, new(Collisions))
		flip := func() bool { return r.IntN(2) == 0 }
		s := Settings{TargetInfo: flip(), Suffixes: flip(), ScopeLabels: flip(), IdentifyingInfo: flip(), NativeHistograms: r.IntN(4) == 0}
		for i := range 40 {
			s.ResourceLabels = i > 25
			body := generateRequest(seed, r)
			cached += compareConversions(t, c, body, s)
			body[r.IntN(len(body))] ^= 1 << r.IntN(8)
			compareConversions(t, c, body, s)
		}
		c.Expire()
		c.Expire()
		if c.entries.Len() > 0 {
			t.Fatalf("seed %d: %d idle entries remain", seed, c.entries.Len())
		}
	}
	if cached < 1600 {
		t.Errorf("only %d points of 1,600 requests came from the cache", cached)
	}
}

// encodeGauges returns a request with a point for each id. Some points have a long attribute between
// two short ones.
func encodeGauges(ids ...int) []byte {
	d := pmetric.NewMetrics()
	m := d.ResourceMetrics().AppendEmpty().ScopeMetrics().AppendEmpty().Metrics().AppendEmpty()
	m.SetName("a")

	points := m.SetEmptyGauge().DataPoints()
	for _, id := range ids {
		p := points.AppendEmpty()
		p.SetIntValue(int64(id))
		p.Attributes().PutInt("first", int64(id%2))
		p.Attributes().PutStr("second", strings.Repeat("x", 70*(id/2%4)))
		p.Attributes().PutInt("third", int64(id/8))
	}

	body, _ := new(pmetric.ProtoMarshaler).MarshalMetrics(d)
	return body
}

func TestCacheConvertsPointsInAnyOrder(t *testing.T) {
	c := NewCache(1<<20, new(Collisions))
	r := rand.New(rand.NewPCG(1, 2))
	compareConversions(t, c, encodeGauges(r.Perm(16)...), Settings{})

	for range 20 {
		ids := r.Perm(16)[r.IntN(16):]
		for range 2 {
			if n := compareConversions(t, c, encodeGauges(ids...), Settings{}); n != len(ids) {
				t.Fatalf("%d points of %v came from the cache", n, ids)
			}
		}
	}
}

func TestLinkedPointsExpireOnlyIfIdle(t *testing.T) {
	c := NewCache(1<<20, new(Collisions))
	f := func(body []byte, want int) {
		t.Helper()
		if got := compareConversions(t, c, body, Settings{}); got != want {
			t.Errorf("%d points came from the cache, want %d", got, want)
		}
	}

	f(encodeGauges(0, 1, 2), 0)
	for range 4 {
		f(encodeGauges(0, 1, 2), 3)
		c.Expire()
	}

	f(encodeGauges(0), 1)
	c.Expire()
	f(encodeGauges(0, 1, 2), 0)
}

func TestCollisionOfCachedPointsIsDetected(t *testing.T) {
	checkCachedCollision(t, 0)
	checkCachedCollision(t, 4)
}

// checkCachedCollision sends one source for some minutes, and then two in turn.
func checkCachedCollision(t *testing.T, minutesAlone int) {
	t.Helper()
	var collisions Collisions
	c, now := NewCache(1<<20, &collisions), time.Unix(1e9, 0)
	for i := range 30 {
		d := newDeltaCounter(1, 1)
		d.ResourceMetrics().At(0).Resource().Attributes().PutInt("worker", int64(max(0, i-minutesAlone)%2))
		for m := range allMetrics(d) {
			if m.Type() == pmetric.MetricTypeSum {
				m.Sum().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
			}
		}
		body, _ := new(pmetric.ProtoMarshaler).MarshalMetrics(d)
		now = now.Add(time.Minute)
		v := c.Begin(body, Settings{}, now)
		v.Finish(t.Context())
		collisions.Observe(v.Rest, Settings{}, now)
		v.Release()
		if i >= minutesAlone+3 && collisions.FindRecent(now) == "" {
			t.Fatalf("no collision after %d minutes", i)
		}
	}
}

func FuzzCache(f *testing.F) {
	for seed := range uint64(8) {
		r := rand.New(rand.NewPCG(seed, 2))
		f.Add(generateRequest(seed, r), generateRequest(seed, r))
	}
	f.Add(encodeGauges(0, 1, 4, 6, 12), encodeGauges(12, 0, 1, 6))
	f.Fuzz(func(t *testing.T, first, second []byte) {
		c := NewCache(1<<20, new(Collisions))
		for _, body := range [][]byte{first, second, first} {
			compareConversions(t, c, body, Settings{TargetInfo: true, Suffixes: true, ScopeLabels: true})
		}
	})
}
