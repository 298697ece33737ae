package aggregate

import (
	"context"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

// Resolve returns the handle of an input, or that of the next sink if no rule may take the series.
func (a *Aggregator) Resolve(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Handle {
	floats := plainFloats
	if aggregation.IsMisnamedGauge(md) {
		floats = gaugeFloats
	}

	p := a.policy.Load()
	rule, typ := p.rules.findAny(lset, floats)
	m := match{p, rule, typ, floats == gaugeFloats}
	if rule != nil {
		if h, ok := a.resolveInput(m, lset, aggregation.WithoutHint(md)); ok {
			raw := telemetry.Dropped
			if m.passesFloats() {
				raw = h
			}
			a.leaveFormerGroup(m, lset, aggregation.WithoutHint(md), raw)
			return h
		}
	}

	h := a.next.Resolve(lset, md)
	a.leaveFormerGroup(m, lset, aggregation.WithoutHint(md), h)
	return h
}

// A match is the result of ruleList.findAny.
type match struct {
	policy  *policy
	rule    *aggregation.Rule
	typ     sampleType
	isGauge bool // the floats are gaugeFloats
}

// passesFloats reports whether the floats of an input also go to the next sink.
func (m match) passesFloats() bool { return m.typ == nativeHistograms || m.rule.Preview }

// resolveInput returns false if the labels are too large for a request.
func (a *Aggregator) resolveInput(m match, lset telemetry.Labels, md *telemetry.Metadata) (telemetry.Handle, bool) {
	a.mu.Lock()
	defer a.mu.Unlock()

	isForFloats := m.typ != nativeHistograms
	a.usage.addSeries(m.rule, lset, isForFloats)
	if m.isGauge {
		a.withdrawMistakenLocked(m.policy, lset)
	}

	id := &a.inputs.identity
	id.Compute(m.rule, lset, md)
	if len(id.Descriptor) > wire.MaxDescriptorBytes {
		return telemetry.Dropped, false
	}

	index := a.inputs.acquire()
	a.returnHoldLocked(index)

	in := a.inputs.at(index)
	hasNewRules := !in.has(isCurrent) || in.has(isGauge) != m.isGauge
	if hasNewRules {
		in.set(isCurrent, m.policy == a.policy.Load())
		in.set(isGauge, m.isGauge)
		in.set(takesFloats, isForFloats)
		in.set(passesFloats, m.passesFloats())
		in.set(passes, in.has(passesFloats))
		a.beginTakeoverLocked(index, m, lset)
	}

	// The function or the metadata of a group may change. A caller that only verifies a handle
	// passes no metadata.
	mayDiffer := hasNewRules || md != nil
	if !mayDiffer {
		return a.id.Handle(index), true
	}

	hasChanged := a.inputs.descriptors.replace(id.Group, id.Descriptor)
	if hasChanged && in.Last != 0 {
		a.node.Describe(id.Group)
	}
	return a.id.Handle(index), true
}

// withdrawMistakenLocked withdraws the counter for which a gauge was taken before its type was known. Remote
// write 1.0 sends types later than samples. The caller must hold mu.
func (a *Aggregator) withdrawMistakenLocked(p *policy, lset telemetry.Labels) {
	rule := p.rules.find(lset, plainFloats)
	if rule == nil || rule.Function != aggregation.ByName {
		return
	}

	id := &a.inputs.identity
	id.Compute(rule, lset, nil)
	if found := *a.inputs.findLink(id.Series); found != 0 {
		in := a.inputs.at(int(found - 1))
		a.node.Withdraw(&in.Input)
		in.Last = 0
	}
}

// Release releases handles: see telemetry.Sink.
func (a *Aggregator) Release(handles []telemetry.Handle) {
	if a.hasReturning.Load() {
		a.releaseReturning(handles)
	}

	for _, h := range handles {
		if h.Sink() == a.id {
			a.next.Release(a.releaseInputs(handles))
			break
		}
	}
	a.next.Release(handles) // ignores those of inputs
}

// releaseInputs returns the handles of the raw series that are no longer needed.
func (a *Aggregator) releaseInputs(handles []telemetry.Handle) (raws []telemetry.Handle) {
	a.mu.Lock()
	defer a.mu.Unlock()

	for _, h := range handles {
		index, in := a.findInputLocked(h)
		if in == nil {
			continue
		}

		if a.tryKeepHoldLocked(index) {
			raws = append(raws, a.inputs.replaceRaw(index, rawSeries{}))
			continue
		}

		wasLast := a.inputs.dropHold(index)
		if !wasLast {
			continue
		}
		a.withdrawIfUnmatchedLocked(index, in)
		a.noteEndedLocked(index, in)
		a.endTakeoverLocked(index)
		if raw := a.inputs.remove(index); raw != telemetry.Dropped {
			raws = append(raws, raw)
		}
	}

	a.armLocked()
	return raws
}

// findInputLocked returns nil unless h is the handle of an input. The caller must hold mu.
func (a *Aggregator) findInputLocked(h telemetry.Handle) (index int, in *input) {
	index, isOurs := a.id.Index(h)
	if !isOurs {
		return 0, nil
	}
	return index, a.inputs.find(index)
}

// withdrawIfUnmatchedLocked withdraws an input if the rules have changed and no longer put it into
// its group. Any other input may continue, here or on another node. The caller must hold mu.
func (a *Aggregator) withdrawIfUnmatchedLocked(index int, in *input) {
	if in.has(isCurrent) {
		return
	}

	floats := plainFloats
	if in.has(isGauge) {
		floats = gaugeFloats
	}

	lset, _ := a.inputs.describe(in)
	rule, _ := a.policy.Load().rules.findAny(lset, floats)
	if rule != nil {
		a.inputs.identity.Compute(rule, lset, nil)
		if a.inputs.identity.Series == in.Series {
			return
		}
	}

	// A gauge stays in its former output until the current scrape, with which it enters the new one or returns.
	if in.Group.Kind() == wire.Gauge && in.Last != 0 {
		in.Last = max(in.Last, a.clock().UnixMilli()-1)
	}

	a.node.Withdraw(&in.Input)
	if native := a.inputs.natives[index]; native != nil {
		a.node.Withdraw(&native.Input)
	}
}

// Epoch changes with the rules that are in effect, and with the next sink.
func (a *Aggregator) Epoch() telemetry.Epoch { return max(a.policy.Load().epoch, a.next.Epoch()) }

// Revise implements telemetry.Reviser for changes of the next sink, which inputs survive.
func (a *Aggregator) Revise(since telemetry.Epoch) *telemetry.Revision {
	if a.policy.Load().epoch > since {
		return nil
	}
	return a.next.Revise(since)
}

// FindDrop implements accounting.DropFinder. Only the next sink drops series.
func (a *Aggregator) FindDrop(lset telemetry.Labels) accounting.Drop {
	next := a.next.FindDrop(lset)
	if next == nil {
		return nil
	}
	return accounting.JoinDrops(forwardCounter{a.cfg.Flow.Ledger()}, next)
}

// A forwardCounter counts the samples of a series that a later component drops.
type forwardCounter struct{ ledger *accounting.Ledger }

func (c forwardCounter) Count(samples int) { c.ledger.AddForwarded(accounting.Samples, samples, nil) }

// Route implements telemetry.RenameRouter. Whether an input passes depends on its samples.
func (a *Aggregator) Route(h telemetry.Handle, visit func(telemetry.Sink, telemetry.Handle)) bool {
	return h.Sink() != a.id && a.next.Route(h, visit)
}

// Flush flushes the samples that have passed.
func (a *Aggregator) Flush(ctx context.Context) error { return a.next.Flush(ctx) }

// CommitSoon implements telemetry.Committer.
func (a *Aggregator) CommitSoon() { a.next.CommitSoon() }

// Delivered waits for the samples that have passed. The order of inputs does not matter.
func (a *Aggregator) Delivered(ctx context.Context) error { return a.next.Delivered(ctx) }

// SaveCopy implements telemetry.Saver for the samples that pass.
func (a *Aggregator) SaveCopy(b *telemetry.Batch) (discard func()) {
	if !a.hasInputs(b) {
		return a.next.SaveCopy(b)
	}

	s := a.splitBatch(b, a.next.Epoch())
	defer s.release()
	return a.next.SaveCopy(&s.passing)
}
