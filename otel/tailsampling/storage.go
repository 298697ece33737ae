package tailsampling

import (
	"time"

	"github.com/open-telemetry/opentelemetry-collector-contrib/processor/tailsamplingprocessor/cache"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

// This file has the calls that the processor makes, all from one goroutine. For a trace they are:
//
//	decisionCache.Get, Append      for each request with spans of it
//	Take, recordDecision           at its deadline; other strategies and limits omit Take
//	decisionCache.Put and Get      after each decision
//	Delete                         if that Get has found it, or if num_traces evicts it

// A storage is the table as the processor's tail storage extension.
type storage struct {
	component.StartFunc
	component.ShutdownFunc
	*table
	overflow *overflow
}

// Append stores undecided spans, or adds them to their evicted trace.
func (s storage) Append(id pcommon.TraceID, spans ptrace.Traces) error {
	if !s.tryAppend(id, spans) {
		s.overflow.addSpans(spans)
	}
	return nil
}

func (s storage) tryAppend(id pcommon.TraceID, spans ptrace.Traces) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	if _, isEvicted := s.evicted[id]; isEvicted {
		return false
	}

	tr := s.traces[id]
	if tr == nil {
		tr = &trace{spans: ptrace.NewTraces(), arrival: time.Now()}
		s.traces[id] = tr
	}

	spans.ResourceSpans().MoveAndAppendTo(tr.spans.ResourceSpans())
	tr.isScheduled = true

	if tr.isStale || s.findDestinationLocked(id) != "" {
		s.markDirtyLocked(id)
	}
	return true
}

// Take removes and returns the spans that the processor decides on.
func (s storage) Take(id pcommon.TraceID) (ptrace.Traces, error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	tr := s.traces[id]
	if tr == nil {
		return ptrace.NewTraces(), nil
	}
	if !tr.isDetached() {
		return tr.removeSpans(), nil
	}

	// Without a resource the processor would count a dropped trace, and keep its entry.
	placeholder := ptrace.NewTraces()
	placeholder.ResourceSpans().AppendEmpty()
	tr.isStale = true
	return placeholder, nil
}

// Delete records that the processor has deleted its entry, including any decision. Undecided spans go
// to the overflow.
func (s storage) Delete(id pcommon.TraceID) error {
	if spans, isEvicted := s.deleteEntry(id); isEvicted {
		s.overflow.addSpans(spans)
	}
	return nil
}

func (s storage) deleteEntry(id pcommon.TraceID) (_ ptrace.Traces, isEvicted bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if d, ok := s.decisions.get(id); ok {
		d.isExternal = true
		s.decisions.put(id, d)
	}

	tr := s.traces[id]
	if tr != nil && tr.isDetached() {
		s.unscheduleLocked(id, tr)
		return ptrace.Traces{}, false
	}

	s.removeLocked(id)
	if tr == nil || !tr.hasSpans() {
		return ptrace.Traces{}, false
	}
	s.evicted[id] = tr.arrival
	return tr.spans, true
}

// recordDecision receives a decision of the processor. For a detached trace it counts only if
// isConclusive reports that the missing spans could not have changed it.
func (t *table) recordDecision(id pcommon.TraceID, isSampled bool, isConclusive func() bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	tr := t.traces[id]
	isDetached := tr != nil && tr.isDetached()
	if isDetached && !isConclusive() {
		tr.isStale = true
		tr.isDiscarded = true
		return
	}

	if d, ok := t.decisions.get(id); !ok || d.isSampled != isSampled {
		d = t.newDecisionLocked(id, isSampled)
		t.decisions.put(id, d)
		t.queueDecisionLocked(id, d)
	}

	if isDetached {
		t.unscheduleLocked(id, tr)
	} else {
		t.removeLocked(id)
	}
}

func (t *table) newDecisionLocked(id pcommon.TraceID, isSampled bool) decision {
	// A rejection of a part of a trace must not discard the owner's part.
	isPartial := !t.isRouted || t.pinned[id] || t.failing[t.findPeer(id)]
	return decision{isSampled: isSampled, isPrivate: isPartial && !isSampled}
}

// A decisionCache is one of the processor's two caches. It adds the external decisions to the cache
// of the configuration. It also reports discarded traces, so that the processor deletes their entries.
type decisionCache struct {
	table      *table
	isSampled  bool
	configured cache.Cache
}

// Get reports whether the trace has the decision of this cache.
func (c decisionCache) Get(id pcommon.TraceID) (cache.DecisionMetadata, bool) {
	metadata, found := c.configured.Get(id)

	t := c.table
	t.mu.Lock()
	defer t.mu.Unlock()

	d, isDecided := t.decisions.get(id)
	if isDecided && d.isExternal && d.isSampled == c.isSampled {
		found = true
	}

	tr := t.traces[id]
	if found && tr != nil && !tr.isScheduled {
		t.unscheduleLocked(id, tr) // it was restarted, and no Append follows
	}

	isDiscarded := tr != nil && tr.isDiscarded
	return metadata, found || isDiscarded
}

// Put stores a decision, unless it is discarded.
func (c decisionCache) Put(id pcommon.TraceID, metadata cache.DecisionMetadata) {
	c.table.mu.Lock()
	tr := c.table.traces[id]
	isDiscarded := tr != nil && tr.isDiscarded
	c.table.mu.Unlock()

	if !isDiscarded {
		c.configured.Put(id, metadata)
	}
}
