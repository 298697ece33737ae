package writer

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/queue"
)

// A tenant that the receiver throttles or denies gets its own queue, so that the other tenants can
// continue. Senders choose their tenants, so the number of such queues is limited. Further rejected
// tenants share the retry queue.
const (
	maxTenantQueues = 100
	tenantInfix     = ", tenant " // between the endpoint's key and the tenant in a queue's name

	// rejectionTTL is the time for which a tenant without a queue is not tried after a rejection.
	rejectionTTL  = 5 * time.Second
	maxRejections = 100_000
)

// A tenantRouter moves the records of rejected tenants to side queues, and rotates the retry queue.
// It is safe for concurrent use.
type tenantRouter struct {
	signal     deliver.Signal
	readTenant func(queue.Record) (tenant string, ok bool) // Protocol.Tenant; may be nil
	items      string                                      // Config.Items
	side       *sideQueues
	route      *route
	retryMain  func() // ends the backoff of the main queue

	first         atomic.Pointer[string]
	many          atomic.Bool // a second tenant was seen
	lastRejection atomic.Pointer[rejection]

	mu       sync.Mutex
	rejected map[string]time.Time // tenants without a queue
}

// observeTenant returns the tenant of a record, and detects when a second tenant appears.
func (t *tenantRouter) observeTenant(rec queue.Record) string {
	if t.readTenant == nil {
		return ""
	}

	tenant, _ := t.readTenant(rec)
	if t.first.Load() == nil {
		t.first.CompareAndSwap(nil, new(tenant))
	}

	if *t.first.Load() != tenant && t.many.CompareAndSwap(false, true) {
		t.retryMain() // the first tenant may be rejected, and must now move to a side queue
	}
	return tenant
}

// A rejection is the latest response to a tenant in the retry queue.
type rejection struct {
	text      string
	since, at time.Time
}

// recordRejection records the response to a tenant, if the tenant has no queue that would show it.
func (t *tenantRouter) recordRejection(tenant string, a deliver.Answer) {
	if t.side.findTenantQueue(tenant) != nil {
		return
	}
	t.markRejected(tenant)

	now := time.Now()
	next := rejection{text: a.Text, since: now, at: now}
	if last := t.findRecentRejection(); last != nil {
		next.since = last.since
	}
	t.lastRejection.Store(&next)
}

// findRecentRejection returns the latest rejection, or nil if the last two rounds had none.
func (t *tenantRouter) findRecentRejection() *rejection {
	last := t.lastRejection.Load()
	if last == nil || time.Since(last.at) >= 2*maxRound {
		return nil
	}
	return last
}

// markRejected makes wasJustRejected return true for rejectionTTL.
func (t *tenantRouter) markRejected(tenant string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.rejected == nil || len(t.rejected) >= maxRejections {
		t.rejected = map[string]time.Time{} // each evicted tenant causes one extra request
	}
	t.rejected[tenant] = time.Now()
}

func (t *tenantRouter) wasJustRejected(tenant string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()

	at, known := t.rejected[tenant]
	if known && time.Since(at) >= rejectionTTL {
		delete(t.rejected, tenant)
		return false
	}
	return known
}

// hasWaitingRecords reports whether new records of a tenant must follow older ones to a side queue.
func (t *tenantRouter) hasWaitingRecords(tenant string) bool {
	if len(t.side.list()) == 0 {
		return false
	}
	if r := t.side.findTenantQueue(tenant); r != nil && r.role == tenantRole {
		return !r.isEmpty()
	}
	return t.wasJustRejected(tenant)
}

// divertRecords moves records to the queue of their tenant, or else to the retry queue.
func (t *tenantRouter) divertRecords(ctx context.Context, tenant string, recs []queue.Record) deliver.Answer {
	recs = slices.Clone(recs)
	for i := range recs {
		if recs[i].Written == 0 {
			recs[i].Written = time.Now().UnixMilli()
		}
	}

	err := t.side.appendToTenantQueue(ctx, tenant, recs)
	if err != nil && !errors.Is(err, queue.ErrDisk) {
		err = t.appendToRetryQueue(ctx, recs)
	}
	if err != nil {
		return deliver.Answer{
			Outcome: deliver.Failed,
			Unheard: true,
			Code:    "apart",
			Text:    "move a tenant's " + t.items + " to a side queue: " + err.Error(),
		}
	}
	return deliver.Answer{Outcome: deliver.Taken}
}

// A queueSender is the deliver.Signal of one queue. It adds the handling of tenants to the signal's own.
type queueSender struct {
	deliver.Signal
	endpoint *Endpoint
	queue    *queueRunner
}

// isTenantRejection reports whether a response may concern only the tenant of the request.
func isTenantRejection(a deliver.Answer) bool { return a.Outcome == deliver.Barred || a.Throttled }

// Post sends recs, or moves them to a side queue if their tenant is rejected.
func (s queueSender) Post(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	if s.endpoint.cfg.isCompanion {
		return s.postInOrder(ctx, recs, try)
	}

	t := &s.endpoint.tenants
	if s.queue.role == retryRole {
		return t.postRetry(ctx, recs, try)
	}

	var tenant string
	var divertible bool
	if t.readTenant != nil && s.queue.role != tenantRole {
		tenant, divertible = t.readTenant(recs[0])
	}
	if divertible && t.hasWaitingRecords(tenant) {
		return t.divertRecords(ctx, tenant, recs)
	}

	a := s.Signal.Post(ctx, recs, try)

	// The only tenant of an endpoint blocks no other, so its records stay in their queue.
	if divertible && isTenantRejection(a) && t.many.Load() {
		diverted := t.divertRecords(ctx, tenant, recs)
		if diverted.Outcome == deliver.Taken {
			t.recordRejection(tenant, a)
			return deliver.Answer{Outcome: deliver.Taken}
		}
	}

	if ctx.Err() == nil {
		s.recordResponse(a)
	}
	return a
}

// recordResponse passes a response to the progress of the queue and to the route.
func (s queueSender) recordResponse(a deliver.Answer) {
	s.queue.progress.recordActivity(a)

	// The rejection of one tenant does not indicate a failure of the receiver.
	if s.queue.role == tenantRole && isTenantRejection(a) {
		return
	}

	s.endpoint.route.recordResult(a)
	failed := s.queue.progress.recordResult(a)
	if c := s.endpoint.main.coordinator; failed && c != nil {
		notifyWaiter(c.wake)
	}
}
