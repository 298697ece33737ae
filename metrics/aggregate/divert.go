package aggregate

import (
	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// A sample that no shard can use is diverted: it passes as if no rule took it. Times are Unix milliseconds.

const (
	// maxLead is how far a sample may be ahead. It leaves a minute for the difference from its owner's clock.
	maxLead = shard.Lookback - 60_000

	// maxLag is the age up to which a sample is timely. With the longest interval it must stay below
	// shard.Lookback, so that the next write still sees a timely gauge.
	maxLag = 60_000
)

// isTimely reports whether a sample at time t needs none of the decisions of this file.
func (s *split) isTimely(t int64) bool { return t >= s.now-maxLag && t <= s.now+maxLead }

// isCountable reports whether a shard accepts the sample of a counter at time t.
func (s *split) isCountable(t int64) bool { return t > s.now-shard.MaxAge && t <= s.now+maxLead }

// A sampleSet has indexes in a list of samples. The zero value is empty.
type sampleSet map[int]bool

func (s *sampleSet) add(i int) {
	if *s == nil {
		*s = sampleSet{}
	}
	(*s)[i] = true
}

// divertFloatLocked decides on b.Samples[i], which a rule takes and which is not timely. The caller must hold
// mu, as for the functions below.
func (a *Aggregator) divertFloatLocked(s *split, b *telemetry.Batch, i int, in *input) {
	t := b.Samples[i].T
	isOfGauge := in.Group.Kind() == wire.Gauge

	// The next write must still see the value. A backlog that has begun to pass does so to its end.
	continuesBacklog := in.has(needsMarker) && t < s.now-maxLag-a.settings.Delay.Milliseconds()
	isPast := t <= s.now-shard.Lookback+a.settings.Interval.Milliseconds() || continuesBacklog

	switch {
	case a.cfg.IsTrial:
		return
	case t <= s.now-shard.Lookback && isStartZero(b, i): // the old total would count after it
	case isOfGauge && isPast && a.isRepresentedLocked(in, t):
	case !s.isCountable(t), isOfGauge && isPast:
		s.divert(in, t)
	default:
		return
	}
	s.untakenFloats.add(i)
}

// isRepresentedLocked reports whether the output of a gauge has held an earlier value of the input at time t.
// A sum would have the input twice if its raw series began then.
func (a *Aggregator) isRepresentedLocked(in *input, t int64) bool {
	last := in.Last
	if last == 0 {
		last, _ = a.starts.ended.Get(in.Key())
	}
	return t >= last && t < last+shard.Lookback
}

// divertHistogramLocked is like divertFloatLocked for b.Histograms[i], which may be timely.
func (a *Aggregator) divertHistogramLocked(s *split, b *telemetry.Batch, i int, in *input) {
	sample := b.Histograms[i]
	switch {
	case a.cfg.IsTrial:
		return
	case sample.T <= s.now-shard.Lookback && isNativeStartZero(b, i):
	case !s.isCountable(sample.T), isTooLarge(sample):
		s.divert(in, sample.T)
	default:
		return
	}
	s.untakenHistograms.add(i)
}

// divert makes the sample of an input at time t pass.
func (s *split) divert(in *input, t int64) {
	if in.has(passes) { // in a preview or a takeover
		return
	}
	in.set(passes, true)
	s.diverted++

	// A marker would be out of order after a sample from the future.
	in.set(needsMarker, t <= s.now+maxLead)
}

// isTooLarge reports whether a histogram exceeds wire.MaxHistogramBytes.
func isTooLarge(s telemetry.HistogramSample) bool {
	var items int
	if h := s.H; h != nil {
		items = len(h.PositiveSpans) + len(h.NegativeSpans) + len(h.PositiveBuckets) + len(h.NegativeBuckets) + len(h.CustomValues)
	} else {
		h := s.FH
		items = len(h.PositiveSpans) + len(h.NegativeSpans) + len(h.PositiveBuckets) + len(h.NegativeBuckets) + len(h.CustomValues)
	}

	const maxItemBytes = 16 // 10, and a share of the other fields
	if items*maxItemBytes <= wire.MaxHistogramBytes {
		return false
	}

	h := s.FH
	if h == nil {
		h = s.H.ToFloat(nil)
	}
	return len(wire.AppendHistogram(nil, h)) > wire.MaxHistogramBytes
}
