package writer

import (
	"context"
	"errors"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A queueSender is the deliver.Signal and the deliver.Router of one queue. It gathers the facts for the
// policies, and carries out their decisions.
type queueSender struct {
	deliver.Signal
	set   *queueSet
	queue *queueRunner
}

// Post sends recs and records the response.
func (s queueSender) Post(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	if s.queue.role == quarantineRole {
		return s.set.postQuarantined(ctx, recs, try)
	}

	isShared := s.isShared()
	post := s.postOrRepeat
	if isShared {
		post = s.postUnlessHanging
	}

	a, start := post(ctx, recs, try)
	if ctx.Err() != nil {
		return a
	}
	s.set.failures.record(a, time.Now())

	isOfEndpoint := s.queue.tenantHash == "" && s.queue.role != seriesRole && a.Limited == 0
	switch {
	case isShared:
		isDiverted := s.applyTenantPolicy(recs, try, &a, start)
		isOfEndpoint = isOfEndpoint && !isDiverted
	case s.queue.role == seriesRole && s.set.isOversize(recs, try, a):
		a.Outcome = deliver.Rejected
	case s.queue.role == tenantRole && time.Since(start) >= hangGrace:
		s.set.tenants.divert(s.queue.label, anyQueue) // or each return would end with a cancelled request
	}

	s.recordResponse(a, start, isOfEndpoint)
	return a
}

// isShared reports whether the records of one tenant may delay those of another.
func (s queueSender) isShared() bool {
	if s.queue.tenantHash != "" || s.queue.role > guestRole {
		return false
	}

	// The only tenant here may hold back others on a peer.
	return s.set.tenants.hasMany.Load() || s.set.prefix != ""
}

// hangCheckInterval is small beside hangGrace.
const hangCheckInterval = 500 * time.Millisecond

var errHanging = errors.New("the receiver does not respond for this tenant")

// postUnlessHanging sends recs, and cancels the request if its tenant has to move meanwhile.
func (s queueSender) postUnlessHanging(ctx context.Context, recs []queue.Record, try deliver.Try) (deliver.Answer, time.Time) {
	start := time.Now()
	ctx, cancel := context.WithCancelCause(ctx)

	// A goroutine for each request would cost more than the request.
	watched := make(chan struct{})
	timer := time.AfterFunc(hangGrace, func() {
		defer close(watched)
		for !s.applyTenantPolicy(recs, try, nil, start) {
			if !backoff.Sleep(ctx, hangCheckInterval) {
				return
			}
		}
		cancel(errHanging)
	})

	a, lastStart := s.postOrRepeat(ctx, recs, try)
	cancel(nil)
	if !timer.Stop() {
		<-watched
	}

	if a.Unheard && errors.Is(context.Cause(ctx), errHanging) {
		a.Text = errHanging.Error()
		a.Failure.Detail = a.Text
	}
	return a, lastStart
}

// applyTenantPolicy decides about the tenant of a request that began at start and has got the response
// a, or none yet. It reports whether the tenant will move.
func (s queueSender) applyTenantPolicy(recs []queue.Record, try deliver.Try, a *deliver.Answer, start time.Time) bool {
	f := s.collectTenantFacts(recs, try, a)
	f.latency = time.Since(start)

	accepted := s.set.route.loadAccepted()
	f.usualLatency = accepted.latency
	f.othersAccepted = accepted.start.After(try.Since)

	limit := f.findQueueLimit()
	if limit == 0 {
		return false
	}

	tenant := s.set.readTenant(recs[0])
	s.set.tenants.divert(tenant, limit)
	return s.set.side.hasRoomFor(tenant, limit)
}

// collectTenantFacts returns the facts that also hold during a backoff. Accepted requests are not among
// them, because they may show that an outage has ended since the failure.
func (s queueSender) collectTenantFacts(recs []queue.Record, try deliver.Try, a *deliver.Answer) tenantFacts {
	settings := s.set.settings.Load()
	f := tenantFacts{response: a, failing: time.Since(try.Since), isIdempotent: settings.Order.Strict}

	if a == nil || isRetried(*a) {
		mayHoldBackPeers := !s.set.stamper.isSettled(time.UnixMilli(try.Written)) && len(s.set.cfg.Cluster.Peers()) > 0
		lacksMemory, lacksSenders := s.queue.FindCongestion()
		f.lacksMemory = lacksMemory
		f.blocksOthers = lacksMemory || mayHoldBackPeers || (lacksSenders && a == nil)
		return f
	}

	overdue := s.set.findOverdue(time.UnixMilli(try.Written))
	if overdue > maxOverdue && s.set.queue.Splitter != nil && s.isHalfFull(recs) {
		f.overdue = overdue
	}
	return f
}

func (s queueSender) isHalfFull(recs []queue.Record) bool {
	sum := 0
	for _, rec := range recs {
		items, _ := s.Open(rec) // it has been opened before
		sum += items
	}
	return 2*sum >= s.set.settings.Load().Delivery.MaxItems
}

// recordResponse passes a response to the progress of the queue and to the route. Only a failure of the
// endpoint indicates an outage. If all tenants fail, probes show whether this node is the cause.
func (s queueSender) recordResponse(a deliver.Answer, start time.Time, isOfEndpoint bool) {
	qs := s.set
	if s.queue.tenantHash != "" {
		s.judgeTenant(a)
	}

	failed := s.queue.progress.recordResult(a)
	if !failed || isOfEndpoint || !s.isShared() {
		s.queue.progress.recordActivity(a)
		s.queue.progress.latest.Store(&order.Response{
			Start:     start,
			Latency:   time.Since(start),
			IsFailure: failed,
			IsDenied:  a.Outcome == deliver.Barred && s.queue.tenantHash != "",
		})
	}

	switch {
	case !failed:
		qs.route.recordResult(a, start)
	case isOfEndpoint:
		qs.route.recordResult(a, start)
		if c := qs.main.coordinator; c != nil {
			syncs.Notify(c.wake)
		}
	case a.Limited == 0:
		qs.route.recordSideFailure(start)
	}
}
