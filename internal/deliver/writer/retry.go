package writer

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/queue"
)

// The retry queue has records that must not block others: isolated items, and the records of
// rejected tenants without a queue. A record that fails again moves to the end of the queue.
const (
	// retryTenant names the retry queue like a tenant's, so that commit c98868d delivers it too.
	retryTenant = "*retry*"

	// maxRetryAge is the age at which an item that still makes the receiver fail is dropped.
	maxRetryAge = 24 * time.Hour

	// A round through the queue takes an eighth of its records' age, within these bounds.
	minRound, maxRound = 2 * time.Second, time.Minute

	rotationSpeed = 8 << 20 // bytes per second
)

// A rejection is the latest response to a tenant in the retry queue.
type rejection struct {
	text      string
	since, at time.Time
}

// recordRejection records the response to a tenant, if the tenant has no queue that would show it.
func (e *Endpoint) recordRejection(tenant string, a deliver.Answer) {
	if e.findSideQueue(e.key+tenantInfix+tenant) != nil {
		return
	}
	e.tenants.recordRejection(tenant)
	next := rejection{a.Text, time.Now(), time.Now()}
	if last := e.rejection.Load(); last != nil && time.Since(last.at) < 2*maxRound {
		next.since = last.since
	}
	e.rejection.Store(&next)
}

// appendToRetryQueue writes records to the end of the retry queue.
func (e *Endpoint) appendToRetryQueue(ctx context.Context, recs []queue.Record) error {
	recs = slices.Clone(recs)
	for i := range recs {
		recs[i].Lane, recs[i].Lanes, recs[i].Barrier = 0, 1, 0
		if recs[i].Written == 0 {
			recs[i].Written = time.Now().UnixMilli()
		}
	}
	return e.appendToSideQueue(ctx, retryTenant, recs)
}

// postRetry sends a record of the retry queue, and rotates it after a failure that may concern
// only this record.
func (e *Endpoint) postRetry(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	rec, tenant, single := recs[0], "", true
	if e.protocol.Tenant != nil {
		tenant, single = e.protocol.Tenant(rec)
	}
	age := time.Duration(0)
	if rec.Written != 0 {
		age = time.Since(time.UnixMilli(rec.Written))
	}
	a := deliver.Answer{Outcome: deliver.Barred}
	if !single || !e.tenants.wasJustRejected(tenant) {
		a = e.protocol.Signal.Post(ctx, recs, try)
		itemFails := rec.Items == 1 && (a.Broken || a.Throttled)
		switch {
		case !single, !itemFails && !isTenantRejection(a):
			return a
		case a.Throttled && rec.Items > 1 && a.Size > 1<<20:
			return a // it is halved
		case itemFails && age > maxRetryAge && e.route.hasAcceptedWithin(maxRound):
			a.Outcome = deliver.Rejected
			return a
		case a.Outcome == deliver.Barred, a.Throttled && a.Size < 64<<10:
			e.recordRejection(tenant, a)
		}
	}
	round, records := min(max(age/8, minRound), maxRound), int64(1)
	if r := e.findSideQueue(e.key + tenantInfix + retryTenant); r != nil {
		records = max(1, r.Stats().Records)
	}
	select {
	case <-time.After(round/time.Duration(records) + time.Duration(len(rec.Payload))*time.Second/rotationSpeed):
	case <-ctx.Done():
		return deliver.Answer{Outcome: deliver.Failed, Unheard: true}
	}
	if e.appendToRetryQueue(ctx, recs) != nil {
		return a
	}
	return deliver.Answer{Outcome: deliver.Kept}
}
