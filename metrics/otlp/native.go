package otlp

import (
	"math"

	"github.com/prometheus/common/model"
	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"
	"go.opentelemetry.io/collector/pdata/pmetric"
)

// maxBuckets limits the buckets of a native histogram. Empty buckets use no memory in Prometheus'
// sparse form, but they do in OTLP.
const maxBuckets = 1 << 14

// addNativeHistogram adds a native histogram with exponential or custom buckets. It returns false
// if the histogram has too many buckets or is a gauge histogram: OTLP has no such type, and
// decreases of a cumulative histogram look like resets.
func (b *metricsBuilder) addNativeHistogram(p Point) bool {
	h := p.FH
	if h == nil {
		h = p.H.ToFloat(nil)
	}
	if h.CounterResetHint == histogram.GaugeType || p.Series.typ == model.MetricTypeGaugeHistogram {
		return false
	}

	positive, offset, ok := expandSpans(h.PositiveSpans, h.PositiveBuckets)
	negative, negativeOffset, fits := expandSpans(h.NegativeSpans, h.NegativeBuckets)
	if !ok || !fits {
		return false
	}

	if h.UsesCustomBuckets() {
		return b.addCustomBucketHistogram(p, h, positive, offset)
	}

	m, isNew := b.getOrCreateMetric(p.Series, p.Series.name, p.Series.typ, originNative)
	if isNew {
		m.SetEmptyExponentialHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	}
	if m.Type() != pmetric.MetricTypeExponentialHistogram {
		return false // another series with this name has custom buckets
	}

	to := m.ExponentialHistogram().DataPoints().AppendEmpty()
	initDataPoint(p, to)
	appendExemplars(to.Exemplars(), p.Exemplars)
	to.SetScale(h.Schema)
	to.SetZeroThreshold(h.ZeroThreshold)

	if value.IsStaleNaN(h.Sum) {
		to.SetFlags(to.Flags().WithNoRecordedValue(true))
		return true
	}

	to.SetSum(h.Sum)
	to.SetCount(roundCount(h.Count))
	to.SetZeroCount(roundCount(h.ZeroCount))

	// Bucket i ends at base^i in Prometheus, but starts there in OTLP.
	to.Positive().SetOffset(offset - 1)
	to.Positive().BucketCounts().FromRaw(positive)
	to.Negative().SetOffset(negativeOffset - 1)
	to.Negative().BucketCounts().FromRaw(negative)
	return true
}

// addCustomBucketHistogram adds a native histogram with custom buckets as an explicit-bucket
// histogram.
func (b *metricsBuilder) addCustomBucketHistogram(
	p Point, h *histogram.FloatHistogram, counts []uint64, offset int32,
) bool {
	all := make([]uint64, len(h.CustomValues)+1)
	if offset < 0 || int(offset)+len(counts) > len(all) {
		return false
	}
	copy(all[offset:], counts)

	m, isNew := b.getOrCreateMetric(p.Series, p.Series.name, p.Series.typ, originNative)
	if isNew {
		m.SetEmptyHistogram().SetAggregationTemporality(pmetric.AggregationTemporalityCumulative)
	}
	if m.Type() != pmetric.MetricTypeHistogram {
		return false
	}

	to := m.Histogram().DataPoints().AppendEmpty()
	initDataPoint(p, to)
	appendExemplars(to.Exemplars(), p.Exemplars)
	to.ExplicitBounds().FromRaw(h.CustomValues)
	to.BucketCounts().FromRaw(all)

	if value.IsStaleNaN(h.Sum) {
		to.SetFlags(to.Flags().WithNoRecordedValue(true))
		return true
	}

	to.SetSum(h.Sum)
	to.SetCount(roundCount(h.Count))
	return true
}

// expandSpans returns the counts of all buckets, including empty ones, and the index of the first.
// It returns false if there are too many or the spans are invalid.
func expandSpans(spans []histogram.Span, buckets []float64) (counts []uint64, offset int32, ok bool) {
	for i, s := range spans {
		if i == 0 {
			offset = s.Offset
		} else if s.Offset < 0 || len(counts)+int(s.Offset) > maxBuckets {
			return nil, 0, false
		} else {
			counts = append(counts, make([]uint64, s.Offset)...)
		}

		if int64(s.Length) > int64(len(buckets)) || len(counts)+int(s.Length) > maxBuckets {
			return nil, 0, false
		}
		for _, n := range buckets[:s.Length] {
			counts = append(counts, roundCount(n))
		}
		buckets = buckets[s.Length:]
	}
	return counts, offset, true
}

// roundCount rounds a count, which may be fractional in a float histogram.
func roundCount(n float64) uint64 {
	if !(n > 0) {
		return 0
	}
	return uint64(math.Round(min(n, 1<<62)))
}
