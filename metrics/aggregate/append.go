package aggregate

import (
	"errors"
	"fmt"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/metrics/aggregate/shard"
	"github.com/divvy-collector/divvy/metrics/aggregate/sharding"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// Append passes on the samples that no rule takes, and then queues the others for their owners.
func (a *Aggregator) Append(b *telemetry.Batch) error {
	nextEpoch := a.next.Epoch()
	if b.Epoch != max(a.policy.Load().epoch, nextEpoch) {
		return telemetry.ErrEpoch
	}

	samples := len(b.Samples) + len(b.Histograms)
	if a.hasReturning.Load() {
		b = a.removeHeldBack(b)
	}

	if !a.hasInputs(b) {
		passing := *b
		passing.Epoch = nextEpoch
		err := a.next.Append(&passing)
		if !errors.Is(err, telemetry.ErrEpoch) {
			a.cfg.Flow.AddForwarded(accounting.Samples, samples, err)
		}
		return err
	}

	s := a.splitBatch(b, nextEpoch)
	defer s.release()

	passing := len(s.passing.Samples) + len(s.passing.Histograms)

	// The passing samples go first. After ErrEpoch the source repeats the batch, so no input
	// may have changed by then.
	if passing+len(s.passing.Exemplars) > 0 {
		if err := a.next.Append(&s.passing); err != nil {
			if !errors.Is(err, telemetry.ErrEpoch) {
				a.cfg.Flow.AddForwarded(accounting.Samples, samples, err)
			}
			return err
		}
	}

	if unused := a.takeInputs(b, s); len(unused) > 0 {
		a.next.Release(unused)
	}
	a.reports.countBatch(samples, passing, s)
	return nil
}

// takeInputs queues the samples that rules take. It returns the handles of the raw series that have
// ended.
func (a *Aggregator) takeInputs(b *telemetry.Batch, s *split) (unused []telemetry.Handle) {
	a.mu.Lock()
	defer a.mu.Unlock()

	// This precedes the queueing, which uses the hints, and after which no input looks new.
	a.findStartsLocked(b, s.now)

	isWatched := a.cfg.Live.Watched()
	for i, sample := range b.Samples {
		index, in := a.findInputLocked(sample.Handle)
		if in == nil || (s.untakenFloats != nil && s.untakenFloats[i]) {
			continue
		}

		a.takeFloatLocked(s, index, in, sample)
		if isWatched && in.has(takesFloats) {
			a.publishInputLocked(in)
		}
	}

	for i, sample := range b.Histograms {
		switch index, in := a.findInputLocked(sample.Handle); {
		case in == nil, isGaugeHistogram(sample):
		case !s.untakenHistograms[i]:
			a.takeHistogramLocked(s, index, sample)
		case s.isTimely(sample.T): // it is too large, so the raw series has the further increases
			a.node.Withdraw(&a.findNativeLocked(index).Input)
		}
	}

	for index := range s.marked {
		a.inputs.at(index).set(needsMarker, false)
		unused = append(unused, a.inputs.replaceRaw(index, rawSeries{}))
	}

	a.armLocked()
	return unused
}

// takeFloatLocked queues a float if a rule takes it. The caller must hold mu, as for the functions
// below.
func (a *Aggregator) takeFloatLocked(batch *split, index int, in *input, s telemetry.Sample) {
	if value.IsStaleNaN(s.V) {
		a.endNativeLocked(batch, index, in, s)
	} else {
		in.set(hasFloats, true)
		if a.takeovers != nil && in.isCounter() {
			a.rebaseIfOverlappingLocked(index, &in.Input, s.T)
		}
	}

	isUsual := !in.has(isYoung) && s.T-in.Last <= shard.Lookback && batch.isTimely(s.T)
	switch {
	case !in.has(takesFloats):
	case a.cfg.IsTrial:
		a.node.Add(&in.Input, a.advanceTrialLocked(&in.Input, nil), s.V)
	case in.Last == 0 && !in.isCounter() && a.policy.Load().isRecent():
		a.node.AddHinted(&in.Input, s.T, s.V, wire.TakesOver)
	case isUsual, !in.isCounter():
		a.node.Add(&in.Input, s.T, s.V)
	default:
		hint := a.useHintLocked(index, batch.now) | batch.findGapHint(&in.Input, timedValue{s.T, s.V})
		a.node.AddHinted(&in.Input, s.T, s.V, hint)
	}
}

// findGapHint returns wire.SpansGap if the owner of a counter may need it for a sample, or else no hint.
func (s *split) findGapHint(in *sharding.Input, sample timedValue) wire.Hint {
	// A scrape keeps its handles, so a new one may follow a time under other labels. A receiver releases idle ones.
	mayContinue := in.Last != 0 || s.passing.Source == telemetry.FromOther
	hasGap := sample.t-in.Last > shard.Lookback
	isOldZero := sample.v == 0 && !s.isTimely(sample.t) // an owner skips it otherwise

	if (mayContinue && hasGap) || isOldZero {
		return wire.SpansGap
	}
	return 0
}

// endNativeLocked queues a staleness marker for the native histograms of an input, if it may have
// any. Another node may have received them.
func (a *Aggregator) endNativeLocked(batch *split, index int, in *input, marker telemetry.Sample) {
	if in.has(hasFloats) && a.inputs.natives[index] == nil {
		return
	}

	native := a.findNativeLocked(index)
	if !native.isTaken {
		return
	}
	if native.Group == 0 {
		a.moveNativeLocked(native, &histogram.FloatHistogram{})
	}
	a.node.AddHinted(&native.Input, marker.T, marker.V, a.useHintLocked(index, batch.now))
}

func (a *Aggregator) takeHistogramLocked(batch *split, index int, s telemetry.HistogramSample) {
	native := a.findNativeLocked(index)
	if !native.isTaken {
		return
	}

	h := s.FH
	if h == nil {
		h = s.H.ToFloat(&a.converted)
	}
	if value.IsStaleNaN(h.Sum) {
		a.endNativeLocked(batch, index, a.inputs.at(index), telemetry.Sample{T: s.T, V: h.Sum})
		return
	}

	a.moveNativeLocked(native, h)
	a.rebaseIfOverlappingLocked(index, &native.Input, s.T)
	if a.cfg.IsTrial {
		s.T = a.advanceTrialLocked(&native.Input, h)
	}

	hint := a.useHintLocked(index, batch.now) | batch.findGapHint(&native.Input, timedValue{s.T, h.Count})
	a.node.AddHintedHistogram(&native.Input, s.T, h, hint)
	if a.cfg.Live.Watched() {
		a.publishInputLocked(a.inputs.at(index))
	}
}

// moveNativeLocked puts an input into the group for the layout of h, and withdraws it from another.
func (a *Aggregator) moveNativeLocked(native *nativeInput, h *histogram.FloatHistogram) {
	series := wire.Series{Group: native.base.Group.ForHistogram(h), Source: native.base.Source}
	if series != native.Series {
		a.node.Withdraw(&native.Input)
		a.inputs.setNativeSeries(native, series)
	}
}

func (a *Aggregator) publishInputLocked(in *input) {
	a.cfg.Live.Publish(func() string {
		lset, _ := a.inputs.describe(in)
		group := mustDecodeDescriptor(a.inputs.findDescriptor(in.Group))
		return fmt.Sprintf("%s => %s", lset, group.OutputLabels(in.Group, ""))
	})
}

// trialStart is the time of the virtual clock at which a trial begins, in Unix ms.
const trialStart = 1e12

// advanceTrialLocked returns the time of an input's next sample in a trial. Before the first one it
// adds a zero, with the layout of h unless that is nil.
func (a *Aggregator) advanceTrialLocked(in *sharding.Input, h *histogram.FloatHistogram) int64 {
	switch {
	case in.Last != 0:
	case h != nil:
		_, zero := telemetry.ZeroHistogram(nil, h)
		a.node.AddHistogram(in, trialStart, zero)
	default:
		a.node.Add(in, trialStart, 0)
	}

	a.trialEnd = max(a.trialEnd, in.Last+1)
	return in.Last + 1
}
