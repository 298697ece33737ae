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

// A seriesTable has the series of one metric of one resource, by their attributes.
type seriesTable map[string]*series

// A series aggregates the spans with one set of attributes.
type series struct {
	attributes      pcommon.Map
	start, lastSeen time.Time
	count, sum      float64
	sent            bool // a sample was sent
	exemplars       []observation
	histogram       *histogram // nil: a counter
}

// An observation is one span.
type observation struct {
	value        float64
	weight       float64 // spans that it stands for
	now          time.Time
	trace        pcommon.TraceID
	span         pcommon.SpanID
	maxExemplars int // of the series; 0: this span is not an exemplar
}

// overflow is the attribute of the series that all others go to once there are too many.
const overflow = "otel.metric.overflow"

// instanceAttribute tells the series of several connectors apart.
const instanceAttribute = "collector.instance.id"

// estimateSeries returns the memory of a series whose key has the given length. Most of it is the
// copies that each flush makes, decoded and encoded.
func estimateSeries(attributes, keyBytes int) int { return 1500 + 200*attributes + 6*keyBytes }

// findSeries returns the series of t with these attributes. Beyond the limit of series, or of the
// memory, it returns the overflow series.
func (c *spanCounter) findSeries(t seriesTable, list []attribute, now time.Time) *series {
	var key strings.Builder
	for _, a := range list {
		key.WriteString(a.name + "\x00" + a.AsString() + "\x00")
	}
	id := key.String()

	if t[id] == nil {
		isFull := c.cfg.MaxSeries > 0 && len(t) >= c.cfg.MaxSeries
		if isFull || c.memory.AdmitSeries(estimateSeries(len(list), len(id))) != nil {
			id = overflow
			list = buildOverflowAttributes(list)
		}
	}

	s := t[id]
	if s == nil {
		s = &series{attributes: pcommon.NewMap(), start: now}
		for _, a := range list {
			a.CopyTo(s.attributes.PutEmpty(a.name))
		}
		t[id] = s
	}

	s.lastSeen = now
	return s
}

// buildOverflowAttributes keeps only the instance ID, without which all nodes would write one series.
func buildOverflowAttributes(list []attribute) []attribute {
	list = slices.DeleteFunc(list, func(a attribute) bool { return a.name != instanceAttribute })
	return append(list, attribute{overflow, pcommon.NewValueBool(true)})
}

func (s *series) add(x observation) {
	s.count += x.weight
	s.sum += x.weight * x.value
	if len(s.exemplars) < x.maxExemplars {
		s.exemplars = append(s.exemplars, x)
	}
}

// split yields the series of t in tables of about maxBytes, each with its size.
func (t seriesTable) split(maxBytes int) iter.Seq2[seriesTable, int] {
	return func(yield func(seriesTable, int) bool) {
		part := seriesTable{}
		bytes := 0
		for key, s := range t {
			part[key] = s
			bytes += estimateSeries(s.attributes.Len(), len(key))
			if bytes < maxBytes {
				continue
			}

			if !yield(part, bytes) {
				return
			}
			part = seriesTable{}
			bytes = 0
		}

		if len(part) > 0 {
			yield(part, bytes)
		}
	}
}

// removeExpired removes expired series, and the exemplars, which have been sent.
func (t seriesTable) removeExpired(now time.Time, c *Config) {
	for key, s := range t {
		s.exemplars = nil
		if c.SeriesExpiration > 0 && now.Sub(s.lastSeen) >= c.SeriesExpiration {
			delete(t, key)
		}
	}
}

// parseWeight returns the number of spans that a sampled span stands for. The trace state has the
// sampler's rejection threshold: ot=th:8 means that half of the spans were dropped.
func parseWeight(state string) float64 {
	for vendor := range strings.SplitSeq(state, ",") {
		fields, ok := strings.CutPrefix(strings.TrimSpace(vendor), "ot=")
		if !ok {
			continue
		}

		for f := range strings.SplitSeq(fields, ";") {
			if text, ok := strings.CutPrefix(f, "th:"); ok && len(text) <= 14 {
				if n, err := strconv.ParseUint(text+strings.Repeat("0", 14-len(text)), 16, 64); err == nil {
					return (1 << 56) / float64(1<<56-n)
				}
			}
		}
	}
	return 1
}

// A histogram counts values in explicit or exponential buckets. Exponential bucket i has the values
// above 2^(i/2^scale).
type histogram struct {
	bounds []float64 // nil: exponential
	counts []float64 // one more than bounds

	scale      int32
	maxBuckets int32
	buckets    map[int32]float64
	zero       float64
}

// newHistogram returns an empty histogram.
func (h Histogram) newHistogram(unit time.Duration) *histogram {
	if h.Exponential.HasValue() {
		return &histogram{scale: 20, maxBuckets: max(2, h.Exponential.Get().MaxSize), buckets: map[int32]float64{}}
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

	// Each step down in scale merges neighbouring buckets.
	for {
		first, last := h.bucketRange()
		if last-first < h.maxBuckets {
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

// bucketRange returns the first and the last bucket.
func (h *histogram) bucketRange() (first, last int32) {
	first, last = math.MaxInt32, math.MinInt32
	for i := range h.buckets {
		first, last = min(first, i), max(last, i)
	}
	return first, last
}

// A metricWriter converts tables of series to metrics.
type metricWriter struct {
	now     time.Time
	isDelta bool
	isLast  bool // no flush follows
	to      pmetric.MetricSlice
}

func (w metricWriter) temporality() pmetric.AggregationTemporality {
	if w.isDelta {
		return pmetric.AggregationTemporalityDelta
	}
	return pmetric.AggregationTemporalityCumulative
}

// writeSum writes the counts of a table. The first cumulative sample is 0, so that queries see the
// initial increase, unless no later sample would have the count.
func (w metricWriter) writeSum(name string, t seriesTable) {
	if len(t) == 0 {
		return
	}

	m := w.to.AppendEmpty()
	m.SetName(name)
	m.SetEmptySum().SetIsMonotonic(true)
	m.Sum().SetAggregationTemporality(w.temporality())

	for _, s := range t {
		p := m.Sum().DataPoints().AppendEmpty()
		w.initPoint(s, p)
		if s.sent || w.isDelta || w.isLast {
			p.SetIntValue(roundCount(s.count))
		} else {
			p.SetIntValue(0)
		}
		s.sent = true
		w.writeExemplars(s, p.Exemplars())
	}
}

// writeHistograms writes the durations of a table.
func (w metricWriter) writeHistograms(name, unit string, t seriesTable) {
	if len(t) == 0 {
		return
	}

	m := w.to.AppendEmpty()
	m.SetName(name)
	m.SetUnit(unit)

	for _, s := range t {
		if s.histogram.bounds == nil {
			w.writeExponential(s, m)
			continue
		}

		if m.Type() != pmetric.MetricTypeHistogram {
			m.SetEmptyHistogram().SetAggregationTemporality(w.temporality())
		}

		p := m.Histogram().DataPoints().AppendEmpty()
		w.initPoint(s, p)
		p.SetSum(s.sum)
		p.ExplicitBounds().FromRaw(s.histogram.bounds)
		for _, n := range s.histogram.counts {
			p.BucketCounts().Append(uint64(roundCount(n)))
			p.SetCount(p.Count() + uint64(roundCount(n)))
		}
		w.writeExemplars(s, p.Exemplars())
	}
}

func (w metricWriter) writeExponential(s *series, m pmetric.Metric) {
	if m.Type() != pmetric.MetricTypeExponentialHistogram {
		m.SetEmptyExponentialHistogram().SetAggregationTemporality(w.temporality())
	}

	h := s.histogram
	p := m.ExponentialHistogram().DataPoints().AppendEmpty()
	w.initPoint(s, p)
	p.SetSum(s.sum)
	p.SetScale(h.scale)
	p.SetZeroCount(uint64(roundCount(h.zero)))
	p.SetCount(p.ZeroCount())

	if first, last := h.bucketRange(); len(h.buckets) > 0 {
		p.Positive().SetOffset(first)
		for i := first; i <= last; i++ {
			p.Positive().BucketCounts().Append(uint64(roundCount(h.buckets[i])))
			p.SetCount(p.Count() + uint64(roundCount(h.buckets[i])))
		}
	}
	w.writeExemplars(s, p.Exemplars())
}

// initPoint sets the timestamps and the attributes of a data point.
func (w metricWriter) initPoint(s *series, p interface {
	SetStartTimestamp(pcommon.Timestamp)
	SetTimestamp(pcommon.Timestamp)
	Attributes() pcommon.Map
}) {
	// A series may begin during a flush. A zero at its start time must precede its first sample.
	if latest := w.now.Add(-time.Millisecond); s.start.After(latest) {
		s.start = latest
	}

	p.SetStartTimestamp(pcommon.NewTimestampFromTime(s.start))
	p.SetTimestamp(pcommon.NewTimestampFromTime(w.now))
	s.attributes.CopyTo(p.Attributes())
}

func (w metricWriter) writeExemplars(s *series, to pmetric.ExemplarSlice) {
	for _, x := range s.exemplars {
		e := to.AppendEmpty()
		e.SetTraceID(x.trace)
		e.SetSpanID(x.span)
		e.SetDoubleValue(x.value)
		e.SetTimestamp(pcommon.NewTimestampFromTime(x.now))
	}
}

// roundCount rounds a count, which may be fractional if spans are sampled.
func roundCount(n float64) int64 { return int64(math.Round(n)) }
