package otlp

import (
	"errors"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/base/memory"
)

// A dataPoint is a point of a sum, a histogram or an exponential histogram.
type dataPoint interface {
	timestampedPoint
	StartTimestamp() pcommon.Timestamp
	SetStartTimestamp(pcommon.Timestamp)
	Attributes() pcommon.Map
	Exemplars() pmetric.ExemplarSlice
	Flags() pmetric.DataPointFlags
}

var (
	errNotFinite = errors.New("the value is not finite")
	errNegative  = errors.New("the value of a monotonic sum is negative")
	errBuckets   = errors.New("the buckets are invalid")
)

// validateDelta returns an error if adding p, a point of m, would corrupt a total.
func validateDelta(m pmetric.Metric, p dataPoint) error {
	var v float64
	switch p := p.(type) {
	case pmetric.NumberDataPoint:
		v = floatValue(p)
		if v < 0 && m.Sum().IsMonotonic() {
			return errNegative
		}
	case pmetric.HistogramDataPoint:
		v = p.Sum()
		if !hasValidBounds(p) {
			return errBuckets
		}
	case pmetric.ExponentialHistogramDataPoint:
		v = p.Sum()
		if !hasValidIndexes(p) {
			return errBuckets
		}
	}

	if math.IsNaN(v) || math.IsInf(v, 0) {
		return errNotFinite
	}
	return nil
}

// hasValidBounds reports whether the bounds of p increase and match its buckets.
func hasValidBounds(p pmetric.HistogramDataPoint) bool {
	bounds := p.ExplicitBounds()
	for i, bound := range bounds.All() {
		isOutOfOrder := i > 0 && bound <= bounds.At(i-1)
		if math.IsNaN(bound) || isOutOfOrder {
			return false
		}
	}
	return p.BucketCounts().Len() == bounds.Len()+1 || p.BucketCounts().Len()+bounds.Len() == 0
}

// hasValidIndexes reports whether Prometheus supports the scale of p, and its buckets lie in the
// range of a float64. Such histograms fit into maxWidth buckets at the lowest supported scale.
func hasValidIndexes(p pmetric.ExponentialHistogramDataPoint) bool {
	if p.Scale() < histogram.ExponentialSchemaMin || p.Scale() > 20 {
		return false
	}

	limit := math.Ldexp(1100, int(p.Scale()))
	for _, b := range []pmetric.ExponentialHistogramDataPointBuckets{p.Positive(), p.Negative()} {
		first := float64(b.Offset())
		n := b.BucketCounts().Len()
		isOutOfRange := first < -limit || first+float64(n) > limit
		if n > 0 && isOutOfRange {
			return false
		}
	}
	return true
}

// copyValue copies the value and the times of a point. The attributes and exemplars of to stay.
func copyValue(to, from dataPoint) {
	switch to := to.(type) {
	case pmetric.NumberDataPoint:
		to.SetStartTimestamp(from.StartTimestamp())
		to.SetDoubleValue(floatValue(from.(pmetric.NumberDataPoint)))
	case pmetric.HistogramDataPoint:
		from := from.(pmetric.HistogramDataPoint)
		copySummary(to, from)
		from.ExplicitBounds().CopyTo(to.ExplicitBounds())
		from.BucketCounts().CopyTo(to.BucketCounts())
	case pmetric.ExponentialHistogramDataPoint:
		from := from.(pmetric.ExponentialHistogramDataPoint)
		copySummary(to, from)
		to.SetScale(from.Scale())
		to.SetZeroCount(from.ZeroCount())
		from.Positive().CopyTo(to.Positive())
		from.Negative().CopyTo(to.Negative())
	}
	to.SetTimestamp(from.Timestamp())
}

// A histogramPoint is a point of either type of histogram.
type histogramPoint interface {
	StartTimestamp() pcommon.Timestamp
	SetStartTimestamp(pcommon.Timestamp)
	Count() uint64
	SetCount(uint64)
	HasSum() bool
	Sum() float64
	SetSum(float64)
	RemoveMin()
	RemoveMax()
}

// copySummary copies the start time, the count and the sum.
func copySummary(to, from histogramPoint) {
	to.SetStartTimestamp(from.StartTimestamp())
	to.SetCount(from.Count())
	if from.HasSum() {
		to.SetSum(from.Sum())
	}
	to.RemoveMin()
	to.RemoveMax()
}

// addSummary adds the count and the sum.
func addSummary(to, from histogramPoint) {
	to.SetCount(to.Count() + from.Count())
	if from.HasSum() {
		to.SetSum(to.Sum() + from.Sum())
	}
}

// addDelta adds a valid delta to a total of the same type. The account admits new buckets.
func addDelta(to, from dataPoint, account *memory.Account) {
	switch to := to.(type) {
	case pmetric.NumberDataPoint:
		to.SetDoubleValue(floatValue(to) + floatValue(from.(pmetric.NumberDataPoint)))
	case pmetric.HistogramDataPoint:
		addHistogram(to, from.(pmetric.HistogramDataPoint), account)
	case pmetric.ExponentialHistogramDataPoint:
		addExponential(to, from.(pmetric.ExponentialHistogramDataPoint))
	}
}

func floatValue(p pmetric.NumberDataPoint) float64 {
	if p.ValueType() == pmetric.NumberDataPointValueTypeInt {
		return float64(p.IntValue())
	}
	return p.DoubleValue()
}

// maxWidth limits the buckets of a total that grows from deltas with a different bucket layout.
const maxWidth = 160

// addHistogram adds a delta to a total. If their bounds differ, the total gets the union, and
// each observation counts at the upper bound of its original bucket. No bucket ever decreases,
// and the bounds that all deltas share are exact.
func addHistogram(to, from pmetric.HistogramDataPoint, account *memory.Account) {
	if to.BucketCounts().Len() == 0 {
		to.BucketCounts().Append(to.Count())
	}

	if !to.ExplicitBounds().Equal(from.ExplicitBounds()) {
		union := append(to.ExplicitBounds().AsRaw(), from.ExplicitBounds().AsRaw()...)
		slices.Sort(union)
		union = slices.Compact(union)

		added := len(union) - to.ExplicitBounds().Len()
		if added > 0 && len(union) <= maxWidth && account.Charge(16*added) == nil {
			wider := pmetric.NewHistogramDataPoint()
			wider.ExplicitBounds().FromRaw(union)
			wider.BucketCounts().FromRaw(make([]uint64, len(union)+1))
			addBuckets(wider, to)
			wider.ExplicitBounds().MoveTo(to.ExplicitBounds())
			wider.BucketCounts().MoveTo(to.BucketCounts())
		}
	}

	addBuckets(to, from)
	addSummary(to, from)
}

// addBuckets adds each bucket of from to the bucket of to that contains its upper bound.
func addBuckets(to, from pmetric.HistogramDataPoint) {
	counts := to.BucketCounts()
	last := to.ExplicitBounds().Len()
	if from.BucketCounts().Len() == 0 {
		counts.SetAt(last, counts.At(last)+from.Count())
	}

	j := 0
	for i, n := range from.BucketCounts().All() {
		if i == from.ExplicitBounds().Len() { // the bucket +Inf
			j = last
		}
		for j < last && to.ExplicitBounds().At(j) < from.ExplicitBounds().At(i) {
			j++
		}
		counts.SetAt(j, counts.At(j)+n)
	}
}

// addExponential adds a delta to a total, at the highest scale at which both fit into maxWidth buckets.
func addExponential(to, from pmetric.ExponentialHistogramDataPoint) {
	scale := min(to.Scale(), from.Scale())
	for !fitsAtScale(to, from, scale) {
		scale--
	}

	mergeBuckets(to.Positive(), to.Scale()-scale, from.Positive(), from.Scale()-scale)
	mergeBuckets(to.Negative(), to.Scale()-scale, from.Negative(), from.Scale()-scale)
	to.SetScale(scale)
	to.SetZeroCount(to.ZeroCount() + from.ZeroCount())
	addSummary(to, from)
}

// fitsAtScale reports whether two histograms together fit into maxWidth buckets on each side.
func fitsAtScale(a, b pmetric.ExponentialHistogramDataPoint, scale int32) bool {
	shiftA, shiftB := a.Scale()-scale, b.Scale()-scale
	return mergedWidth(a.Positive(), shiftA, b.Positive(), shiftB) <= maxWidth &&
		mergedWidth(a.Negative(), shiftA, b.Negative(), shiftB) <= maxWidth
}

// exponentialBuckets are the positive or the negative buckets of an exponential histogram.
type exponentialBuckets = pmetric.ExponentialHistogramDataPointBuckets

// mergedWidth returns the number of buckets in the result of mergedRange.
func mergedWidth(a exponentialBuckets, shiftA int32, b exponentialBuckets, shiftB int32) int64 {
	first, last := mergedRange(a, shiftA, b, shiftB)
	return int64(last) - int64(first)
}

// mergedRange returns the half-open range of bucket indexes that covers a and b after their scales
// are reduced by shiftA and shiftB. Empty lists are ignored.
func mergedRange(a exponentialBuckets, shiftA int32, b exponentialBuckets, shiftB int32) (first, last int32) {
	lists := []struct {
		buckets exponentialBuckets
		shift   int32
	}{{a, shiftA}, {b, shiftB}}

	isFirst := true
	for _, list := range lists {
		n := int32(list.buckets.BucketCounts().Len())
		if n == 0 {
			continue
		}

		from := list.buckets.Offset() >> list.shift
		to := (list.buckets.Offset()+n-1)>>list.shift + 1
		if isFirst {
			first, last = from, to
			isFirst = false
		}
		first = min(first, from)
		last = max(last, to)
	}
	return first, last
}

// mergeBuckets adds the buckets of b to a, after reducing their scales by shiftB and shiftA.
func mergeBuckets(a exponentialBuckets, shiftA int32, b exponentialBuckets, shiftB int32) {
	first, last := mergedRange(a, shiftA, b, shiftB)
	counts := make([]uint64, last-first)
	for i, n := range a.BucketCounts().All() {
		counts[(a.Offset()+int32(i))>>shiftA-first] += n
	}
	for i, n := range b.BucketCounts().All() {
		counts[(b.Offset()+int32(i))>>shiftB-first] += n
	}

	a.SetOffset(first)
	a.BucketCounts().FromRaw(counts)
}
