package shard

import (
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/divvy-collector/divvy/internal/metrics/aggregate/wire"
)

// applySample applies a sample to its input and group.
func (w *Writer) applySample(s *Shard, sample *dueSample) {
	in := &s.inputs[sample.input]
	if sample.t <= in.t {
		return
	}
	in.t = sample.t

	switch sample.native {
	case isMarker:
		in.flags &^= isActive
		return
	case isWithdrawal:
		in.flags = 0
		s.setHistogram(int(sample.input), nil)
		return
	}

	// A zero may be the sample at a start timestamp, which is older than its scrape.
	if sample.t <= s.Cut && sample.v != 0 {
		w.counts.Late++
	}

	g := &s.groups[in.group]
	switch {
	case sample.native != isFloat:
		if !w.applyHistogram(s, int(sample.input), w.histograms[sample.native]) {
			return
		}
	case g.id.Kind() == wire.Counter && in.flags&hasBaseline != 0:
		g.addIncrease(in, sample.v)
	}

	g.flags |= hasNews
	in.v = sample.v
	if in.flags&hasBaseline == 0 {
		in.flags = hasBaseline | isActive | isFirst
	} else {
		in.flags = hasBaseline | isActive
	}
}

// addIncrease adds the increase of a counter from its baseline to v.
func (g *group) addIncrease(in *input, v float64) {
	increase := v - in.v
	in.recordReset(increase < 0)
	if increase < 0 {
		increase = v
	}

	// A new pod has counted its first value just now, and a pod that returns has not. The cap is
	// about right for the former, and cannot be a spike for the latter.
	if in.flags&isFirst != 0 {
		increase += max(min(in.v, increase), 0)
	}

	if increase > 0 && isFinite(g.total+increase) {
		g.total += increase
	}
}

// applyHistogram is like addIncrease, and also replaces the baseline. It returns false if there is
// no memory for that.
func (w *Writer) applyHistogram(s *Shard, index int, h *histogram.FloatHistogram) bool {
	baseline := s.histogramOf(index)
	if baseline == nil && !w.admit(2*h.Size()) {
		w.counts.NoMemory++
		return false
	}

	// The hint that there was no reset is about a previous sample, which may be lost.
	isReset := h.CounterResetHint == histogram.CounterReset
	h.CounterResetHint = histogram.UnknownCounterReset
	s.setHistogram(index, h)
	if baseline == nil {
		return true
	}

	in := &s.inputs[index]
	increase := h
	isReset = isReset || h.DetectReset(baseline)
	in.recordReset(isReset)
	if !isReset {
		difference, _, _, err := h.Copy().Sub(baseline)
		if err != nil {
			return true
		}
		increase = difference
	}

	g := &s.groups[in.group]
	g.addHistogram(increase)
	switch {
	case in.flags&isFirst == 0:
	case baseline.Count <= increase.Count:
		g.addHistogram(baseline)
	default:
		g.addHistogram(increase)
	}
	return true
}

// addHistogram adds an increase to the total of a native group.
func (g *group) addHistogram(increase *histogram.FloatHistogram) {
	if g.native == nil {
		g.native = newZeroHistogram(increase)
	}

	sum := g.native.Sum
	if _, _, _, err := g.native.Add(increase); err != nil {
		return
	}
	if !isFinite(g.native.Sum) { // as after an observation of NaN
		g.native.Sum = sum
	}

	// Rounding may leave a tiny negative count, which receivers reject.
	g.native.ZeroCount = max(g.native.ZeroCount, 0)
	for _, buckets := range [][]float64{g.native.PositiveBuckets, g.native.NegativeBuckets} {
		for i := range buckets {
			buckets[i] = max(buckets[i], 0)
		}
	}
	g.native.Compact(0)
}

func newZeroHistogram(layout *histogram.FloatHistogram) *histogram.FloatHistogram {
	return &histogram.FloatHistogram{
		Schema:        layout.Schema,
		ZeroThreshold: layout.ZeroThreshold,
		CustomValues:  layout.CustomValues,
	}
}

// A reset adds resetScore to the score of an input, and any other sample subtracts 1. The score
// rises if more than a quarter of the samples are resets. It is half of them if two series have the
// same labels, or if a gauge is taken for a counter.
const (
	resetScore    = 3
	unstableScore = 10
	maxScore      = 16
)

func (in *input) recordReset(isReset bool) {
	switch {
	case isReset:
		in.resets = min(in.resets+resetScore, maxScore)
	case in.resets > 0:
		in.resets--
	}
}
