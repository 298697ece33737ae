package writer

import (
	"cmp"
	"context"
	"log/slog"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/base/atomictime"
	"github.com/divvy-collector/divvy/internal/runtime/supervise"
	"github.com/divvy-collector/divvy/queue"
)

// A queueRole is the purpose of a queue.
type queueRole uint8

const (
	mainRole   queueRole = iota
	guestRole            // a backlog of another node
	tenantRole           // the records of a rejected tenant
	retryRole            // records that are retried in rotation
)

// A queueRunner is one queue of an endpoint with its delivery.
type queueRunner struct {
	*deliver.Endpoint
	role        queueRole
	name        string       // the same on all nodes
	dir         string       // of the queue
	marker      string       // the file that makes the next process open a side queue
	label       string       // the tenant, or the node that the backlog came from
	coordinator *coordinator // nil without a cluster, and for the guest and retry roles
	unordered   bool         // a guest queue that waits for no other, and for which none waits
	tenantHash  string       // set if a companion's queue has one tenant: see hashTenantName
	lastBarrier atomic.Int64 // the latest one that such a queue has received from another
	progress    queueProgress
	load        func(context.Context, *queue.Log)
	openTimeout time.Duration

	ready    chan struct{}   // closed when records may be appended
	appended atomictime.Time // time of the last append

	ctx     context.Context // of the delivery
	cancel  func()
	running supervise.Group

	mu      sync.RWMutex // held for reading during an append
	rejects bool
}

// newRunner returns a queue with the given name below root. It is not open yet.
func (e *Endpoint) newRunner(role queueRole, name, root string, log *slog.Logger) *queueRunner {
	s := e.settings.Load()
	cfg := e.protocol.Queue
	cfg.Place = deliver.Place{Name: name, URL: s.Place.URL}
	cfg.Root = root
	cfg.FS = e.cfg.FS
	cfg.Log = log
	cfg.Items = e.cfg.Items
	cfg.Budget = e.quota.disk
	cfg.Resent = role == guestRole

	r := &queueRunner{
		role:        role,
		name:        name,
		dir:         cfg.Dir(root),
		ready:       make(chan struct{}),
		openTimeout: e.cfg.Drain + openGrace,
	}
	r.attachContext(supervise.NewContext(context.Background(), e.supervisor.Load()))
	r.appended.Store(time.Now())

	if e.cfg.isCompanion {
		r.tenantHash = e.findTenantHash(role, name)
		adaptToTenants(&cfg, r.tenantHash == "")
	}

	cfg.Came = e.findWriteTime
	if e.protocol.Tenant != nil {
		cfg.Tenant = e.tenants.observeTenant
	}
	if e.protocol.Isolates {
		cfg.Isolate = func(rec queue.Record) error { return e.tenants.appendToRetryQueue(r.ctx, []queue.Record{rec}) }
	}

	switch role {
	case mainRole:
		r.load = e.loadMainQueue
	case retryRole:
		cfg.Merges = 0
		cfg.Wait = nil
		fallthrough
	default:
		cfg.MaxFlight /= 4 // there may be many side queues
	}

	if r.tenantHash != "" && len(e.side.list()) >= maxTenantQueues {
		cfg.MaxFlight /= 32 // the next thousand queues get a third of the memory of the first hundred
	}

	r.Endpoint = deliver.New(cfg, queueSender{e.protocol.Signal, e, r}, s.Delivery)
	return r
}

// newTenantQueue returns the queue of a tenant, or the retry queue. It is not open yet.
func (e *Endpoint) newTenantQueue(tenant string) *queueRunner {
	role := tenantRole
	if tenant == retryTenant && !e.cfg.isCompanion {
		role = retryRole
	}

	root := e.main.dir + tenantsSuffix
	r := e.newRunner(role, e.side.nameTenantQueue(tenant), root, e.log.With("tenant", tenant))
	r.label = tenant
	r.marker = path.Join(root, formatTenantMarker(tenant))
	if role == tenantRole {
		r.coordinator = newCoordinator(e, r)
	}
	return r
}

// newGuestQueue returns a queue for a backlog of the node origin. It is not open yet, and does not
// send until the coordinator has included it in a plan.
func (e *Endpoint) newGuestQueue(id, origin string) *queueRunner {
	r := e.newRunner(guestRole, e.side.nameGuestQueue(id), e.cfg.Dir, e.log.With("backlog_of", origin))
	r.label = origin
	r.marker = path.Join(e.main.dir+guestsSuffix, formatGuestMarker(id, origin))
	r.unordered = strings.HasPrefix(id, unorderedPrefix)

	if e.cfg.Cluster != nil && !r.unordered {
		r.Until(time.UnixMilli(0))
	}
	return r
}

// attachContext derives the delivery context from ctx, without inheriting its cancellation.
func (r *queueRunner) attachContext(ctx context.Context) {
	r.running.Attach(ctx)
	r.ctx, r.cancel = context.WithCancel(context.WithoutCancel(ctx))
}

// loadMainQueue runs when the main queue has been opened, before anything is appended.
func (e *Endpoint) loadMainQueue(ctx context.Context, q *queue.Log) {
	e.adoptBacklog(ctx)
	if e.protocol.Load != nil {
		e.protocol.Load(q)
	}
	e.recoverHeld(q)
}

// findWriteTime returns the write time of a record. Records of older versions lack one.
func (e *Endpoint) findWriteTime(rec queue.Record) int64 {
	if rec.Written == 0 && e.protocol.Queue.Came != nil {
		return e.protocol.Queue.Came(rec)
	}
	return cmp.Or(rec.Written, max(0, min(rec.MaxTime, time.Now().UnixMilli())))
}

// open opens the queue, and retries while another process has it. It returns false if ctx ends first.
func (r *queueRunner) open(ctx context.Context) bool {
	if r.coordinator != nil {
		r.coordinator.restoreState()
	}

	q := r.Open(ctx)
	if q == nil {
		return false
	}
	if r.load != nil {
		r.load(ctx, q)
	}
	return true
}

// startDelivery starts delivering an open queue.
func (r *queueRunner) startDelivery() {
	if c := r.coordinator; c != nil {
		c.updatePlan() // the limits must be in place before the first request
		r.running.Go(func() { c.run(r.ctx) })
	}
	r.running.Go(func() { r.Run(r.ctx) })
}

func (r *queueRunner) isReady() bool {
	select {
	case <-r.ready:
		return true
	default:
		return false
	}
}

// waitReady waits until the queue is open. That takes long only while a predecessor drains it.
func (r *queueRunner) waitReady(ctx context.Context) error {
	if r.isReady() {
		return nil
	}

	select {
	case <-r.ready:
		return nil
	case <-time.After(r.openTimeout):
		return ErrNotOpen
	case <-ctx.Done():
		return ctx.Err()
	}
}

// appendRecords writes records to the open queue. With diskOnly, it fails instead of buffering them
// in memory.
func (r *queueRunner) appendRecords(recs []queue.Record, diskOnly bool) error {
	r.mu.RLock()
	defer r.mu.RUnlock()
	if r.rejects {
		return ErrStopped
	}

	if r.role != mainRole {
		r.appended.Store(time.Now())
	}
	if diskOnly {
		return r.AppendToDisk(recs...)
	}
	return r.Append(recs...)
}

// rejectAppends makes appendRecords fail from now on.
func (r *queueRunner) rejectAppends() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rejects = true
}

// rejectAppendsIfEmpty is like rejectAppends for an empty queue, and reports whether it was empty.
func (r *queueRunner) rejectAppendsIfEmpty() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.rejects = r.rejects || r.isEmpty()
	return r.isEmpty()
}

// isEmpty reports whether the queue is open and has no records.
func (r *queueRunner) isEmpty() bool { return r.isReady() && r.Stats().Records+r.Apart().Records == 0 }

// stopDelivery stops the delivery and waits for it.
func (r *queueRunner) stopDelivery() {
	r.cancel()
	r.running.Wait()
}

// close closes the queue after stopDelivery.
func (r *queueRunner) close() {
	r.rejectAppends()
	if r.isReady() {
		r.Close()
	}
}
