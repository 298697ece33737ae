package writer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// Route implements deliver.Router. The tenant comes first, because its queue may have older items of the
// same series.
func (s queueSender) Route(ctx context.Context, recs []queue.Record, try deliver.Try) ([]queue.Record, error) {
	qs := s.set
	hasTenants := qs.queue.Tenant != nil && s.queue.tenantHash == "" && s.queue.role <= guestRole
	if hasTenants && (len(qs.side.list()) > 0 || qs.tenants.hasDiverted()) {
		tenant := qs.readTenant(recs[0])
		hasBacklog := qs.side.hasTenantBacklog(tenant)

		if limit := qs.tenants.findLimit(tenant); hasBacklog || limit > 0 {
			err := qs.moveTenant(ctx, recs, try, limit, nil)
			if err == nil {
				return nil, nil
			}
			if hasBacklog {
				return recs, fmt.Errorf("move %s to the queue of tenant %q: %w", qs.cfg.Items, tenant, err)
			}
		}
	}

	return s.routeSeries(ctx, recs, try)
}

// Move implements deliver.Router.
func (s queueSender) Move(ctx context.Context, recs []queue.Record, try deliver.Try, a deliver.Answer) bool {
	qs := s.set
	if s.isShared() {
		limit := qs.tenants.findLimit(qs.readTenant(recs[0]))
		limit = max(limit, s.collectTenantFacts(recs, try, &a).findQueueLimit())
		if limit > 0 && qs.moveTenant(ctx, recs, try, limit, &a) == nil {
			return true
		}
	}

	if len(recs) > 1 || !qs.protocol.Isolates || !s.collectItemFacts(ctx, recs[0], try, a).shouldQuarantine() {
		return false
	}

	// Only in a queue of its own do accepted requests show that the tenant does not fail as a whole.
	if s.isShared() && a.Broken {
		return qs.moveTenant(ctx, recs, try, anyQueue, &a) == nil
	}
	if qs.appendToQuarantine(ctx, recs, try) != nil {
		return false
	}

	s.queue.progress.trials.Add(1)
	return true
}

// collectItemFacts returns the facts about a failed record. It may send an empty request.
func (s queueSender) collectItemFacts(ctx context.Context, rec queue.Record, try deliver.Try, a deliver.Answer) itemFacts {
	qs := s.set
	accepted := qs.route.loadAccepted()
	maxDeniedAge := qs.protocol.MaxDeniedAge

	f := itemFacts{
		response:      a,
		items:         rec.Items,
		retries:       try.Before,
		failing:       time.Since(try.Since),
		isSearched:    !qs.queue.NoSearch,
		isStrict:      qs.settings.Load().Order.Strict,
		hasOldLogin:   maxDeniedAge > 0 && time.Since(time.UnixMilli(try.Written)) > maxDeniedAge,
		blocksOthers:  s.queue.Stats().Records > 1,
		endsSoon:      a.Tries > 0 && qs.sumBackoffs(a.Tries) <= shortRetries,
		isReceiverUp:  accepted.start.After(try.Since),
		isKnownToFail: qs.quarantine.hasFailingItems() && time.Since(s.queue.progress.accepted.Load()) < recentAccept,
		trials:        int(s.queue.progress.trials.Load()),
	}

	// Later the request moves anyway, or the outage may have ended since its failure.
	isUndecided := f.failing >= failureGrace && f.failing < outageGrace && !f.isReceiverUp
	if isUndecided && f.mayBeAtFault() {
		f.isReceiverUp = qs.route.acceptsProbeSince(ctx, try.Since, qs.probe)
	}
	return f
}

// recentAccept is the time for which an accepted request rules out an outage. It is the usual scrape
// interval, and bounds the data that loses its order if an outage begins while some requests fail.
const recentAccept = 15 * time.Second

// moveTenant moves records to the queue of their tenant, which it creates if fewer than limit tenants
// have one. failure is their last response, or nil.
func (qs *queueSet) moveTenant(ctx context.Context, recs []queue.Record, try deliver.Try, limit int32, failure *deliver.Answer) error {
	tenant := qs.readTenant(recs[0])
	r, err := qs.ensureSideQueue(tenant, min(limit, qs.side.maxTenants))

	// Senders choose their tenants, so there may be too many. Those that need no order share the quarantine.
	mayLoseOrder := qs.protocol.Isolates && !qs.settings.Load().Order.Strict
	if errors.Is(err, errTooManyTenants) && limit == anyQueue && mayLoseOrder {
		if failure != nil {
			qs.quarantine.pauseTenant(tenant, *failure)
		}
		return qs.appendToQuarantine(ctx, recs, try)
	}
	if err != nil {
		return err
	}

	wasEmpty := r.isEmpty() || !r.isReady() // a handover may be creating it
	if err := r.adoptRecords(ctx, recs, try, failure); err != nil {
		return err
	}

	if failure != nil && qs.divertLogged.StoreIfOlder(time.Minute) {
		qs.log.Warn("requests of a tenant fail; its "+qs.cfg.Items+" wait on disk, and other tenants continue",
			"tenant", tenant, "reason", failure.Text)
	}

	// The peers must receive this backlog before the main queue stops announcing it.
	if wasEmpty {
		r.coordinator.announceChange()
	}
	return nil
}

// ensureSideQueue returns the queue with a label: see newSideQueue. It creates a missing one, but that of
// a tenant only if fewer than limit tenants have one.
func (qs *queueSet) ensureSideQueue(label string, limit int32) (*queueRunner, error) {
	if findRole(label) == tenantRole && !qs.side.hasRoomFor(label, limit) && limit != anyQueue {
		return nil, errTooManyTenants
	}
	return qs.side.ensureQueue(qs.side.nameTenantQueue(label), limit, func() *queueRunner { return qs.newSideQueue(label) })
}

// adoptRecords appends records of another queue, with their position among the queues of the cluster.
// They must reach the disk, because that queue then deletes them.
func (r *queueRunner) adoptRecords(ctx context.Context, recs []queue.Record, try deliver.Try, failure *deliver.Answer) error {
	if err := r.waitReady(ctx); err != nil {
		return err
	}

	recs = slices.Clone(recs)
	for i := range recs {
		recs[i].Written = cmp.Or(max(recs[i].Written, try.Written), time.Now().UnixMilli())
	}
	if try.Barrier > r.lastBarrier.Load() {
		recs[0].Barrier = try.Barrier
	}

	if failure != nil {
		r.InheritFailure(len(recs), *failure)
		r.progress.recordActivity(*failure)
	}
	if failure != nil && failure.Outcome == deliver.Barred {
		r.progress.latest.Store(&order.Response{Start: time.Now(), IsFailure: true, IsDenied: true})
	}
	if try.Resent || try.Before > 0 {
		r.InheritFailure(len(recs), deliver.Answer{})
	}

	if err := r.appendRecords(recs, true); err != nil {
		return err
	}
	r.lastBarrier.Store(try.Barrier)
	return nil
}
