package spanmetrics

import (
	"iter"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

// A table has the series of one metric of one resource, by their attributes.
type table map[string]*series

// series is one of them.
type series struct {
	attributes  pcommon.Map
	start, seen time.Time
	count, sum  float64
	told        bool // a sample was sent
	examples    []observation
	histogram   *histogram // nil: a counter
}

// An observation is one span.
type observation struct {
	value    float64
	weight   float64 // spans that it stands for
	now      time.Time
	trace    pcommon.TraceID
	span     pcommon.SpanID
	examples int // how many a series may have; 0: this is none
}

// overflow is the attribute of the series that all others go to once there are too many.
const overflow = "otel.metric.overflow"

// estimateSeries returns the memory of a series whose key has the given length. Most of it is the
// copies that each flush makes, decoded and encoded.
func estimateSeries(attributes, keyBytes int) int { return 1500 + 200*attributes + 6*keyBytes }

// findSeries returns the series of t with these attributes. Beyond the limit of series, or of the
// memory, it returns the overflow series.
func (c *counter) findSeries(t table, list []attribute, now time.Time) *series {
	var key strings.Builder
	for _, a := range list {
		key.WriteString(a.name + "\x00" + a.AsString() + "\x00")
	}
	id := key.String()
	if limit := c.cfg.MaxSeries; t[id] == nil && (limit > 0 && len(t) >= limit || c.memory.AdmitSeries(estimateSeries(len(list), len(id))) != nil) {
		id, list = overflow, []attribute{{overflow, pcommon.NewValueBool(true)}}
	}
	s := t[id]
	if s == nil {
		s = &series{attributes: pcommon.NewMap(), start: now}
		for _, a := range list {
			a.CopyTo(s.attributes.PutEmpty(a.name))
		}
		t[id] = s
	}
	s.seen = now
	return s
}

func (s *series) add(x observation) {
	s.count += x.weight
	s.sum += x.weight * x.value
	if len(s.examples) < x.examples {
		s.examples = append(s.examples, x)
	}
}

// split yields the series of t in tables of about maxBytes, each with its size.
func (t table) split(maxBytes int) iter.Seq2[table, int] {
	return func(yield func(table, int) bool) {
		part, bytes := table{}, 0
		for key, s := range t {
			part[key], bytes = s, bytes+estimateSeries(s.attributes.Len(), len(key))
			if bytes < maxBytes {
				continue
			}
			if !yield(part, bytes) {
				return
			}
			part, bytes = table{}, 0
		}
		if len(part) > 0 {
			yield(part, bytes)
		}
	}
}

// forget drops what has expired, and the examples, which were sent.
func (t table) forget(now time.Time, c *Config) {
	for key, s := range t {
		s.examples = nil
		if c.SeriesExpiration > 0 && now.Sub(s.seen) >= c.SeriesExpiration {
			delete(t, key)
		}
	}
}

// weight returns how many spans one stands for whose trace was sampled. The trace state says
// it as the threshold of the random numbers that were dropped: ot=th:8 is one half.
func weight(state string) float64 {
	for _, vendor := range strings.Split(state, ",") {
		fields, ok := strings.CutPrefix(strings.TrimSpace(vendor), "ot=")
		if !ok {
			continue
		}
		for _, f := range strings.Split(fields, ";") {
			if text, ok := strings.CutPrefix(f, "th:"); ok && len(text) <= 14 {
				if n, err := strconv.ParseUint(text+strings.Repeat("0", 14-len(text)), 16, 64); err == nil {
					return (1 << 56) / float64(1<<56-n)
				}
			}
		}
	}
	return 1
}

// A histogram counts values in buckets: with bounds, or those of an exponential histogram,
// whose bucket i has the values above 2^(i/2^scale).
type histogram struct {
	bounds []float64 // nil: exponential
	counts []float64 // one more than bounds

	scale   int32
	width   int32 // most buckets
	buckets map[int32]float64
	zero    float64
}

// new returns an empty histogram.
func (h Histogram) new(unit time.Duration) *histogram {
	if h.Exponential.HasValue() {
		return &histogram{scale: 20, width: max(2, h.Exponential.Get().MaxSize), buckets: map[int32]float64{}}
	}
	explicit := h.Explicit
	out := &histogram{bounds: []float64{}}
	for _, b := range explicit.GetOrInsertDefault().Buckets {
		out.bounds = append(out.bounds, float64(b)/float64(unit))
	}
	slices.Sort(out.bounds)
	out.counts = make([]float64, len(out.bounds)+1)
	return out
}

func (h *histogram) add(v, weight float64) {
	if h.bounds != nil {
		i, _ := slices.BinarySearch(h.bounds, v)
		h.counts[i] += weight
		return
	}
	if v <= 0 {
		h.zero += weight
		return
	}
	h.buckets[int32(math.Ceil(math.Ldexp(math.Log2(v), int(h.scale))))-1] += weight
	for {
		first, last := h.span()
		if last-first < h.width {
			return
		}
		h.scale--
		half := make(map[int32]float64, len(h.buckets))
		for i, n := range h.buckets {
			half[i>>1] += n
		}
		h.buckets = half
	}
}

// span returns the first and the last bucket.
func (h *histogram) span() (first, last int32) {
	first, last = math.MaxInt32, math.MinInt32
	for i := range h.buckets {
		first, last = min(first, i), max(last, i)
	}
	return first, last
}

// A writer makes metrics of tables.
type writer struct {
	now     pcommon.Timestamp
	isDelta bool
	to      pmetric.MetricSlice
}

func (w writer) temporality() pmetric.AggregationTemporality {
	if w.isDelta {
		return pmetric.AggregationTemporalityDelta
	}
	return pmetric.AggregationTemporalityCumulative
}

// sum writes the counts of a table. The first total is 0, or nobody would see that the
// counter rose.
func (w writer) sum(name string, t table) {
	if len(t) == 0 {
		return
	}
	m := w.to.AppendEmpty()
	m.SetName(name)
	m.SetEmptySum().SetIsMonotonic(true)
	m.Sum().SetAggregationTemporality(w.temporality())
	for _, s := range t {
		p := m.Sum().DataPoints().AppendEmpty()
		w.begin(s, p)
		if s.told || w.isDelta {
			p.SetIntValue(whole(s.count))
		} else {
			p.SetIntValue(0)
		}
		s.told = true
		w.exemplars(s, p.Exemplars())
	}
}

// histograms writes the durations of a table.
func (w writer) histograms(name, unit string, t table) {
	if len(t) == 0 {
		return
	}
	m := w.to.AppendEmpty()
	m.SetName(name)
	m.SetUnit(unit)
	for _, s := range t {
		if s.histogram.bounds == nil {
			w.exponential(s, m)
			continue
		}
		if m.Type() != pmetric.MetricTypeHistogram {
			m.SetEmptyHistogram().SetAggregationTemporality(w.temporality())
		}
		p := m.Histogram().DataPoints().AppendEmpty()
		w.begin(s, p)
		p.SetSum(s.sum)
		p.ExplicitBounds().FromRaw(s.histogram.bounds)
		for _, n := range s.histogram.counts {
			p.BucketCounts().Append(uint64(whole(n)))
			p.SetCount(p.Count() + uint64(whole(n)))
		}
		w.exemplars(s, p.Exemplars())
	}
}

func (w writer) exponential(s *series, m pmetric.Metric) {
	if m.Type() != pmetric.MetricTypeExponentialHistogram {
		m.SetEmptyExponentialHistogram().SetAggregationTemporality(w.temporality())
	}
	h, p := s.histogram, m.ExponentialHistogram().DataPoints().AppendEmpty()
	w.begin(s, p)
	p.SetSum(s.sum)
	p.SetScale(h.scale)
	p.SetZeroCount(uint64(whole(h.zero)))
	p.SetCount(p.ZeroCount())
	if first, last := h.span(); len(h.buckets) > 0 {
		p.Positive().SetOffset(first)
		for i := first; i <= last; i++ {
			p.Positive().BucketCounts().Append(uint64(whole(h.buckets[i])))
			p.SetCount(p.Count() + uint64(whole(h.buckets[i])))
		}
	}
	w.exemplars(s, p.Exemplars())
}

// begin sets what all data points have.
func (w writer) begin(s *series, p interface {
	SetStartTimestamp(pcommon.Timestamp)
	SetTimestamp(pcommon.Timestamp)
	Attributes() pcommon.Map
}) {
	p.SetStartTimestamp(pcommon.NewTimestampFromTime(s.start))
	p.SetTimestamp(w.now)
	s.attributes.CopyTo(p.Attributes())
}

func (w writer) exemplars(s *series, to pmetric.ExemplarSlice) {
	for _, x := range s.examples {
		e := to.AppendEmpty()
		e.SetTraceID(x.trace)
		e.SetSpanID(x.span)
		e.SetDoubleValue(x.value)
		e.SetTimestamp(pcommon.NewTimestampFromTime(x.now))
	}
}

// whole returns a count: sampled spans stand for a number that may have a fraction.
func whole(n float64) int64 { return int64(math.Round(n)) }
