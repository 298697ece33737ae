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

// tenantState tracks the tenants of an endpoint. It is safe for concurrent use.
type tenantState struct {
	first atomic.Pointer[string]
	many  atomic.Bool // a second tenant was seen

	mu       sync.Mutex
	rejected map[string]time.Time // tenants without a queue
}

// observeTenant returns the tenant of a record, and detects when a second tenant appears.
func (e *Endpoint) observeTenant(rec queue.Record) string {
	if e.protocol.Tenant == nil {
		return ""
	}
	tenant, _ := e.protocol.Tenant(rec)
	t := &e.tenants
	if first := t.first.Load(); first == nil {
		name := tenant
		if !t.first.CompareAndSwap(nil, &name) {
			return e.observeTenant(rec)
		}
	} else if *first != tenant && t.many.CompareAndSwap(false, true) {
		e.main.RetryNow() // the first tenant may be rejected, and must now move to a side queue
	}
	return tenant
}

func (t *tenantState) recordRejection(tenant string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.rejected == nil || len(t.rejected) >= maxRejections {
		t.rejected = map[string]time.Time{} // each evicted tenant causes one extra request
	}
	t.rejected[tenant] = time.Now()
}

func (t *tenantState) wasJustRejected(tenant string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	at, known := t.rejected[tenant]
	if known && time.Since(at) >= rejectionTTL {
		delete(t.rejected, tenant)
		return false
	}
	return known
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
	e := s.endpoint
	if s.queue.role == retryRole {
		return e.postRetry(ctx, recs, try)
	}
	tenant, divertible := "", false
	if e.protocol.Tenant != nil && s.queue.role != tenantRole {
		tenant, divertible = e.protocol.Tenant(recs[0])
	}
	if divertible && e.hasWaitingRecords(tenant) {
		return e.divertRecords(ctx, tenant, recs)
	}
	a := s.Signal.Post(ctx, recs, try)
	if divertible && isTenantRejection(a) && e.tenants.many.Load() && e.divertRecords(ctx, tenant, recs).Outcome == deliver.Taken {
		e.recordRejection(tenant, a)
		return deliver.Answer{Outcome: deliver.Taken}
	}
	if ctx.Err() == nil {
		s.queue.progress.recordActivity(a)
	}
	if ctx.Err() == nil && (s.queue.role != tenantRole || !isTenantRejection(a)) {
		e.route.recordResult(a)
		if c := e.main.coordinator; s.queue.progress.recordResult(a) && c != nil {
			notifyWaiter(c.wake)
		}
	}
	return a
}

// hasWaitingRecords reports whether new records of a tenant must follow older ones to a side queue.
func (e *Endpoint) hasWaitingRecords(tenant string) bool {
	if len(e.side.Load()) == 0 {
		return false
	}
	if r := e.findSideQueue(e.key + tenantInfix + tenant); r != nil && r.role == tenantRole {
		return !r.isEmpty()
	}
	return e.tenants.wasJustRejected(tenant)
}

// divertRecords moves records to the queue of their tenant, or else to the retry queue.
func (e *Endpoint) divertRecords(ctx context.Context, tenant string, recs []queue.Record) deliver.Answer {
	recs = slices.Clone(recs)
	for i := range recs {
		if recs[i].Written == 0 {
			recs[i].Written = time.Now().UnixMilli()
		}
	}
	err := e.appendToSideQueue(ctx, tenant, recs)
	if err != nil && !errors.Is(err, queue.ErrDisk) {
		err = e.appendToRetryQueue(ctx, recs)
	}
	if err != nil {
		return deliver.Answer{Outcome: deliver.Failed, Unheard: true, Code: "apart", Text: "move a tenant's " + e.cfg.Items + " to a side queue: " + err.Error()}
	}
	return deliver.Answer{Outcome: deliver.Taken}
}

// appendToSideQueue writes records to a tenant's queue, which it creates if necessary. They must
// reach the disk, because the source queue then deletes them.
func (e *Endpoint) appendToSideQueue(ctx context.Context, tenant string, recs []queue.Record) error {
	for attempt := 0; ; attempt++ {
		r, err := e.ensureSideQueue(e.key+tenantInfix+tenant, func() *queueRunner { return e.newTenantQueue(tenant) })
		if err == nil {
			err = r.waitReady(ctx)
		}
		if err == nil {
			err = r.appendRecords(recs, true)
		}
		if !errors.Is(err, ErrStopped) || attempt > 0 { // an idle queue may just have been removed
			return err
		}
	}
}
