package aggregate

import (
	"slices"

	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// When a rule gives up a gauge, its output has the input until the write that applies the withdrawal. The raw
// series returns exactly at that write, with its latest value, so a sum over both stays level:
//
//	first sample with the new rules          write
//	  │ withdrawal; samples are held back      │ the latest one is appended; later ones pass

// A returningGauge is a raw series that was an input recently.
type returningGauge struct {
	unresolvedSeries
	overlap // the times of the samples that are held back

	key      uint64 // of its latest batch
	hasValue bool
	holds    int
}

// leaveFormerGroup handles a series that recent rules may have put into another group than m.rule, which may be nil.
// raw is the handle that its source gets, or Dropped if its floats do not pass.
func (a *Aggregator) leaveFormerGroup(m match, lset telemetry.Labels, md *telemetry.Metadata, raw telemetry.Handle) {
	floats := plainFloats
	if m.isGauge {
		floats = gaugeFloats
	}
	former, isStored := m.policy.findFormerRule(lset, floats)
	if former == nil {
		return
	}

	a.mu.Lock()
	defer a.mu.Unlock()

	id := &a.inputs.identity
	var current wire.Series
	if m.rule != nil {
		id.Compute(m.rule, lset, md)
		current = id.Series
	}
	id.Compute(former, lset, md)
	if id.Series == current || len(id.Descriptor) > wire.MaxDescriptorBytes {
		return
	}

	// While a node lacks the component, all outputs end at once.
	now := a.clock().UnixMilli()
	if raw != telemetry.Dropped && id.Group.Kind() == wire.Gauge && len(a.node.Lacking()) == 0 {
		a.holdBackLocked(unresolvedSeries{labels: lset, md: md, handle: raw}, now)
	}

	// The previous process had the handle whose release would withdraw the input.
	if isStored && *a.inputs.findLink(id.Series) == 0 {
		index := a.inputs.acquire()
		a.node.Rebase(&a.inputs.at(index).Input, now)
		a.inputs.remove(index)
		a.armLocked()
	}
}

// holdBackLocked adds a hold on a returning gauge. The caller must hold mu.
func (a *Aggregator) holdBackLocked(raw unresolvedSeries, now int64) {
	g := a.returning[raw.handle]
	if g == nil {
		// Older samples are a backlog, which no output has covered.
		interval, delay := a.settings.Interval.Milliseconds(), a.settings.Delay.Milliseconds()
		times := overlap{from: now - interval - delay, until: ((now+delay)/interval + 1) * interval}

		g = &returningGauge{unresolvedSeries: raw, overlap: times}
		a.returning[raw.handle] = g
		a.hasReturning.Store(true)
	}
	g.holds++
}

// releaseReturning removes holds. The next sink may give a released handle to another series.
func (a *Aggregator) releaseReturning(handles []telemetry.Handle) {
	a.mu.Lock()
	defer a.mu.Unlock()

	for _, h := range handles {
		if g := a.returning[h]; g != nil && g.holds > 1 {
			g.holds--
		} else {
			delete(a.returning, h)
		}
	}
}

// removeHeldBack returns a copy of b without the samples that are held back.
func (a *Aggregator) removeHeldBack(b *telemetry.Batch) *telemetry.Batch {
	rest := *b
	rest.Samples = nil
	rest.Starts = nil

	a.mu.Lock()
	defer a.mu.Unlock()

	for i, s := range b.Samples {
		if g := a.returning[s.Handle]; g != nil && s.T > g.from {
			g.key = b.Key
			g.value = s.V
			g.hasValue = s.T < g.until && !value.IsStaleNaN(s.V)
			if s.T < g.until {
				continue
			}
		}

		if k, ok := slices.BinarySearchFunc(b.Starts, i, func(s telemetry.Start, i int) int { return s.Index - i }); ok {
			rest.Starts = append(rest.Starts, telemetry.Start{Index: len(rest.Samples), T: b.Starts[k].T})
		}
		rest.Samples = append(rest.Samples, s)
	}
	return &rest
}

// collectReturningLocked returns the first samples of the gauges that are due. The caller must hold mu.
func (a *Aggregator) collectReturningLocked(now int64) map[markerBatch][]unresolvedSeries {
	if !a.hasReturning.Load() {
		return nil
	}

	batches := map[markerBatch][]unresolvedSeries{}
	isRecent := a.policy.Load().isRecent()
	for h, g := range a.returning {
		if now < g.until {
			continue
		}

		if g.hasValue {
			batch := markerBatch{key: g.key, t: g.until}
			batches[batch] = append(batches[batch], g.unresolvedSeries)
		}

		// The entry stays while the rules are recent, so that resolving the series again begins no other wait.
		g.hasValue = false
		if !isRecent {
			delete(a.returning, h)
		}
	}

	a.hasReturning.Store(len(a.returning) > 0)
	return batches
}
