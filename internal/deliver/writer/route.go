package writer

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/deliver/order"
	"github.com/divvy-collector/divvy/queue"
)

const (
	probeTimeout  = 4 * time.Second
	relayInterval = 500 * time.Millisecond
	relayBackoff  = 5 * time.Second // after no peer has accepted the records
)

// A route tracks how an endpoint reaches its receiver: directly or through a peer. It is safe for
// concurrent use.
type route struct {
	mu              sync.Mutex
	contact         order.Contact
	probing         bool
	quietUntil      time.Time // the end of the latest Retry-After, which also applies to probes
	probeError      string    // of the latest failed probe
	probeFailsSince time.Time
	successors      []string // peers to relay through; none: send directly
	via             string   // the peer that is in use; empty: none
	relaying        bool

	barriers    order.Barriers
	viewChanged <-chan struct{} // nil: barriers has seen no view
}

// recordResult records the response to a request with data.
func (r *route) recordResult(a deliver.Answer) {
	r.mu.Lock()
	defer r.mu.Unlock()
	switch a.Outcome {
	case deliver.Kept:
	case deliver.Failed, deliver.Barred:
		r.contact.Failed, r.contact.Answered = time.Now(), !a.Unheard
		r.quietUntil = time.Now().Add(a.RetryAfter)
	default:
		r.contact.RecordAccepted(time.Now())
		r.quietUntil = time.Time{}
	}
}

func (r *route) hasAcceptedWithin(d time.Duration) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return time.Since(r.contact.Accepted) < d
}

// sendProbe sends an empty request, unless one is in progress or the receiver has asked for a wait.
func (e *Endpoint) sendProbe(ctx context.Context) {
	r := &e.route
	r.mu.Lock()
	maySend := !r.probing && !time.Now().Before(r.quietUntil)
	r.probing = r.probing || maySend
	r.mu.Unlock()
	if !maySend {
		return
	}

	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	start, a := time.Now(), e.protocol.Probe(ctx)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.probing = false
	if a.RetryAfter > 0 {
		r.quietUntil = time.Now().Add(a.RetryAfter)
	}

	result := classifyProbe(a)
	if r.contact.RecordProbe(result, start, time.Now()); result == order.ProbeUnknown {
		if r.probeError = a.Text; r.contact.ProbeFailures == 1 {
			r.probeFailsSince = start
		}
	}
}

func classifyProbe(a deliver.Answer) order.ProbeResult {
	switch {
	case a.Outcome != deliver.Failed && a.Outcome != deliver.Barred:
		return order.ProbeAccepted
	case a.Throttled || a.Broken:
		return order.ProbeRejected
	}
	return order.ProbeUnknown
}

// stampRecords sets the write time of records, and the barrier of the first one.
func (e *Endpoint) stampRecords(recs []queue.Record) {
	now := time.Now().Truncate(time.Millisecond)
	for i := range recs {
		recs[i].Written, recs[i].Barrier = now.UnixMilli(), 0
	}
	if !e.placesBarriers() {
		return
	}
	r := &e.route
	r.mu.Lock()
	defer r.mu.Unlock()
	r.followViewLocked(e.cfg.Cluster, now)
	if barrier := r.barriers.Next(now); !barrier.IsZero() {
		recs[0].Barrier = barrier.UnixMilli()
	}
}

// followView passes the view to the barriers. The result is closed when the view changes, or is nil.
func (e *Endpoint) followView() <-chan struct{} {
	if !e.placesBarriers() {
		return nil
	}
	r := &e.route
	r.mu.Lock()
	defer r.mu.Unlock()
	r.followViewLocked(e.cfg.Cluster, time.Now().Truncate(time.Millisecond))
	return r.viewChanged
}

func (r *route) followViewLocked(c *Cluster, now time.Time) {
	if c.MinInterval != nil {
		r.barriers.MinInterval = c.MinInterval()
	}
	if view, changed := c.View.Get(); changed != r.viewChanged {
		r.viewChanged = changed
		r.barriers.SetView(view, now)
	}
	r.barriers.Confirm(now)
}

func (e *Endpoint) placesBarriers() bool {
	return e.cfg.Cluster != nil && e.cfg.Cluster.View != nil && e.settings.Load().Order.Strict
}

// isOrdered reports whether the peers' new records will wait for local records up to a write time.
func (e *Endpoint) isOrdered(written time.Time) bool {
	if written.IsZero() || !e.placesBarriers() {
		return false
	}
	head := e.main.Head()
	e.route.mu.Lock()
	defer e.route.mu.Unlock()
	return e.route.barriers.IsOrdered(written, head, time.Now())
}

func (r *route) repeatBarrier() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.barriers.Repeat()
}

func (r *route) loadSuccessors() []string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.successors
}

// addStatus adds the relay to s, and the failure of probes if no request has failed: a queue that
// waits or hangs has no error of its own.
func (r *route) addStatus(s *deliver.Status) {
	r.mu.Lock()
	defer r.mu.Unlock()
	s.Via = r.via
	if c := r.contact; s.Err == "" && s.Backlog > 0 && c.ProbeFailures >= 2 && time.Since(c.ProbeFailed) < 4*probeTimeout {
		s.Err, s.FailingSince = r.probeError, r.probeFailsSince
	}
}

func (r *route) loadVia() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.via
}

func (r *route) setRelay(relaying bool, via string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.relaying, r.via = relaying, via
}

// runRelay relays records through peers whenever the coordinator's plan requires it, until ctx is
// done or the node leaves.
func (e *Endpoint) runRelay(ctx context.Context) {
	for {
		select {
		case <-e.relayWanted:
		case <-e.watchLeaving():
			return
		case <-ctx.Done():
			return
		}
		if err := e.relayRecords(ctx); err != nil && ctx.Err() == nil {
			e.log.Warn("cannot reach the receiver, and no peer accepts the "+e.cfg.Items+"; they wait on disk", "err", err)
			sleep(ctx, relayBackoff)
		}
	}
}

// relayRecords hands all records to peers until relaying is no longer needed or fails.
func (e *Endpoint) relayRecords(ctx context.Context) error {
	if len(e.route.loadSuccessors()) == 0 {
		return nil
	}
	e.route.setRelay(true, "")
	defer e.route.setRelay(false, "")
	h := newHandover(e)
	defer h.resumeQueues()
	for via := ""; ; {
		successors := e.route.loadSuccessors()
		if len(successors) == 0 {
			if via != "" {
				e.log.Info("sending "+e.cfg.Items+" to the receiver directly again", "node", via)
			}
			return nil
		}
		if err := h.exportAll(ctx, e.listRunnersOf(mainRole, guestRole), successors); err != nil {
			return err
		}
		if h.successor != via {
			via = h.successor
			e.route.setRelay(true, via)
			e.log.Warn("cannot reach the receiver; sending "+e.cfg.Items+" through a peer that can", "node", via)
		}
		if !sleep(ctx, relayInterval) {
			return nil
		}
	}
}

// sleep waits for d, and returns false if ctx ends first.
func sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-time.After(d):
		return true
	case <-ctx.Done():
		return false
	}
}
