package shard

import (
	"cmp"
	"math"
	"slices"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

type timedValue struct {
	t int64
	v float64
}

// A dueSample is a sample that the current write applies. With more than four fields the compiler would
// not keep it in registers, which slows collectSample.
type dueSample struct {
	timedValue
	hint   wire.Hint
	input  int32
	native int32 // an index in Writer.histograms, or one of the constants below
}

const (
	isFloat = -1 - iota
	isMarker
	isWithdrawal
)

// collectDue moves the samples up to the cut from q to w.due, and adds their inputs to s.
func (w *Writer) collectDue(s *Shard, q *Queue) {
	q.Seal()
	w.segments = append(w.segments[:0], q.Segments...)
	defer clear(w.segments)
	q.Segments = slices.Delete(q.Segments, 0, len(q.Segments))
	q.spare = slices.Delete(q.spare, 0, len(q.spare))

	for _, segment := range w.segments {
		// A segment without due samples need not be decoded. One from the far future is decoded, so that its
		// samples are dropped and do not stay in memory.
		if segment.MinTime > w.Cut && segment.MinTime <= w.At+Lookback {
			q.Segments = append(q.Segments, segment)
			continue
		}
		w.collectSegment(s, q, segment)
		q.Seal() // keeps the order

		if segment.IsReusable {
			q.spare = append(q.spare, segment.Data)
		}
	}
}

func (w *Writer) collectSegment(s *Shard, q *Queue, segment wire.Segment) {
	read := 0
	r := wire.NewReader(segment) // as a loop variable it would be copied for each sample
	for ; r.Next(); read++ {
		switch {
		case r.T <= w.Cut-Lookback && w.isTooOld(&r.Sample):
			if !isStartOrEnd(&r.Sample) {
				w.counts.TooOld++
			}
		case r.T > w.At+Lookback:
			w.counts.TooNew++
		case r.T > w.Cut:
			q.Add(&r.Sample)
		default:
			w.collectSample(s, q, &r.Sample)
		}
	}
	w.counts.Invalid += max(segment.Count-read, 0)
}

// isTooOld reports whether to skip a sample that is older than Lookback.
func (w *Writer) isTooOld(sample *wire.Sample) bool {
	if sample.Group.Kind() == wire.Gauge || sample.T <= w.Cut-sparseRetention {
		return true
	}

	// A queue that 0.4.0 has stored has the zeros at old start timestamps, after which old totals would count.
	return sample.Hint == 0 && !sample.IsWithdrawal && isStartOrEnd(sample)
}

// isStartOrEnd reports whether a sample may be the zero at a start timestamp, or a withdrawal. Both
// have earlier times than the samples that are sent with them.
func isStartOrEnd(sample *wire.Sample) bool {
	if sample.Histogram == nil {
		return sample.V == 0
	}

	h, err := wire.DecodeHistogram(sample.Histogram)
	return err == nil && h.Count == 0
}

func (w *Writer) collectSample(s *Shard, q *Queue, sample *wire.Sample) {
	due := dueSample{timedValue: timedValue{sample.T, sample.V}, hint: sample.Hint, native: isFloat}
	kind := sample.Group.Kind()
	switch {
	case sample.IsWithdrawal:
		due.native = isWithdrawal
	case value.IsStaleNaN(sample.V):
		due.native = isMarker
	case kind == wire.Native:
		h, err := wire.DecodeHistogram(sample.Histogram)
		if err != nil || !hasValidCounts(h) {
			w.counts.Invalid++
			return
		}
		due.v = h.Count
		due.native = int32(len(w.histograms))
		w.histograms = append(w.histograms, h)
	case sample.Histogram != nil, kind > wire.Native:
		w.counts.Invalid++
		return
	case kind == wire.Counter && !isFinite(sample.V): // it would spoil the total for ever
		w.counts.NotFinite++
		return
	}

	index, ok := w.findInput(s, sample)
	if ok && due.native >= 0 && s.histogramOf(index) == nil {
		ok = w.admit(2 * w.histograms[due.native].Size())
	}
	if !ok {
		w.postpone(q, sample)
		return
	}
	due.input = int32(index)
	w.due = append(w.due, due)
}

// maxPostponedBytes limits the samples of a shard that wait for memory, to 8 MiB for all shards. The
// sources of a node without memory reject new series, so few arrive.
const maxPostponedBytes = 32 << 10

// postpone keeps a sample for the next write. The earliest ones matter most: they have the baselines,
// and any later sample makes up for the others.
func (w *Writer) postpone(q *Queue, sample *wire.Sample) {
	const sampleBytes = 32

	w.postponedBytes += sampleBytes + len(sample.Histogram)
	if w.postponedBytes > maxPostponedBytes {
		w.counts.NoMemory++
		return
	}

	if sample.V == 0 {
		sample.Hint |= wire.SpansGap // see isTooOld
	}
	q.Add(sample)
}

// findInput returns the index of a sample's input, which it adds if necessary.
func (w *Writer) findInput(s *Shard, sample *wire.Sample) (index int, ok bool) {
	if index, ok := w.index.find(s, sample.Series); ok {
		return index, true
	}

	// The zero of a new group is dated at the write before its first sample, so that rate sees
	// the first increase.
	previousWrite := w.findWrite(max(sample.T, min(w.previousCut, w.Cut))) - w.Interval
	return w.index.add(s, sample.Series, max(previousWrite, s.Written), w.admit)
}

// admit stops asking after the first rejection in a write, because a rejection is expensive.
func (w *Writer) admit(bytes int) bool {
	if w.Admit != nil && !w.isFull {
		w.isFull = !w.Admit(bytes)
	}
	return !w.isFull
}

// sortDue orders the samples of each input by time. They usually arrive in that order.
func (w *Writer) sortDue(inputs int) {
	w.latest = slices.Grow(w.latest[:0], inputs)[:inputs]
	clear(w.latest)

	for _, sample := range w.due {
		if sample.t < w.latest[sample.input] {
			slices.SortStableFunc(w.due, func(a, b dueSample) int { return cmp.Compare(a.t, b.t) })
			return
		}
		w.latest[sample.input] = sample.t
	}
}

// maxCount is far above any real count, and far below the sums that overflow.
const maxCount = 1e100

func hasValidCounts(h *histogram.FloatHistogram) bool {
	// The negation also rejects NaN.
	isInvalid := func(count float64) bool { return !(count >= 0 && count <= maxCount) }
	return !isInvalid(h.Count) && !isInvalid(h.ZeroCount) &&
		!slices.ContainsFunc(h.PositiveBuckets, isInvalid) && !slices.ContainsFunc(h.NegativeBuckets, isInvalid)
}

// isFinite is false for NaN and the infinities.
func isFinite(v float64) bool { return math.Abs(v) <= math.MaxFloat64 }
