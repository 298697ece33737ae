package tailsampling

import (
	"errors"
	"time"

	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/ptrace"
)

const (
	// routedGracePeriod is how long after a routed request the requests of other senders do not
	// disable transfers. Older versions of the load balancer are such senders.
	routedGracePeriod = time.Minute

	decisionTimeout = time.Minute // after which a decision is no longer offered to a failing peer
	maxRestarts     = 2           // after which a trace is no longer offered to a failing peer
)

var (
	errNotOwner = errors.New("this node does not own the trace")
	errFull     = errors.New("the traces would fill more than half of num_traces")
)

// A plan lists the actions that the table requires.
type plan struct {
	transfers map[string]*transfer // by peer
	restarts  []ptrace.Traces      // for the processor
	sampled   []ptrace.Traces      // for the output
}

// A transfer lists the data that one peer should get.
type transfer struct {
	decisions []traceDecision
	traces    []pcommon.TraceID
}

// A traceDecision is a decision in the form that nodes exchange.
type traceDecision struct {
	id        pcommon.TraceID
	isSampled bool
}

func (p *plan) getTransfer(peer string) *transfer {
	if p.transfers[peer] == nil {
		p.transfers[peer] = &transfer{}
	}
	return p.transfers[peer]
}

// recordRequest records whether a request came from the cluster's load balancer.
func (t *table) recordRequest(isRouted bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.recordRequestLocked(isRouted)
}

func (t *table) recordRequestLocked(isRouted bool) {
	if !isRouted {
		t.isRouted = t.isRouted && time.Now().Before(t.routedUntil)
		return
	}

	t.routedUntil = time.Now().Add(routedGracePeriod)
	if !t.isRouted {
		t.isRouted = true
		t.scanOwnershipLocked()
	}
}

// scanOwnership finds the traces and decisions of other nodes. It must follow each change of ownership.
func (t *table) scanOwnership() {
	t.mu.Lock()
	defer t.mu.Unlock()

	clear(t.failing)
	if t.isRouted {
		t.scanOwnershipLocked()
	}
}

func (t *table) scanOwnershipLocked() {
	for id := range t.traces {
		if t.findDestinationLocked(id) != "" {
			t.markDirtyLocked(id)
		}
	}
	for id, d := range t.decisions.all() {
		t.queueDecisionLocked(id, d)
	}
}

// queueDecisionLocked adds a decision to unsent if a peer needs it.
func (t *table) queueDecisionLocked(id pcommon.TraceID, d decision) {
	_, isQueued := t.unsent[id]
	mayShare := t.isRouted && !d.isPrivate
	if mayShare && !isQueued && t.findPeer(id) != "" {
		t.unsent[id] = time.Now()
		t.wakeMover()
	}
}

// buildPlan returns the next actions. It repeats a transfer until that has succeeded, so no transfer may
// be running. Without hasProcessor it restarts no trace.
func (t *table) buildPlan(hasProcessor bool) plan {
	t.mu.Lock()
	defer t.mu.Unlock()

	p := plan{transfers: map[string]*transfer{}}
	for id := range t.dirty {
		t.planTraceLocked(&p, id, hasProcessor)
	}

	for id, since := range t.unsent {
		d, ok := t.decisions.get(id)
		switch peer := t.findPeer(id); {
		case !ok || peer == "":
			delete(t.unsent, id)
		case time.Since(since) > decisionTimeout:
			t.retireDecisionLocked(id)
		default:
			to := p.getTransfer(peer)
			to.decisions = append(to.decisions, traceDecision{id, d.isSampled})
		}
	}
	return p
}

func (t *table) planTraceLocked(p *plan, id pcommon.TraceID, hasProcessor bool) {
	tr := t.traces[id]
	peer := t.findDestinationLocked(id)
	d, isDecided := t.decisions.get(id)
	delete(t.dirty, id)

	needsRestart := tr.isStale && !tr.isScheduled
	staysHere := peer == "" || t.failing[peer]
	switch {
	case !tr.hasSpans():
	case isDecided:
		spans := tr.removeSpans()
		if d.isSampled {
			p.sampled = append(p.sampled, spans)
		}
		tr.isStale = true
	case hasProcessor && needsRestart && staysHere:
		p.restarts = append(p.restarts, tr.restart())
		tr.restarts++
		if peer != "" && tr.restarts >= maxRestarts {
			t.pinned[id] = true // a hanging peer would hold the spans at each deadline
		}
	case peer != "":
		to := p.getTransfer(peer)
		to.traces = append(to.traces, id)
		t.dirty[id] = true
	}

	if tr.isStale && !tr.isScheduled && !tr.hasSpans() {
		t.removeLocked(id)
	}
}

// beginSend removes and returns the spans of a trace. If it returns true, endSend must follow.
func (t *table) beginSend(id pcommon.TraceID) (ptrace.Traces, bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	tr := t.traces[id]
	if tr == nil || !tr.hasSpans() {
		return ptrace.Traces{}, false
	}

	tr.isSending = true
	return tr.removeSpans(), true
}

// endSend puts back the spans that the peer has not accepted.
func (t *table) endSend(id pcommon.TraceID, rest ptrace.Traces, hasSentAny bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	tr := t.traces[id]
	rest.ResourceSpans().MoveAndAppendTo(tr.spans.ResourceSpans())
	tr.isSending = false
	tr.isStale = tr.isStale || hasSentAny
	t.markDirtyLocked(id)
}

// retireDecisions records that a peer has accepted decisions.
func (t *table) retireDecisions(list []traceDecision) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, v := range list {
		t.retireDecisionLocked(v.id)
	}
}

func (t *table) retireDecisionLocked(id pcommon.TraceID) {
	if d, ok := t.decisions.get(id); ok {
		d.isPrivate = true
		t.decisions.put(id, d)
	}
	delete(t.unsent, id)
}

func (t *table) setFailing(peer string, isFailing bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.failing[peer] = isFailing
}

// importDecisions stores the decisions of a peer, all or none. They also apply to waiting spans.
func (t *table) importDecisions(list []traceDecision) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, v := range list {
		if t.findPeer(v.id) != "" {
			return errNotOwner
		}
	}

	t.recordRequestLocked(true)
	for _, v := range list {
		if t.pinned[v.id] && !v.isSampled {
			continue // the peer has not seen the spans on this node
		}

		d, ok := t.decisions.get(v.id)
		if !ok {
			d = decision{isSampled: v.isSampled, isExternal: true}
		}
		d.isPrivate = false
		t.decisions.put(v.id, d)

		if tr := t.traces[v.id]; tr != nil {
			tr.isStale = true
			t.markDirtyLocked(v.id)
		}
	}
	return nil
}

// admitTraces returns an error unless this node owns the traces of a peer and has capacity for
// them. They wait for a whole decision_wait while as many new traces arrive, so half of the
// capacity must stay free.
func (t *table) admitTraces(ids []pcommon.TraceID) error {
	t.mu.Lock()
	defer t.mu.Unlock()

	added := 0
	for _, id := range ids {
		if t.findPeer(id) != "" {
			return errNotOwner
		}
		if _, isDecided := t.decisions.get(id); !isDecided && t.traces[id] == nil {
			added++
		}
	}

	if added > 0 && 2*(len(t.traces)+added) > t.maxTraces {
		return errFull
	}

	t.recordRequestLocked(true)
	return nil
}
