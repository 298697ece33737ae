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

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A queueRole is the purpose of a queue. Failing data moves only to queues with a later role.
type queueRole uint8

const (
	mainRole       queueRole = iota
	guestRole                // a backlog of another node
	tenantRole               // the records of a failing tenant
	seriesRole               // failing series of one target, or a stream
	quarantineRole           // records that are retried in rotation
)

// A queueRunner is one queue of an endpoint with its delivery.
type queueRunner struct {
	*deliver.Endpoint
	role        queueRole
	name        string                 // the same on all nodes
	dir         string                 // of the queue
	marker      string                 // the file that makes the next process open a side queue
	label       string                 // the tenant, or the node that the backlog came from
	coordinator *coordinator           // only for the main and tenant roles in a cluster
	unordered   bool                   // a guest queue that waits for no other, and for which none waits
	tenantHash  string                 // set for the queue of a tenant and its guest queues: see hashTenantName
	lastBarrier atomic.Int64           // the latest one that such a queue has received from another
	tenant      atomic.Pointer[string] // of such a queue; nil until a guest queue has a record
	lastBatch   int                    // the latest one in a guest queue; guarded by incomingStream.storing
	series      seriesIndex            // of a queue of series
	progress    queueProgress
	load        func(context.Context, *queue.Queue)
	openTimeout time.Duration

	ready    chan struct{}    // closed when records may be appended
	appended syncs.AtomicTime // time of the last append

	ctx     context.Context // of the delivery
	cancel  func()
	running supervise.Group

	mu      sync.RWMutex // held for reading during an append
	rejects bool
}

// newRunner returns a queue with the given name below root. It is not open yet.
func (qs *queueSet) newRunner(role queueRole, name, root string, log *slog.Logger) *queueRunner {
	s := qs.settings.Load()
	cfg := qs.queue
	cfg.Place = deliver.Place{Name: name, URL: s.Place.URL}
	cfg.Root = root
	cfg.FS = qs.cfg.FS
	cfg.Log = log
	cfg.Items = qs.cfg.Items
	cfg.Budget = qs.quota.disk
	cfg.Limiter = &qs.limiter
	cfg.Resent = role == guestRole

	r := &queueRunner{
		role:        role,
		name:        name,
		dir:         cfg.Dir(root),
		ready:       make(chan struct{}),
		openTimeout: qs.cfg.Drain + openGrace,
	}
	ctx := accounting.NewContext(context.Background(), qs.ledger.Load())
	r.attachContext(supervise.NewContext(ctx, qs.supervisor.Load()))
	r.appended.Store(time.Now())

	r.tenantHash = qs.findTenantHash(role, name)
	switch role {
	case mainRole:
		r.load = qs.loadMainQueue
	case tenantRole:
		r.tenant.Store(new(strings.TrimPrefix(name, qs.side.nameTenantQueue(""))))
	case guestRole:
		r.load = func(_ context.Context, q *queue.Queue) {
			if r.tenantHash != "" {
				q.Last(seriesTailBytes, func(rec queue.Record) { r.tenant.Store(new(qs.readTenant(rec))) })
			}
		}
	case seriesRole:
		r.load = func(_ context.Context, q *queue.Queue) {
			q.Last(seriesTailBytes, func(rec queue.Record) { qs.indexRecord(r, rec) })
		}
	}

	sender := queueSender{Signal: qs.protocol.Signal, set: qs, queue: r}
	sender.completeConfig(&cfg)
	r.Endpoint = deliver.New(cfg, sender, s.Delivery)
	return r
}

// completeConfig sets the callbacks and limits that depend on the queue.
func (s queueSender) completeConfig(cfg *deliver.Config) {
	qs, r := s.set, s.queue
	cfg.Came = qs.findWriteTime
	if cfg.Tenant != nil {
		cfg.Tenant = qs.readTenant
	}

	if separate := qs.protocol.Separate; separate != nil {
		created := time.Now().UnixMilli()
		cfg.Separate = func(recs []queue.Record) [][]queue.Record {
			return separate(recs, r.role != mainRole || recs[0].Written <= created)
		}
	}

	if r.role != mainRole {
		cfg.Wait = nil     // the records have waited in the main queue
		cfg.MaxFlight /= 4 // there may be many side queues
	}
	if r.tenantHash != "" && len(qs.side.list()) >= trialQueues {
		cfg.MaxFlight /= 32 // the next thousand queues get a third of the memory of the first hundred
	}

	if r.role == quarantineRole {
		cfg.Merges = 0
		cfg.AlsoMerges = 0
		cfg.Splitter = nil
		cfg.Tenant = nil // the pace of a round assumes quarantineLanes
		return
	}

	cfg.Router = s
	cfg.Thorough = r.role == seriesRole
	if qs.protocol.Isolates {
		cfg.Isolate = func(rec queue.Record) error { return qs.appendToQuarantine(r.ctx, []queue.Record{rec}, deliver.Try{}) }
	}
}

// findRole returns the role of the queue with a label.
func findRole(label string) queueRole {
	switch {
	case label == quarantineLabel:
		return quarantineRole
	case strings.HasPrefix(label, seriesPrefix):
		return seriesRole
	}
	return tenantRole
}

// newSideQueue returns the queue of the tenant label, a queue of series, or the quarantine. It is not open yet.
func (qs *queueSet) newSideQueue(label string) *queueRunner {
	role := findRole(label)
	log := qs.log.With("queue", label)
	if role == tenantRole {
		log = qs.log.With("tenant", label)
	}

	root := qs.main.dir + tenantsSuffix
	r := qs.newRunner(role, qs.side.nameTenantQueue(label), root, log)
	r.label = label
	r.marker = path.Join(root, formatTenantMarker(label))
	if role == tenantRole && qs.cfg.Cluster != nil {
		r.coordinator = newCoordinator(qs, r)
		qs.tenants.replayPeers(label, r.coordinator.tracker)
	}
	return r
}

// newGuestQueue returns a queue for a backlog of the node origin. It is not open yet, and does not
// send until the coordinator has included it in a plan.
func (qs *queueSet) newGuestQueue(id, origin string) *queueRunner {
	r := qs.newRunner(guestRole, qs.side.nameGuestQueue(id), qs.root, qs.log.With("backlog_of", origin))
	r.label = origin
	r.marker = path.Join(qs.main.dir+guestsSuffix, formatGuestMarker(id, origin))
	r.unordered = strings.HasPrefix(id, unorderedPrefix)

	if qs.cfg.Cluster != nil && !r.unordered {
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
func (qs *queueSet) loadMainQueue(ctx context.Context, q *queue.Queue) {
	qs.adoptBacklog(ctx, qs.former)
	qs.adoptBacklog(ctx, qs.placeholder)
	if qs.protocol.Load != nil {
		qs.protocol.Load(q)
	}
	qs.recoverHeld(q)
}

// findWriteTime returns the write time of a record. Records of older versions lack one.
func (qs *queueSet) findWriteTime(rec queue.Record) int64 {
	if rec.Written == 0 && qs.queue.Came != nil {
		return qs.queue.Came(rec)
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

func (r *queueRunner) isReady() bool { return syncs.IsClosed(r.ready) }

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
func (r *queueRunner) isEmpty() bool { return r.isReady() && r.Stats().Records == 0 }

func (r *queueRunner) hasTenantBacklog() bool { return r.tenantHash != "" && !r.isEmpty() }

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
