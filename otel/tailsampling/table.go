package tailsampling

import (
	"maps"
	"slices"
	"sync"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/syncs"
)

// A trace is an undecided trace, or the remainder of one for which the processor still has an
// entry.
//
//	         ┌──────── restart, if spans are left and cannot be sent ────────┐
//	         ▼                                                               │
//	─► scheduled ── spans are sent, or a peer's ──► scheduled ── deadline ─► stale ─► removed
//	         │      decision arrives                and stale
//	         └── deadline ─► decided and removed
type trace struct {
	spans    ptrace.Traces
	arrival  time.Time // of the first span on this node
	restarts int

	isScheduled bool // the processor has an entry with a deadline for it
	isStale     bool // that entry does not describe spans
	isSending   bool // some of its spans are in a request to a peer
	isDiscarded bool // the processor has decided on a placeholder, and is about to delete its entry
}

func (tr *trace) hasSpans() bool { return tr.spans.ResourceSpans().Len() > 0 }

// isDetached reports whether the processor must not decide the trace.
func (tr *trace) isDetached() bool { return tr.isStale || tr.isSending }

func (tr *trace) removeSpans() ptrace.Traces {
	spans := tr.spans
	tr.spans = ptrace.NewTraces()
	return spans
}

// restart removes the spans, which the caller passes to a processor that has no entry for them.
func (tr *trace) restart() ptrace.Traces {
	tr.isStale = false
	return tr.removeSpans()
}

// A table holds the undecided traces and the recent decisions of a Sampler. It does no I/O.
type table struct {
	findPeer func(pcommon.TraceID) string
	wake     chan struct{} // signalled when buildPlan may have work

	mu          sync.Mutex
	traces      map[pcommon.TraceID]*trace
	evicted     map[pcommon.TraceID]time.Time // traces in the overflow, with their arrival
	maxTraces   int
	decisions   decisionHistory
	pinned      map[pcommon.TraceID]bool      // traces that are decided here, regardless of their owner
	dirty       map[pcommon.TraceID]bool      // traces that buildPlan examines
	unsent      map[pcommon.TraceID]time.Time // decisions for other nodes, with the time at which they were queued
	failing     map[string]bool               // peers whose latest transfer has failed
	isRouted    bool                          // the spans come from the cluster's load balancer
	routedUntil time.Time                     // from then on, a request of another sender clears isRouted
}

func newTable(findPeer func(pcommon.TraceID) string) *table {
	return &table{
		findPeer: findPeer,
		wake:     make(chan struct{}, 1),
		traces:   map[pcommon.TraceID]*trace{},
		evicted:  map[pcommon.TraceID]time.Time{},
		pinned:   map[pcommon.TraceID]bool{},
		dirty:    map[pcommon.TraceID]bool{},
		unsent:   map[pcommon.TraceID]time.Time{},
		failing:  map[string]bool{},
	}
}

func (t *table) setLimits(traces, decisions int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.maxTraces = traces
	t.decisions.limit = decisions
}

func (t *table) pinTraces(ids ...pcommon.TraceID) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, id := range ids {
		t.pinned[id] = true
	}
}

func (t *table) findOldest() time.Time {
	t.mu.Lock()
	defer t.mu.Unlock()

	oldest := time.Now()
	for _, tr := range t.traces {
		isUndecided := !tr.isStale || tr.isSending || tr.hasSpans()
		if isUndecided && tr.arrival.Before(oldest) {
			oldest = tr.arrival
		}
	}
	for _, arrival := range t.evicted {
		if arrival.Before(oldest) {
			oldest = arrival
		}
	}
	return oldest
}

func (t *table) countSpans() (spans int) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, tr := range t.traces {
		spans += tr.spans.SpanCount()
	}
	return spans
}

// findDestinationLocked returns the peer that should decide a trace, or "" for this node.
func (t *table) findDestinationLocked(id pcommon.TraceID) string {
	if !t.isRouted || t.pinned[id] {
		return ""
	}
	return t.findPeer(id)
}

func (t *table) markDirtyLocked(id pcommon.TraceID) {
	t.dirty[id] = true
	t.wakeMover()
}

func (t *table) wakeMover() { syncs.Notify(t.wake) }

func (t *table) removeLocked(id pcommon.TraceID) {
	delete(t.traces, id)
	delete(t.pinned, id)
	delete(t.dirty, id)
}

// unscheduleLocked records that the processor will not decide a trace.
func (t *table) unscheduleLocked(id pcommon.TraceID, tr *trace) {
	tr.isScheduled = false
	tr.isDiscarded = false
	tr.isStale = true
	if tr.hasSpans() || tr.isSending {
		t.markDirtyLocked(id)
	} else {
		t.removeLocked(id)
	}
}

// detachProcessor records that the processor has stopped and its entries are gone.
func (t *table) detachProcessor() {
	t.mu.Lock()
	defer t.mu.Unlock()

	for id, tr := range t.traces {
		t.unscheduleLocked(id, tr)
	}

	for id, d := range t.decisions.all() {
		d.isExternal = true
		t.decisions.put(id, d)
	}
}

// restartOldest removes and returns the spans of the oldest traces, until at most keep are left and
// all of them arrived after due. No processor may have entries, and no transfer may be running.
func (t *table) restartOldest(due time.Time, keep int) (list []ptrace.Traces) {
	t.mu.Lock()
	defer t.mu.Unlock()

	traces := slices.SortedFunc(maps.Values(t.traces), func(a, b *trace) int { return a.arrival.Compare(b.arrival) })
	for i, tr := range traces {
		if len(traces)-i <= keep && tr.arrival.After(due) {
			break
		}
		list = append(list, tr.restart())
	}
	return list
}
