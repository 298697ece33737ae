package otlp

import (
	"fmt"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/internal/memory"
)

// Sums adds up metrics that count differences, since Prometheus wants totals. Any number of
// goroutines may use it. The zero Sums is empty.
//
// A counter that did not rise sends nothing, and Prometheus takes a series for ended after
// five minutes without a sample. So Repeat says the total again.
type Sums struct {
	Memory *memory.Account // admits new series; may be nil

	mu     sync.Mutex
	series map[string]*total
}

// A total is one series: data with one data point.
type total struct {
	pmetric.Metrics
	metric pmetric.Metric
	came   time.Time // the last difference
	said   time.Time // the last sample
}

const (
	repeatAfter = time.Minute
	forgetAfter = time.Hour // without a difference
	maxTotals   = 100_000
	maxRepeated = 500  // in one call of Repeat
	totalBytes  = 1536 // without its attributes
)

var errTooManyTotals = fmt.Errorf("there are more than %d series with delta temporality", maxTotals)

// Add makes totals of the differences in d. It removes the points of new series that do not fit.
func (s *Sums) Add(d pmetric.Metrics, now time.Time) {
	for _, r := range d.ResourceMetrics().All() {
		for _, scope := range r.ScopeMetrics().All() {
			scope.Metrics().RemoveIf(func(m pmetric.Metric) bool { return isDelta(m) && !s.addMetric(place{r, scope, m}, now) })
		}
	}
}

func isDelta(m pmetric.Metric) bool {
	const delta = pmetric.AggregationTemporalityDelta
	switch m.Type() {
	case pmetric.MetricTypeSum:
		return m.Sum().AggregationTemporality() == delta
	case pmetric.MetricTypeHistogram:
		return m.Histogram().AggregationTemporality() == delta
	case pmetric.MetricTypeExponentialHistogram:
		return m.ExponentialHistogram().AggregationTemporality() == delta
	}
	return false
}

// A place is a metric with what is around it.
type place struct {
	resource pmetric.ResourceMetrics
	scope    pmetric.ScopeMetrics
	metric   pmetric.Metric
}

// addMetric makes totals of the points of one metric, and reports whether any is left.
func (s *Sums) addMetric(p place, now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.series == nil {
		s.series = map[string]*total{}
	}
	const cumulative = pmetric.AggregationTemporalityCumulative
	switch m := p.metric; m.Type() {
	case pmetric.MetricTypeSum:
		m.Sum().SetAggregationTemporality(cumulative)
		m.Sum().DataPoints().RemoveIf(func(point pmetric.NumberDataPoint) bool {
			t, isNew := s.totalLocked(p, point.Attributes(), now)
			if isNew {
				point.CopyTo(t.metric.Sum().DataPoints().AppendEmpty())
			} else if t != nil {
				addNumber(t.metric.Sum().DataPoints().At(0), point)
			}
			return t == nil
		})
		return m.Sum().DataPoints().Len() > 0
	case pmetric.MetricTypeHistogram:
		m.Histogram().SetAggregationTemporality(cumulative)
		m.Histogram().DataPoints().RemoveIf(func(point pmetric.HistogramDataPoint) bool {
			t, isNew := s.totalLocked(p, point.Attributes(), now)
			if isNew {
				point.CopyTo(t.metric.Histogram().DataPoints().AppendEmpty())
			} else if t != nil {
				addHistogram(t.metric.Histogram().DataPoints().At(0), point)
			}
			return t == nil
		})
		return m.Histogram().DataPoints().Len() > 0
	case pmetric.MetricTypeExponentialHistogram:
		m.ExponentialHistogram().SetAggregationTemporality(cumulative)
		m.ExponentialHistogram().DataPoints().RemoveIf(func(point pmetric.ExponentialHistogramDataPoint) bool {
			t, isNew := s.totalLocked(p, point.Attributes(), now)
			if isNew {
				point.CopyTo(t.metric.ExponentialHistogram().DataPoints().AppendEmpty())
			} else if t != nil {
				addExponential(t.metric.ExponentialHistogram().DataPoints().At(0), point)
			}
			return t == nil
		})
		return m.ExponentialHistogram().DataPoints().Len() > 0
	}
	return true
}

// totalLocked returns the total of a series, and whether it has no point yet. The total is nil if
// a new series is rejected.
func (s *Sums) totalLocked(p place, attributes pcommon.Map, now time.Time) (t *total, isNew bool) {
	key := string(p.key(attributes))
	if t = s.series[key]; t == nil {
		if len(s.series) >= maxTotals {
			s.Memory.NoteRejectedSeries(errTooManyTotals)
			return nil, false
		}
		if s.Memory.AdmitSeries(totalBytes+4*len(key)) != nil {
			return nil, false
		}
		t, isNew = newTotal(p), true
		s.series[key] = t
	}
	t.came, t.said = now, now
	return t, isNew
}

// newTotal returns a total without a point.
func newTotal(p place) *total {
	t := &total{Metrics: pmetric.NewMetrics()}
	r := t.ResourceMetrics().AppendEmpty()
	p.resource.Resource().CopyTo(r.Resource())
	s := r.ScopeMetrics().AppendEmpty()
	p.scope.Scope().CopyTo(s.Scope())
	t.metric = s.Metrics().AppendEmpty()
	t.metric.SetName(p.metric.Name())
	t.metric.SetUnit(p.metric.Unit())
	t.metric.SetDescription(p.metric.Description())
	const cumulative = pmetric.AggregationTemporalityCumulative
	switch p.metric.Type() {
	case pmetric.MetricTypeSum:
		t.metric.SetEmptySum().SetIsMonotonic(p.metric.Sum().IsMonotonic())
		t.metric.Sum().SetAggregationTemporality(cumulative)
	case pmetric.MetricTypeHistogram:
		t.metric.SetEmptyHistogram().SetAggregationTemporality(cumulative)
	case pmetric.MetricTypeExponentialHistogram:
		t.metric.SetEmptyExponentialHistogram().SetAggregationTemporality(cumulative)
	}
	return t
}

// key identifies a series.
func (p place) key(attributes pcommon.Map) []byte {
	text := appendMap(nil, p.resource.Resource().Attributes())
	for _, part := range []string{p.scope.Scope().Name(), p.scope.Scope().Version(), p.metric.Name(), p.metric.Unit(), p.metric.Type().String()} {
		text = append(append(text, part...), 0xFF)
	}
	return appendMap(text, attributes)
}

// appendMap appends attributes, in whatever order they are.
func appendMap(text []byte, m pcommon.Map) []byte {
	names := make([]string, 0, m.Len())
	for name := range m.All() {
		names = append(names, name)
	}
	for _, name := range slices.Sorted(slices.Values(names)) {
		v, _ := m.Get(name)
		text = append(append(text, name...), 0xFF)
		text = append(append(text, v.AsString()...), 0xFF)
	}
	return append(text, 0xFF)
}

// Repeat returns the totals that nobody has heard of for a while, at the present time, and
// forgets those that do not change any more. It returns a part of them: the caller repeats the call
// until the result is empty.
func (s *Sums) Repeat(now time.Time) pmetric.Metrics {
	out := pmetric.NewMetrics()
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, t := range s.series {
		if now.Sub(t.came) >= forgetAfter {
			delete(s.series, key)
			continue
		}
		if now.Sub(t.said) < repeatAfter {
			continue
		}
		t.said = now
		at := pcommon.NewTimestampFromTime(now)
		switch t.metric.Type() {
		case pmetric.MetricTypeSum:
			later(t.metric.Sum().DataPoints().At(0), at)
		case pmetric.MetricTypeHistogram:
			later(t.metric.Histogram().DataPoints().At(0), at)
		case pmetric.MetricTypeExponentialHistogram:
			later(t.metric.ExponentialHistogram().DataPoints().At(0), at)
		}
		if t.ResourceMetrics().At(0).CopyTo(out.ResourceMetrics().AppendEmpty()); out.ResourceMetrics().Len() == maxRepeated {
			break
		}
	}
	return out
}

// timed is any data point.
type timed interface {
	Timestamp() pcommon.Timestamp
	SetTimestamp(pcommon.Timestamp)
}

// later sets a time, which is later than the last in any case: receivers refuse a sample that
// is not, and a difference that is late counts all the same.
func later(to timed, at pcommon.Timestamp) {
	to.SetTimestamp(max(at, to.Timestamp()+pcommon.Timestamp(time.Millisecond)))
}

// addNumber adds a difference to a total, and makes it the total.
func addNumber(to, from pmetric.NumberDataPoint) {
	to.SetDoubleValue(number(to) + number(from))
	later(to, from.Timestamp())
	from.Exemplars().CopyTo(to.Exemplars())
	to.CopyTo(from)
}

func number(p pmetric.NumberDataPoint) float64 {
	if p.ValueType() == pmetric.NumberDataPointValueTypeInt {
		return float64(p.IntValue())
	}
	return p.DoubleValue()
}

// addHistogram does the same. If the buckets are others, a new total begins.
func addHistogram(to, from pmetric.HistogramDataPoint) {
	last := to.Timestamp()
	if !slices.Equal(to.ExplicitBounds().AsRaw(), from.ExplicitBounds().AsRaw()) || to.BucketCounts().Len() != from.BucketCounts().Len() {
		from.CopyTo(to)
		to.SetTimestamp(last)
		later(to, from.Timestamp())
		from.SetTimestamp(to.Timestamp())
		return
	}
	for i, n := range from.BucketCounts().All() {
		to.BucketCounts().SetAt(i, to.BucketCounts().At(i)+n)
	}
	to.SetCount(to.Count() + from.Count())
	if to.HasSum() && from.HasSum() {
		to.SetSum(to.Sum() + from.Sum())
	}
	to.RemoveMin()
	to.RemoveMax()
	later(to, from.Timestamp())
	from.Exemplars().CopyTo(to.Exemplars())
	to.CopyTo(from)
}

// maxWidth is how many buckets an exponential histogram has; with more it becomes coarser.
const maxWidth = 160

// addExponential does the same, with the buckets of the coarser one.
func addExponential(to, from pmetric.ExponentialHistogramDataPoint) {
	if !isSane(to) || !isSane(from) {
		later(from, to.Timestamp())
		from.CopyTo(to)
		return
	}
	scale := min(to.Scale(), from.Scale())
	for ; ; scale-- {
		if width(to, from, scale, pmetric.ExponentialHistogramDataPoint.Positive) <= maxWidth && width(to, from, scale, pmetric.ExponentialHistogramDataPoint.Negative) <= maxWidth {
			break
		}
	}
	merge(to.Positive(), to.Scale()-scale, from.Positive(), from.Scale()-scale)
	merge(to.Negative(), to.Scale()-scale, from.Negative(), from.Scale()-scale)
	to.SetScale(scale)
	to.SetZeroCount(to.ZeroCount() + from.ZeroCount())
	to.SetCount(to.Count() + from.Count())
	if to.HasSum() && from.HasSum() {
		to.SetSum(to.Sum() + from.Sum())
	}
	to.RemoveMin()
	to.RemoveMax()
	later(to, from.Timestamp())
	from.Exemplars().CopyTo(to.Exemplars())
	to.CopyTo(from)
}

// isSane reports whether the buckets of p can be counted.
func isSane(p pmetric.ExponentialHistogramDataPoint) bool {
	for _, b := range []pmetric.ExponentialHistogramDataPointBuckets{p.Positive(), p.Negative()} {
		if b.Offset() < -1<<30 || b.Offset() > 1<<30 || b.BucketCounts().Len() > 1<<20 {
			return false
		}
	}
	return p.Scale() >= -20 && p.Scale() <= 20
}

// width returns how many buckets two histograms have together at a scale.
func width(a, b pmetric.ExponentialHistogramDataPoint, scale int32, side func(pmetric.ExponentialHistogramDataPoint) pmetric.ExponentialHistogramDataPointBuckets) int64 {
	first, last := span(side(a), a.Scale()-scale, side(b), b.Scale()-scale)
	return int64(last) - int64(first)
}

// span returns the first bucket of two lists, and the one behind the last, when each is
// coarser by so many halvings. Empty lists have none.
func span(a pmetric.ExponentialHistogramDataPointBuckets, byA int32, b pmetric.ExponentialHistogramDataPointBuckets, byB int32) (first, last int32) {
	isFirst := true
	for _, one := range []struct {
		pmetric.ExponentialHistogramDataPointBuckets
		by int32
	}{{a, byA}, {b, byB}} {
		n := int32(one.BucketCounts().Len())
		if n == 0 {
			continue
		}
		from, to := one.Offset()>>one.by, (one.Offset()+n-1)>>one.by+1
		if isFirst {
			first, last, isFirst = from, to, false
		}
		first, last = min(first, from), max(last, to)
	}
	return first, last
}

// merge adds the buckets of b to those of a.
func merge(a pmetric.ExponentialHistogramDataPointBuckets, byA int32, b pmetric.ExponentialHistogramDataPointBuckets, byB int32) {
	first, last := span(a, byA, b, byB)
	counts := make([]uint64, last-first)
	for i, n := range a.BucketCounts().All() {
		counts[(a.Offset()+int32(i))>>byA-first] += n
	}
	for i, n := range b.BucketCounts().All() {
		counts[(b.Offset()+int32(i))>>byB-first] += n
	}
	a.SetOffset(first)
	a.BucketCounts().FromRaw(counts)
}
