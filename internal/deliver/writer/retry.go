package writer

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/base/backoff"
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

// appendToRetryQueue writes records to the end of the retry queue.
func (t *tenantRouter) appendToRetryQueue(ctx context.Context, recs []queue.Record) error {
	recs = slices.Clone(recs)
	for i := range recs {
		rec := &recs[i]
		rec.Lane = 0
		rec.Lanes = 1
		rec.Barrier = 0
		if rec.Written == 0 {
			rec.Written = time.Now().UnixMilli()
		}
	}

	return t.side.appendToTenantQueue(ctx, retryTenant, recs)
}

// postRetry sends a record of the retry queue, and rotates it after a failure that may concern
// only this record.
func (t *tenantRouter) postRetry(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	rec := recs[0]
	tenant := ""
	single := true
	if t.readTenant != nil {
		tenant, single = t.readTenant(rec)
	}

	var age time.Duration
	if rec.Written != 0 {
		age = time.Since(time.UnixMilli(rec.Written))
	}

	a := deliver.Answer{Outcome: deliver.Barred}
	if !single || !t.wasJustRejected(tenant) {
		a = t.signal.Post(ctx, recs, try)
		itemFails := rec.Items == 1 && (a.Broken || a.Throttled)
		switch {
		case !single, !itemFails && !isTenantRejection(a):
			return a
		case a.Throttled && rec.Items > 1 && a.Size > 1<<20:
			return a // it is halved
		case itemFails && age > maxRetryAge && t.route.hasAcceptedWithin(maxRound):
			a.Outcome = deliver.Rejected
			return a
		case a.Outcome == deliver.Barred, a.Throttled && a.Size < 64<<10:
			t.recordRejection(tenant, a)
		}
	}

	if !backoff.Sleep(ctx, t.computeRotationDelay(age, len(rec.Payload))) {
		return deliver.Answer{Outcome: deliver.Failed, Unheard: true}
	}
	if t.appendToRetryQueue(ctx, recs) != nil {
		return a
	}
	return deliver.Answer{Outcome: deliver.Kept}
}

// computeRotationDelay returns how long a record waits before it moves to the end of the retry
// queue: its share of a round, and the time for its bytes at rotationSpeed.
func (t *tenantRouter) computeRotationDelay(age time.Duration, bytes int) time.Duration {
	records := int64(1)
	if r := t.side.findTenantQueue(retryTenant); r != nil {
		records = max(1, r.Stats().Records)
	}

	round := min(max(age/8, minRound), maxRound)
	return round/time.Duration(records) + time.Duration(bytes)*time.Second/rotationSpeed
}
