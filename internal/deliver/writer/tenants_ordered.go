package writer

import (
	"context"
	"crypto/sha256"
	"encoding/base32"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/queue"
)

// A companion keeps the order of each tenant, so it has no retry queue. A tenant has a lane in the
// main queue, and moves to a queue of its own while
//
//   - the receiver denies or throttles it, or fails for it alone,
//   - one request at a time is too slow for it, or
//   - a peer has older records of it in such a queue.
//
// The coordinator of that queue orders it among the peers' queues of the same tenant, and covers the
// guest queues that came from them. A tenant that can get no queue stays in its lane. The main
// queue then keeps all later records, and the next process sends them again.
const (
	// A tenant moves after failing for failureGrace while other requests are accepted.
	// More than maxFailureStreak failures in a row, of any tenants, indicate an outage instead.
	failureGrace     = 2 * time.Second
	maxFailureStreak = 20

	// Failing tenants may fill the lanes, so that no other is tried. maxSuspects of them therefore
	// move after suspectAfter, although the receiver may be down.
	suspectAfter = 10 * time.Second
	maxSuspects  = 10

	// A tenant is slow if a request with many items takes slowLatency, and was due slowAfter ago.
	slowAfter   = 3 * time.Second
	slowLatency = 5 * time.Millisecond

	// diversionTTL covers three heartbeats of a peer's backlog.
	diversionTTL = 15 * time.Second

	maxFileName = 240 // bytes, without a suffix
)

// diversions holds the tenants that use a queue of their own although it is empty. It is safe for
// concurrent use.
type diversions struct {
	mu    sync.Mutex
	until map[string]time.Time
}

// add diverts a tenant for diversionTTL.
func (d *diversions) add(tenant string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.until == nil {
		d.until = map[string]time.Time{}
	}
	d.until[tenant] = time.Now().Add(diversionTTL)
}

func (d *diversions) has(tenant string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()

	until, ok := d.until[tenant]
	return ok && time.Now().Before(until)
}

func (d *diversions) expire(now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()
	maps.DeleteFunc(d.until, func(_ string, until time.Time) bool { return now.After(until) })
}

// postInOrder is Post for the queues of a companion.
func (s queueSender) postInOrder(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	if s.queue.tenantHash != "" {
		return s.postOwnQueue(ctx, recs, try)
	}

	e := s.endpoint
	tenant, _ := e.protocol.Tenant(recs[0])
	hasBacklog := e.side.hasTenantBacklog(tenant)
	if hasBacklog || e.diversions.has(tenant) {
		err := e.divertInOrder(ctx, tenant, recs, try)
		if err == nil {
			return deliver.Answer{Outcome: deliver.Taken}
		}
		if hasBacklog {
			text := fmt.Sprintf("move %s to the queue of tenant %q: %v", e.cfg.Items, tenant, err)
			return deliver.Answer{Outcome: deliver.Failed, Unheard: true, Code: "apart", Text: text}
		}
	}

	start := time.Now()
	a := s.Signal.Post(ctx, recs, try)
	if ctx.Err() != nil {
		return a
	}

	if a.Outcome == deliver.Failed && !a.Throttled {
		e.failureStreak.Add(1)
	} else {
		e.failureStreak.Store(0)
	}

	if e.tryOpenQueueAfter(s.queue, a, tenant, try) && e.divertInOrder(ctx, tenant, recs, try) == nil {
		return deliver.Answer{Outcome: deliver.Taken}
	}
	if a.Outcome == deliver.Taken && e.isTenantSlow(recs, time.Since(start)) {
		e.diversions.add(tenant)
	}

	s.recordResponse(a)
	return a
}

// postOwnQueue sends records of a queue that has one tenant.
func (s queueSender) postOwnQueue(ctx context.Context, recs []queue.Record, try deliver.Try) deliver.Answer {
	a := s.Signal.Post(ctx, recs, try)
	if ctx.Err() != nil {
		return a
	}

	// The failure of one tenant does not indicate an outage of the receiver.
	s.queue.progress.recordActivity(a)
	failed := s.queue.progress.recordResult(a)
	if !failed {
		s.endpoint.route.recordResult(a)
	}
	return a
}

// tryOpenQueueAfter gives a tenant a queue if it may be the cause of a response, and reports whether
// it has one for that reason. source is the queue that has its records.
func (e *Endpoint) tryOpenQueueAfter(source *queueRunner, a deliver.Answer, tenant string, try deliver.Try) bool {
	if !e.isTenantAtFault(a, try) {
		return false
	}
	if r := e.side.findTenantQueue(tenant); r != nil {
		return r.isReady()
	}

	count := e.quota.tenantQueues.Load()
	if count >= e.side.maxTenants {
		return false
	}
	if count >= maxTenantQueues {
		e.openInBackground(source, tenant, a.RetryAfter)
		return false
	}

	// Tenants that fail together must not all pass the limit on suspects.
	e.openingQueue.Lock()
	defer e.openingQueue.Unlock()
	if !e.isTenantAtFault(a, try) || e.quota.tenantQueues.Load() >= maxTenantQueues {
		return false
	}

	_, err := e.ensureTenantQueue(tenant)
	return err == nil
}

// isTenantAtFault reports whether a response is a failure that may concern only its tenant.
func (e *Endpoint) isTenantAtFault(a deliver.Answer, try deliver.Try) bool {
	failing := time.Since(try.Since)
	switch {
	case isTenantRejection(a):
		// Many rejections without an accepted request have a common cause, such as a wrong password.
		return e.quota.tenantQueues.Load() < maxTenantQueues || e.route.hasAcceptedWithin(failing)
	case a.Outcome != deliver.Failed || failing < failureGrace:
		return false
	case e.route.hasAcceptedWithin(failing) && e.failureStreak.Load() <= maxFailureStreak:
		return true
	}
	return failing >= suspectAfter && e.quota.tenantQueues.Load() < maxSuspects
}

// isTenantSlow reports whether the tenant of an accepted request needs the concurrent requests that
// only a queue of its own has. Most of the queues are reserved for failing tenants.
func (e *Endpoint) isTenantSlow(recs []queue.Record, latency time.Duration) bool {
	wait := e.protocol.Queue.Wait
	if latency < slowLatency || wait == nil || recs[0].Written == 0 {
		return false
	}

	isLarge := 2*countItems(recs) >= int64(e.settings.Load().Delivery.MaxItems)
	return isLarge && wait(recs[0]) < -slowAfter && e.quota.tenantQueues.Load() < maxTenantQueues/2
}

var errLongTenant = errors.New("the tenant's name is too long for a directory")

// divertInOrder moves records to the queue of their tenant, with their position among the queues of
// the cluster.
func (e *Endpoint) divertInOrder(ctx context.Context, tenant string, recs []queue.Record, try deliver.Try) error {
	r, err := e.ensureTenantQueue(tenant)
	if err != nil {
		return err
	}

	recs = slices.Clone(recs)
	for i := range recs {
		recs[i].Written = max(recs[i].Written, try.Written)
		if recs[i].Written == 0 {
			recs[i].Written = time.Now().UnixMilli()
		}
	}
	if try.Barrier > r.lastBarrier.Load() {
		recs[0].Barrier = try.Barrier
	}

	wasEmpty := r.isEmpty() || !r.isReady() // a handover may be creating it
	if err := e.side.appendToTenantQueue(ctx, tenant, recs); err != nil {
		return err
	}
	r.lastBarrier.Store(try.Barrier)

	// The peers must receive this backlog before the main queue stops announcing it.
	if wasEmpty {
		r.coordinator.announceChange()
	}
	return nil
}

// ensureTenantQueue returns the queue of a tenant. It creates a missing one.
func (e *Endpoint) ensureTenantQueue(tenant string) (*queueRunner, error) {
	name := e.side.nameTenantQueue(tenant)
	if len(escapeName(name)) > maxFileName {
		return nil, errLongTenant
	}
	return e.side.ensureQueue(name, func() *queueRunner { return e.newTenantQueue(tenant) })
}

// The ID of a guest queue that came from a tenant's queue begins with tenantPrefix and a hash of
// the tenant.
const (
	tenantPrefix     = "T"
	tenantHashLength = 7 // with the prefix
)

// hashTenantName returns the beginning of the IDs of a tenant's guest queues.
func hashTenantName(tenant string) string {
	sum := sha256.Sum256([]byte(tenant))
	return (tenantPrefix + base32.StdEncoding.EncodeToString(sum[:5]))[:tenantHashLength]
}

// listByTenant returns the queue of a tenant and its guest queues.
func (s *sideQueues) listByTenant(hash string) (list []*queueRunner) {
	for _, r := range s.list() {
		if r.tenantHash == hash {
			list = append(list, r)
		}
	}
	return list
}

// hasTenantBacklog reports whether the queue of a tenant or one of its guest queues has records.
func (s *sideQueues) hasTenantBacklog(tenant string) bool {
	if len(s.list()) == 0 {
		return false
	}

	r := s.findTenantQueue(tenant)
	return r != nil && !s.isDrained(r)
}

// isDrained reports whether r is empty, and so are the guest queues that its coordinator covers.
func (s *sideQueues) isDrained(r *queueRunner) bool {
	if r.role != tenantRole || r.tenantHash == "" {
		return r.isEmpty()
	}
	return !slices.ContainsFunc(s.listByTenant(r.tenantHash), func(q *queueRunner) bool { return !q.isEmpty() })
}

// findCoordinator returns the coordinator that covers a queue with the given tenantHash, or nil.
func (e *Endpoint) findCoordinator(tenantHash string) *coordinator {
	if tenantHash == "" {
		return e.main.coordinator
	}

	for _, r := range e.side.listByTenant(tenantHash) {
		if r.role == tenantRole {
			return r.coordinator
		}
	}
	return nil
}

// A TenantQueue is the state of the records of a tenant that has a queue of its own.
type TenantQueue struct {
	Backlog int64         // items, including those of rejected series
	Lag     time.Duration // age of the oldest item
}

// ListTenantQueues returns the tenants that have a queue of their own.
func (e *Endpoint) ListTenantQueues(now time.Time) map[string]TenantQueue {
	queues := map[string]TenantQueue{}
	for _, own := range e.listRunnersOf(tenantRole) {
		var sum deliver.Status
		for _, r := range e.side.listByTenant(own.tenantHash) {
			sum = sum.Plus(r.Status(deliver.Totals{}, now))
		}
		queues[own.label] = TenantQueue{Backlog: sum.Backlog + sum.Apart, Lag: sum.Lag}
	}
	return queues
}

// findTenantHash returns the tenantHash of a companion's queue.
func (e *Endpoint) findTenantHash(role queueRole, name string) string {
	id := strings.TrimPrefix(name, e.side.nameGuestQueue(""))
	switch {
	case role == tenantRole:
		return hashTenantName(strings.TrimPrefix(name, e.side.nameTenantQueue("")))
	case role == guestRole && strings.HasPrefix(id, tenantPrefix) && len(id) == streamIDLength:
		return id[:tenantHashLength]
	}
	return ""
}

// adaptToTenants changes the configuration of a companion's queue. A shared one has several tenants.
func adaptToTenants(cfg *deliver.Config, isShared bool) {
	if isShared {
		cfg.TenantLanes = true
		cfg.Splitter = nil // a window would wait for its slowest tenant
	} else {
		cfg.Wait = nil // the records have waited in the shared queue
	}
}

// isOnlyBatching reports whether the head of r just waits for a full request, while no source moves.
// Such a head is not announced, or a healthy cluster would exchange messages all the time.
func (e *Endpoint) isOnlyBatching(r *queueRunner, head time.Time) bool {
	wait := e.protocol.Queue.Wait
	if !e.cfg.isCompanion || r != e.main || wait == nil || e.stopping.Load() {
		return false
	}

	isOnTime := wait(queue.Record{Written: head.UnixMilli()}) > -failureGrace
	return isOnTime && e.stamper.isSettled(head)
}
