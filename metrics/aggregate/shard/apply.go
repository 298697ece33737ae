package shard

import (
	"github.com/prometheus/prometheus/model/histogram"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// applySample applies a sample to its input and group.
func (w *Writer) applySample(s *Shard, sample *dueSample) {
	in := &s.inputs[sample.input]

	// This makes repeated and reordered messages harmless. An older value would look like a reset.
	if sample.t <= in.t {
		return
	}

	g := &s.groups[in.group]
	isPunctual := sample.t > w.previousCut && sample.t-in.t <= Lookback
	isUsual := sample.native == isFloat && sample.hint == 0 && in.flags == hasBaseline|isActive
	if !isPunctual || !isUsual {
		w.applyAnySample(s, sample)
		return
	}

	if g.id.Kind() == wire.Counter {
		g.addIncrease(in, sample.v)
	}
	g.flags |= hasNews
	in.t = sample.t
	in.v = sample.v
}

// applyAnySample is applySample without the shortcut.
func (w *Writer) applyAnySample(s *Shard, sample *dueSample) {
	in := &s.inputs[sample.input]
	start := sample.hint.Start()

	// An input that started before EmptyAt may have counted in a run whose state is lost.
	hasStart := start > 0 && start >= s.EmptyAt
	if hasStart && in.flags&isFirst != 0 && in.t > start {
		w.countBaseline(s, int(sample.input))
	}

	switch sample.native {
	case isMarker:
		// The baseline stays, so that the increase across a failed scrape still counts.
		in.flags &^= isActive
	case isWithdrawal:
		in.flags = 0
		s.setHistogram(int(sample.input), nil)
	default:
		w.applyValue(s, sample, hasStart && in.t == 0)
	}
	in.t = sample.t
}

// countBaseline adds the first value of an input to its group.
func (w *Writer) countBaseline(s *Shard, index int) {
	in := &s.inputs[index]
	in.flags &^= isFirst
	w.noteNews(s, in.group)

	g := &s.groups[in.group]
	if h := s.histogramOf(index); h != nil {
		g.addHistogram(h)
	} else {
		g.addFloat(in.v)
	}
}

// applyValue applies a sample with a value, except for its time. isNew says that it counts from zero.
func (w *Writer) applyValue(s *Shard, sample *dueSample, isNew bool) {
	in := &s.inputs[sample.input]
	w.noteNews(s, in.group)

	// A zero may be the sample at a start timestamp, which is older than its scrape.
	if sample.t <= s.Cut && sample.v != 0 {
		w.counts.Late++
	}

	flags := hasBaseline | isActive
	switch g := &s.groups[in.group]; {
	case g.id.Kind() != wire.Gauge:
		flags |= w.chooseBaseline(s, sample, isNew)
		w.countIncrease(s, sample)
	case sample.hint&wire.TakesOver != 0:
		g.flags &^= needsZero // the first write need not wait for the other inputs
	}
	in.flags = flags
	in.v = sample.v
}

// chooseBaseline sets or removes the baseline against which a sample counts. It returns the additional
// flags of the input after the sample.
func (w *Writer) chooseBaseline(s *Shard, sample *dueSample, isNew bool) inputFlags {
	index := int(sample.input)
	in := &s.inputs[index]
	hasGap := sample.t-in.t > Lookback

	switch {
	case isNew:
		in.flags = hasBaseline
		if sample.native != isFloat {
			s.setHistogram(index, newZeroHistogram(w.histograms[sample.native]))
		}
	case in.t == 0:
		return isFirst
	case hasGap && in.isSlow(sample.hint):
		return isSparse
	case hasGap:
		// The increase of the gap would be a spike, and may have counted under other labels.
		hasRestarted := sample.hint != 0 && sample.v < in.v
		if !hasRestarted {
			in.flags = 0
			s.setHistogram(index, nil)
		}
	}

	if sample.t <= w.Cut-Lookback {
		return isSparse
	}
	return 0
}

// isSlow reports whether a long gap before a sample with the given hint is no interruption of the input.
func (in *input) isSlow(hint wire.Hint) bool {
	mayContinue := in.flags&isFirst != 0 || hint&wire.SpansGap != 0
	return in.flags&isSparse != 0 || (in.flags&isActive != 0 && mayContinue)
}

// countIncrease adds the increase up to a sample to its group, or to w.late.
func (w *Writer) countIncrease(s *Shard, sample *dueSample) {
	in := &s.inputs[sample.input]
	isStartZero := sample.v == 0 && in.v != 0
	isLate := sample.t <= w.previousCut && in.flags&hasBaseline != 0 && !isStartZero

	var late group
	g := &s.groups[in.group]
	if isLate {
		g = &late
	}

	switch {
	case sample.native != isFloat:
		s.applyHistogram(g, int(sample.input), w.histograms[sample.native])
	case in.flags&hasBaseline != 0:
		g.addIncrease(in, sample.v)
	}

	hasIncrease := sample.native == isFloat || late.native != nil
	if isLate && hasIncrease {
		w.late = append(w.late, lateIncrease{group: in.group, from: in.t, t: sample.t, v: late.total, native: late.native})
	}
}

// noteNews must precede the changes of a group that may have had no active input. Its output resumes with
// the old total, without which rate would miss the first increase.
func (w *Writer) noteNews(s *Shard, index int32) {
	g := &s.groups[index]
	wasIdle := g.flags&(isLive|hasNews) == 0 && g.id.Kind() != wire.Gauge
	lacksLayout := g.id.Kind() == wire.Native && g.native == nil
	g.flags |= hasNews

	switch at := s.Written + 1; { // the marker may be from the last write
	case !wasIdle:
	case g.flags&needsZero != 0:
		g.since = max(g.since, s.Written)
	case at < w.At && g.resumed == nil && !lacksLayout:
		g.resume(at)
	}
}

// addIncrease adds the increase of a counter from its baseline to v.
func (g *group) addIncrease(in *input, v float64) {
	increase := v - in.v
	in.recordReset(increase < 0)
	if increase < 0 {
		// As in PromQL, a counter that has fallen has restarted at zero.
		increase = v
	}
	g.addFloat(increase)
}

func (g *group) addFloat(increase float64) {
	if increase > 0 && isFinite(g.total+increase) {
		g.total += increase
	}
}

// applyHistogram is like addIncrease, and also replaces the baseline.
func (s *Shard) applyHistogram(g *group, index int, h *histogram.FloatHistogram) {
	baseline := s.histogramOf(index)

	// The hint that there was no reset is about a previous sample, which may be lost.
	isReset := h.CounterResetHint == histogram.CounterReset
	h.CounterResetHint = histogram.UnknownCounterReset
	s.setHistogram(index, h)
	if baseline == nil {
		return
	}

	in := &s.inputs[index]
	increase := h
	isReset = isReset || h.DetectReset(baseline)
	in.recordReset(isReset)
	if !isReset {
		difference, _, _, err := h.Copy().Sub(baseline)
		if err != nil {
			return
		}
		increase = difference
	}

	g.addHistogram(increase)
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
	unstableScore = 10 // needs at least four resets, so a single restart does not reach it
	maxScore      = 16 // a repaired input is stable again after seven samples
)

func (in *input) recordReset(isReset bool) {
	switch {
	case isReset:
		in.resets = min(in.resets+resetScore, maxScore)
	case in.resets > 0:
		in.resets--
	}
}
