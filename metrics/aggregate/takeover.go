package aggregate

import (
	"errors"
	"math"
	"time"

	"github.com/prometheus/prometheus/model/value"

	"github.com/divvy-collector/divvy/metrics/aggregate/sharding"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// When raw series become inputs, they continue until their outputs can replace them:
//
//	reload                from                         until
//	  │ samples only pass  │ they pass and are queued    │ they are only queued
//
// The raw series of a gauge ends exactly at the first write that includes the input, so a sum over both
// stays level, even if the nodes reload at different times. The last raw sample of a counter is its
// baseline, so each increase is in one of the two.

// An overlap has the times above, in Unix ms.
type overlap struct{ from, until int64 }

// A takeoverPlan has the overlaps of one reload.
type takeoverPlan struct{ gauges, counters overlap }

func planTakeover(now time.Time, settings Settings) *takeoverPlan {
	interval, delay := settings.Interval.Milliseconds(), settings.Delay.Milliseconds()

	// An overlap begins with a whole interval, in which every input has a sample.
	findWrite := func(lead int64) int64 { return ((now.UnixMilli()+lead)/interval + 2) * interval }
	write := findWrite(delay)

	// rate lacks the increases after the last raw sample until the next write, and then extrapolates
	// a partial interval. With this lead both errors are equal, and their maximum is lowest.
	lead := delay + 2*interval/3
	end := findWrite(lead) - lead

	return &takeoverPlan{
		gauges:   overlap{from: write - delay - 1 - interval, until: write}, // the cut is 1 ms before the delay
		counters: overlap{from: end - interval, until: end},
	}
}

// A takeover is the state of an input that was passed raw, until its raw series ends.
type takeover struct {
	*overlap
	key uint64 // of its latest batch

	isReleased bool // its source has released it, and the takeover has the last hold
}

// beginTakeoverLocked starts a takeover if recent rules have passed an input, and cancels any other.
// The caller must hold mu, as for the functions below.
func (a *Aggregator) beginTakeoverLocked(index int, m match, lset telemetry.Labels) {
	in := a.inputs.at(index)
	plan := m.policy.findTakeover(lset, m.typ)
	in.set(needsMarker, plan != nil)
	if plan == nil || m.rule.Preview {
		a.endTakeoverLocked(index)
		return
	}

	t := a.takeovers[index]
	t.overlap = &plan.counters
	if in.Group.Kind() == wire.Gauge {
		t.overlap = &plan.gauges
	}

	if a.takeovers == nil {
		a.takeovers = map[int]takeover{}
	}
	a.takeovers[index] = t
	a.takeoversDue = min(a.takeoversDue, t.until)
}

func (a *Aggregator) endTakeoverLocked(index int) {
	delete(a.takeovers, index)
	if len(a.takeovers) == 0 {
		a.takeovers = nil // a map does not shrink
	}
}

// tryKeepHoldLocked gives the last hold of an input to its takeover, if the raw series has yet to end.
// The target may be moving to a node that has started with the rules, and so writes no markers.
func (a *Aggregator) tryKeepHoldLocked(index int) bool {
	in := a.inputs.at(index)
	t, ok := a.takeovers[index]
	if !ok || in.holds > 1 || !in.has(isCurrent) {
		return false
	}

	native := a.inputs.natives[index]
	isTaken := in.has(takesFloats) || (native != nil && native.isTaken)
	hasPassed := a.inputs.rawOf(index).handle != telemetry.Dropped
	t.isReleased = isTaken && hasPassed
	a.takeovers[index] = t
	return t.isReleased
}

// returnHoldLocked undoes tryKeepHoldLocked for an input that a source holds again.
func (a *Aggregator) returnHoldLocked(index int) {
	if t := a.takeovers[index]; t.isReleased {
		a.inputs.dropHold(index)
		t.isReleased = false
		a.takeovers[index] = t
	}
}

// passIfOverlappingLocked makes the sample of an input at time t pass if its raw series continues. It
// reports whether the sample must not be queued.
func (a *Aggregator) passIfOverlappingLocked(s *split, index int, t int64) (isEarly bool) {
	current, ok := a.takeovers[index]
	if !ok || t >= current.until {
		return false
	}

	current.key = s.passing.Key
	a.takeovers[index] = current
	a.inputs.at(index).set(passes, true)
	return t <= current.from
}

// rebaseIfOverlappingLocked must precede queueing a value of a counter at time t.
func (a *Aggregator) rebaseIfOverlappingLocked(index int, in *sharding.Input, t int64) {
	if current, ok := a.takeovers[index]; ok && t < current.until {
		a.node.Rebase(in, t)
	}
}

// A markerBatch identifies the staleness markers that are appended together.
type markerBatch struct {
	key uint64
	t   int64
}

// collectRawSeriesLocked ends the takeovers that are over, and returns their holds. It also returns the raw
// series to end. Their markers cannot wait for a sample: it may never come, and an alert would see a gauge twice.
func (a *Aggregator) collectRawSeriesLocked(now int64) (batches map[markerBatch][]unresolvedSeries, holds []telemetry.Handle) {
	if now < a.takeoversDue {
		return nil, nil
	}
	a.takeoversDue = math.MaxInt64

	batches = map[markerBatch][]unresolvedSeries{}
	for index, t := range a.takeovers {
		in := a.inputs.at(index)
		isGauge := in.Group.Kind() == wire.Gauge
		end := t.until
		if !isGauge {
			// Earlier samples may still arrive, and the output has yet to appear.
			end += (a.settings.Interval + a.settings.Delay).Milliseconds()
		}
		if now < end {
			a.takeoversDue = min(a.takeoversDue, end)
			continue
		}

		a.endTakeoverLocked(index)
		if t.isReleased {
			holds = append(holds, a.id.Handle(index))
		}

		cannotWait := t.isReleased || in.Last != 0
		if !cannotWait || !in.has(isCurrent) || !in.has(needsMarker) {
			continue
		}
		in.set(passes|needsMarker, false)

		lset, md := a.inputs.describe(in)
		raw := unresolvedSeries{labels: lset, md: md, handle: a.inputs.replaceRaw(index, rawSeries{})}
		raw.value = math.Float64frombits(value.StaleNaN)
		batch := markerBatch{key: t.key, t: end}
		batches[batch] = append(batches[batch], raw)
	}
	return batches, holds
}

// switchRawSeries appends the staleness markers, and the samples of returning gauges, that are due.
func (a *Aggregator) switchRawSeries() {
	a.mu.Lock()
	returning := a.collectReturningLocked(time.Now().UnixMilli())
	batches, holds := a.collectRawSeriesLocked(time.Now().UnixMilli())
	a.mu.Unlock()
	if len(holds) > 0 {
		a.Release(holds)
	}

	for batch, list := range returning {
		a.appendRaw(batch, list)
	}
	for batch, list := range batches {
		a.appendRaw(batch, list)
		for _, raw := range list {
			a.next.Release([]telemetry.Handle{raw.handle})
		}
	}
}

func (a *Aggregator) appendRaw(batch markerBatch, list []unresolvedSeries) {
	for range maxAppendAttempts {
		if err := a.tryAppendRaw(batch, list); !errors.Is(err, telemetry.ErrEpoch) {
			return
		}
	}
}

func (a *Aggregator) tryAppendRaw(batch markerBatch, list []unresolvedSeries) error {
	b := telemetry.Batch{Epoch: a.next.Epoch(), Key: batch.key, Scope: a.cfg.ID}
	var handles []telemetry.Handle
	for _, raw := range list {
		if h := a.next.Resolve(raw.labels, raw.md); h != telemetry.Dropped {
			handles = append(handles, h)
			b.Samples = append(b.Samples, telemetry.Sample{Handle: h, T: batch.t, V: raw.value})
		}
	}
	defer a.next.Release(handles)

	err := a.next.Append(&b)
	if err == nil {
		a.reports.countBatch(0, len(b.Samples), &split{markers: len(b.Samples)})
	}
	return err
}
