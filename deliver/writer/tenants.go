package writer

import (
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/order"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A tenant has lanes in the main queue. It uses a queue of its own while the tenant policy says so, and
// while a peer has older records of it in such a queue. The coordinator of that queue orders it among the
// peers' queues of the same tenant, and covers the guest queues that came from them.
const (
	tenantInfix = ", tenant " // between the endpoint's key and the tenant in a queue's name

	// diversionTTL keeps a busy tenant in its queue between two scrapes. A tenant with a longer interval
	// may return to the shared queue, which costs one request for each scrape.
	diversionTTL = 15 * time.Second

	// maxFileName leaves room for a suffix within the 255 bytes of a file's name.
	maxFileName = 240
)

// tenantState holds the decisions about the tenants of a set. It is safe for concurrent use.
type tenantState struct {
	first   atomic.Pointer[string]
	hasMany atomic.Bool // a second tenant was seen

	mu       sync.Mutex
	diverted map[string]diversion
	onPeers  map[string]map[string]peerBacklog // by tenant and node
}

// A peerBacklog is the latest message about a tenant's queue on a peer.
type peerBacklog struct {
	message  order.Message
	received time.Time
}

// recordPeer records a peer's message about a tenant. The tenant may get its queue here only after that
// peer has stopped.
func (t *tenantState) recordPeer(tenant, node string, m order.Message) {
	t.mu.Lock()
	defer t.mu.Unlock()

	// A message about a handover may precede that of the successor.
	if m.Head.IsZero() && m.Successor == "" {
		delete(t.onPeers[tenant], node)
		return
	}

	if t.onPeers == nil {
		t.onPeers = map[string]map[string]peerBacklog{}
	}
	if t.onPeers[tenant] == nil {
		t.onPeers[tenant] = map[string]peerBacklog{}
	}
	t.onPeers[tenant][node] = peerBacklog{message: m, received: time.Now()}
}

// replayPeers passes these messages to the tracker of a new queue.
func (t *tenantState) replayPeers(tenant string, to *order.Tracker) {
	t.mu.Lock()
	backlogs := maps.Clone(t.onPeers[tenant])
	t.mu.Unlock()

	for node, b := range backlogs {
		to.Receive(node, b.message, b.received)
	}
}

// A diversion makes a tenant use a queue of its own although that is empty.
type diversion struct {
	until time.Time
	limit int32 // see findQueueLimit
}

// divert diverts a tenant for diversionTTL.
func (t *tenantState) divert(tenant string, limit int32) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.diverted == nil {
		t.diverted = map[string]diversion{}
	}
	t.diverted[tenant] = diversion{until: time.Now().Add(diversionTTL), limit: limit}
}

func (t *tenantState) hasDiverted() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return len(t.diverted)+len(t.onPeers) > 0
}

// findLimit returns the limit of a tenant's diversion, or 0 if it has none.
func (t *tenantState) findLimit(tenant string) int32 {
	t.mu.Lock()
	defer t.mu.Unlock()

	var limit int32
	if len(t.onPeers[tenant]) > 0 {
		limit = maxTenantQueues // only its own queue waits for the peer
	}
	if d := t.diverted[tenant]; time.Now().Before(d.until) {
		limit = max(limit, d.limit)
	}
	return limit
}

func (t *tenantState) expire(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	maps.DeleteFunc(t.diverted, func(_ string, d diversion) bool { return now.After(d.until) })

	// A tenant that has moved here has had a scrape by then, and its queue knows the backlog.
	maps.DeleteFunc(t.onPeers, func(_ string, nodes map[string]peerBacklog) bool {
		maps.DeleteFunc(nodes, func(_ string, b peerBacklog) bool { return now.Sub(b.received) > order.DefaultTimeout })
		return len(nodes) == 0
	})
}

// readTenant returns the tenant of a record as the label of its queue. It also detects a second tenant.
func (qs *queueSet) readTenant(rec queue.Record) string {
	if qs.queue.Tenant == nil {
		return ""
	}

	tenant := qs.queue.Tenant(rec)
	if !qs.isValidLabel(tenant) {
		tenant = fmt.Sprintf("%.16x", sha256.Sum256([]byte(tenant)))
	}

	t := &qs.tenants
	if t.first.Load() == nil {
		t.first.CompareAndSwap(nil, new(tenant))
	}
	if !t.hasMany.Load() && *t.first.Load() != tenant {
		t.hasMany.Store(true)
	}
	return tenant
}

// isValidLabel reports whether a tenant can name the directory of its queue.
func (qs *queueSet) isValidLabel(tenant string) bool {
	// This runs for each record, so a name that fits even if every byte is escaped is not built.
	const maxEscape = len("%2E")
	isShort := maxEscape*(len(qs.key)+len(tenantInfix)+len(tenant)) <= maxFileName
	fits := isShort || len(escapeName(qs.side.nameTenantQueue(tenant))) <= maxFileName
	return fits && findRole(tenant) == tenantRole
}

// The ID of a guest queue that came from a tenant's queue begins with tenantPrefix and a hash of
// the tenant.
const (
	tenantPrefix = "T"

	// The hash shares streamIDLength with the part that distinguishes the streams of one tenant.
	tenantHashLength = 7 // with the prefix
)

// hashTenantName returns the beginning of the IDs of a tenant's guest queues.
func hashTenantName(tenant string) string {
	sum := sha256.Sum256([]byte(tenant))
	return (tenantPrefix + base32.StdEncoding.EncodeToString(sum[:5]))[:tenantHashLength]
}

// sharesTenant reports whether two queues belong to one tenant. The hash has only 30 bits, so it decides
// only while a name is unknown.
func (r *queueRunner) sharesTenant(other *queueRunner) bool {
	if r.tenantHash != other.tenantHash {
		return false
	}

	a, b := r.tenant.Load(), other.tenant.Load()
	return a == nil || b == nil || *a == *b
}

// listByTenant returns the queue of a tenant and its guest queues, given one of them.
func (s *sideQueues) listByTenant(of *queueRunner) (list []*queueRunner) {
	for _, r := range s.list() {
		if r.sharesTenant(of) {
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
	if r.role != tenantRole {
		return r.isEmpty()
	}
	return !slices.ContainsFunc(s.listByTenant(r), func(q *queueRunner) bool { return !q.isEmpty() })
}

// findCoordinator returns the coordinator that covers a queue, or nil.
func (qs *queueSet) findCoordinator(of *queueRunner) *coordinator {
	if of.tenantHash == "" {
		return qs.main.coordinator
	}

	for _, r := range qs.side.listByTenant(of) {
		if r.role == tenantRole {
			return r.coordinator
		}
	}
	return nil
}

// A TenantQueue is the state of the records of a tenant that has a queue of its own.
type TenantQueue struct {
	Backlog int64         // items
	Lag     time.Duration // age of the oldest item
	Err     string        // of the last request
}

// ListTenantQueues returns the tenants that have a queue of their own.
func (e *Endpoint) ListTenantQueues(now time.Time) map[string]TenantQueue {
	qs := e.sets[len(e.sets)-1]
	queues := map[string]TenantQueue{}
	for _, own := range qs.listRunnersOf(tenantRole) {
		var sum deliver.Status
		for _, r := range qs.side.listByTenant(own) {
			sum = sum.Plus(r.Status(deliver.Totals{}, now))
		}
		queues[own.label] = TenantQueue{Backlog: sum.Backlog, Lag: sum.Lag, Err: sum.Err}
	}
	return queues
}

// findTenantHash returns the tenantHash of a queue.
func (qs *queueSet) findTenantHash(role queueRole, name string) string {
	id := strings.TrimPrefix(name, qs.side.nameGuestQueue(""))
	switch {
	case role == tenantRole:
		return hashTenantName(strings.TrimPrefix(name, qs.side.nameTenantQueue("")))
	case role == guestRole && strings.HasPrefix(id, tenantPrefix) && len(id) == streamIDLength:
		return id[:tenantHashLength]
	}
	return ""
}

// isOnlyBatching reports whether the head of r just waits for a full request, while no source moves.
// Such a head is not announced, or a healthy cluster would exchange messages all the time.
func (qs *queueSet) isOnlyBatching(r *queueRunner, head time.Time) bool {
	if qs.queue.Tenant == nil || r != qs.main || qs.stopping.Load() {
		return false
	}
	return qs.findOverdue(head) < failureGrace && qs.stamper.isSettled(head)
}

// findOverdue returns the time since a record of a tenant with the given write time was due.
func (qs *queueSet) findOverdue(written time.Time) time.Duration {
	return time.Since(written) - qs.settings.Load().BatchWait
}
