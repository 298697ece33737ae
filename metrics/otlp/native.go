package otlp

import (
	"math"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

// maxBuckets bounds the buckets of a native histogram. Those that are empty take no room in
// Prometheus' form of it, but here they do.
const maxBuckets = 1 << 14

// native adds a native histogram: an exponential one, or one with bounds of its own. It
// returns false if the histogram has too many buckets, or is a gauge histogram: OTLP has no such
// type, and the decreases of a cumulative histogram look like resets.
func (g *gatherer) native(p Point) bool {
	h := p.FH
	if h == nil {
		h = p.H.ToFloat(nil)
	}
	if h.CounterResetHint == histogram.GaugeType || p.Series.typ == model.MetricTypeGaugeHistogram {
		return false
	}
	positive, from, ok := dense(h.PositiveSpans, h.PositiveBuckets)
	negative, below, fits := dense(h.NegativeSpans, h.NegativeBuckets)
	if !ok || !fits {
		return false
	}
	if h.UsesCustomBuckets() {
		return g.custom(p, h, positive, from)
	}
	m, isNew := g.metric(p.Series, p.Series.name, p.Series.typ, native)
	if isNew {
		m.SetEmptyExponentialHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	}
	if m.Type() != pmetric.MetricTypeExponentialHistogram {
		return false // another series of the name has bounds of its own
	}
	to := m.ExponentialHistogram().DataPoints().AppendEmpty()
	begin(p, to)
	exemplars(to.Exemplars(), p.Exemplars)
	to.SetScale(h.Schema)
	to.SetZeroThreshold(h.ZeroThreshold)
	if value.IsStaleNaN(h.Sum) {
		to.SetFlags(to.Flags().WithNoRecordedValue(true))
		return true
	}
	to.SetSum(h.Sum)
	to.SetCount(round(h.Count))
	to.SetZeroCount(round(h.ZeroCount))
	// Bucket i ends at base^i there, and begins at it here.
	to.Positive().SetOffset(from - 1)
	to.Positive().BucketCounts().FromRaw(positive)
	to.Negative().SetOffset(below - 1)
	to.Negative().BucketCounts().FromRaw(negative)
	return true
}

// custom adds a histogram with bounds of its own.
func (g *gatherer) custom(p Point, h *histogram.FloatHistogram, counts []uint64, from int32) bool {
	all := make([]uint64, len(h.CustomValues)+1)
	if from < 0 || int(from)+len(counts) > len(all) {
		return false
	}
	copy(all[from:], counts)
	m, isNew := g.metric(p.Series, p.Series.name, p.Series.typ, native)
	if isNew {
		m.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	}
	if m.Type() != pmetric.MetricTypeHistogram {
		return false
	}
	to := m.Histogram().DataPoints().AppendEmpty()
	begin(p, to)
	exemplars(to.Exemplars(), p.Exemplars)
	to.ExplicitBounds().FromRaw(h.CustomValues)
	to.BucketCounts().FromRaw(all)
	if value.IsStaleNaN(h.Sum) {
		to.SetFlags(to.Flags().WithNoRecordedValue(true))
		return true
	}
	to.SetSum(h.Sum)
	to.SetCount(round(h.Count))
	return true
}

// dense returns the counts of all buckets from the first one on, the empty ones among
// them; false if they are too many.
func dense(spans []histogram.Span, buckets []float64) (counts []uint64, from int32, ok bool) {
	for i, s := range spans {
		if i == 0 {
			from = s.Offset
		} else if s.Offset < 0 || len(counts)+int(s.Offset) > maxBuckets {
			return nil, 0, false
		} else {
			counts = append(counts, make([]uint64, s.Offset)...)
		}
		if int64(s.Length) > int64(len(buckets)) || len(counts)+int(s.Length) > maxBuckets {
			return nil, 0, false
		}
		for _, n := range buckets[:s.Length] {
			counts = append(counts, round(n))
		}
		buckets = buckets[s.Length:]
	}
	return counts, from, true
}

// round returns a count; some native histograms have fractions.
func round(n float64) uint64 {
	if !(n > 0) {
		return 0
	}
	return uint64(math.Round(min(n, 1<<62)))
}
