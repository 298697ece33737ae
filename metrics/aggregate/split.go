package aggregate

import (
	"math"
	"sync"

	"github.com/prometheus/common/model"

	"github.com/prometheus/prometheus/model/histogram"
	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// A split has the part of a batch that goes to the next sink.
type split struct {
	passing telemetry.Batch
	markers int // of its samples, for raw series that a rule takes over
	dropped int // samples of inputs that pass, and that the next sink drops

	now      int64 // Unix ms
	diverted int   // samples that pass although a rule takes their series

	// The samples of the batch that must not be queued: see divert.go.
	untakenFloats, untakenHistograms sampleSet

	unresolved []unresolvedSeries
	marked     map[int]bool // the inputs whose marker is in passing
}

// An unresolvedSeries is an input that needs a handle of the next sink.
type unresolvedSeries struct {
	index  int
	labels telemetry.Labels
	md     *telemetry.Metadata
	handle telemetry.Handle
	value  float64 // for appendRaw
}

var splits = sync.Pool{New: func() any { return new(split) }}

func (s *split) reset() {
	s.passing.Reset()
	*s = split{passing: s.passing}
}

func (s *split) release() {
	s.reset()
	splits.Put(s)
}

// hasInputs reports whether a batch has a handle of this sink. It takes no lock.
func (a *Aggregator) hasInputs(b *telemetry.Batch) bool {
	id := a.id
	for i := range b.Samples {
		if b.Samples[i].Handle.Sink() == id {
			return true
		}
	}
	for i := range b.Histograms {
		if b.Histograms[i].Handle.Sink() == id {
			return true
		}
	}
	for i := range b.Exemplars {
		if b.Exemplars[i].Handle.Sink() == id {
			return true
		}
	}
	return false
}

// splitBatch returns the items of b that pass, with the handles of the next sink in the given epoch.
func (a *Aggregator) splitBatch(b *telemetry.Batch, epoch telemetry.Epoch) *split {
	s := splits.Get().(*split)
	a.fillSplit(s, b, epoch)
	if len(s.unresolved) == 0 {
		return s
	}

	// Resolve calls the next sink, which must not happen under mu. So the batch is split a second time.
	for i := range s.unresolved {
		u := &s.unresolved[i]
		u.handle = a.next.Resolve(u.labels, u.md)
	}
	a.next.Release(a.storeRaws(s.unresolved, epoch))

	s.reset()
	a.fillSplit(s, b, epoch)
	return s
}

// storeRaws returns the handles that the new ones replace.
func (a *Aggregator) storeRaws(list []unresolvedSeries, epoch telemetry.Epoch) (old []telemetry.Handle) {
	a.mu.Lock()
	defer a.mu.Unlock()

	for _, u := range list {
		old = append(old, a.inputs.replaceRaw(u.index, rawSeries{handle: u.handle, epoch: epoch}))
	}
	return old
}

func (a *Aggregator) fillSplit(s *split, b *telemetry.Batch, epoch telemetry.Epoch) {
	s.now = a.clock().UnixMilli()
	out := &s.passing
	out.Epoch = epoch
	out.Key = b.Key
	out.Scope = b.Scope
	out.Discovery = b.Discovery
	out.Source = b.Source

	a.mu.Lock()
	defer a.mu.Unlock()

	a.splitFloatsLocked(s, b)
	a.splitHistogramsLocked(s, b)
	a.splitHistoryLocked(s, b)

	for _, e := range b.Exemplars {
		if index, in := a.findInputLocked(e.Handle); in != nil {
			e.Handle = telemetry.Dropped
			if in.has(passes) {
				e.Handle = a.findRawLocked(s, index)
			}
		}
		if e.Handle != telemetry.Dropped {
			out.Exemplars = append(out.Exemplars, e)
		}
	}
}

// splitFloatsLocked adds the floats that pass. The caller must hold mu, as for the functions below.
func (a *Aggregator) splitFloatsLocked(s *split, b *telemetry.Batch) {
	out := &s.passing
	starts := b.Starts
	for i, sample := range b.Samples {
		if index, in := a.findInputLocked(sample.Handle); in != nil {
			if !value.IsStaleNaN(sample.V) {
				in.set(passes, in.has(passesFloats))
			}
			if a.takeovers != nil && a.passIfOverlappingLocked(s, index, sample.T) {
				s.untakenFloats.add(i)
			}
			if !s.isTimely(sample.T) && in.has(takesFloats) {
				a.divertFloatLocked(s, b, i, in)
				if s.untakenFloats[i] && !in.has(passes) {
					continue
				}
			}
			if !in.has(passes | needsMarker) {
				continue
			}
			sample.Handle = a.routeLocked(s, index, sample.T)
			if sample.Handle == telemetry.Dropped {
				continue
			}
		}

		for len(starts) > 0 && starts[0].Index < i {
			starts = starts[1:]
		}
		if len(starts) > 0 && starts[0].Index == i {
			out.Starts = append(out.Starts, telemetry.Start{Index: len(out.Samples), T: starts[0].T})
		}
		out.Samples = append(out.Samples, sample)
	}
}

func (a *Aggregator) splitHistogramsLocked(s *split, b *telemetry.Batch) {
	for i, sample := range b.Histograms {
		if index, in := a.findInputLocked(sample.Handle); in != nil {
			in.set(passes, isGaugeHistogram(sample) || a.findNativeLocked(index).passes)
			if a.passIfOverlappingLocked(s, index, sample.T) {
				s.untakenHistograms.add(i)
			}
			a.divertHistogramLocked(s, b, i, in)
			sample.Handle = a.routeLocked(s, index, sample.T)
		}
		if sample.Handle != telemetry.Dropped {
			s.passing.Histograms = append(s.passing.Histograms, sample)
		}
	}
}

// splitHistoryLocked passes the history on, for a later aggregation.
func (a *Aggregator) splitHistoryLocked(s *split, b *telemetry.Batch) {
	out := &s.passing.History
	out.Since = b.History.Since
	out.ProcessStart = b.History.ProcessStart

	for _, h := range b.History.Added {
		if index, in := a.findInputLocked(h); in != nil {
			h = a.inputs.rawOf(index).handle
		}
		out.Added = append(out.Added, h)
	}
}

func isGaugeHistogram(s telemetry.HistogramSample) bool {
	if s.H != nil {
		return s.H.CounterResetHint == histogram.GaugeType
	}
	return s.FH.CounterResetHint == histogram.GaugeType
}

// routeLocked returns the handle with which an input's sample at time t passes, or Dropped. If the
// sample ends the raw series, it adds the marker.
func (a *Aggregator) routeLocked(s *split, index int, t int64) telemetry.Handle {
	in := a.inputs.at(index)
	if in.has(passes) {
		raw := a.findRawLocked(s, index)
		if raw == telemetry.Dropped {
			s.dropped++
		}
		return raw
	}

	// Until the takeover is over, the output may not exist yet, and a marker would make absent true.
	_, awaitsOutput := a.takeovers[index]
	if !in.has(needsMarker) || s.marked[index] || awaitsOutput {
		return telemetry.Dropped
	}

	if s.marked == nil {
		s.marked = map[int]bool{}
	}
	s.marked[index] = true
	if raw := a.findRawLocked(s, index); raw != telemetry.Dropped {
		marker := telemetry.Sample{Handle: raw, T: t, V: math.Float64frombits(value.StaleNaN)}
		s.passing.Samples = append(s.passing.Samples, marker)
		s.markers++
	}
	return telemetry.Dropped
}

// findRawLocked returns the handle of an input's raw series, and notes in s if it is out of date.
func (a *Aggregator) findRawLocked(s *split, index int) telemetry.Handle {
	raw := a.inputs.rawOf(index)
	isNoted := len(s.unresolved) > 0 && s.unresolved[len(s.unresolved)-1].index == index
	if raw.epoch != s.passing.Epoch && !isNoted {
		lset, md := a.inputs.describe(a.inputs.at(index))
		if a.inputs.at(index).has(isGauge) && md == nil {
			md = aggregation.TypeHint(lset.Get(model.MetricNameLabel), model.MetricTypeGauge)
		}
		s.unresolved = append(s.unresolved, unresolvedSeries{index: index, labels: lset, md: md})
	}
	return raw.handle
}

// findNativeLocked applies the rules to the native histograms of an input, once for each policy.
func (a *Aggregator) findNativeLocked(index int) *nativeInput {
	native := a.inputs.natives[index]
	if native == nil {
		native = &nativeInput{}
		a.inputs.natives[index] = native
	}

	p := a.policy.Load()
	if native.epoch == p.epoch {
		return native
	}
	native.epoch = p.epoch

	lset, md := a.inputs.describe(a.inputs.at(index))
	rule := p.rules.find(lset, nativeHistograms)
	native.isTaken = false
	if rule != nil {
		a.usage.addSeries(rule, lset, true)

		id := &a.inputs.identity
		id.Compute(rule, lset, md)
		native.isTaken = len(id.Descriptor) <= wire.MaxDescriptorBytes
		native.base = id.Series
		native.descriptor = string(id.Descriptor)
	}
	native.passes = !native.isTaken || rule.Preview
	return native
}
