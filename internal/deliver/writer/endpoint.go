package writer

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/base/atomictime"
	"github.com/divvy-collector/divvy/internal/base/backoff"
	"github.com/divvy-collector/divvy/internal/deliver/httpsend"
	"github.com/divvy-collector/divvy/internal/runtime/supervise"
	"github.com/divvy-collector/divvy/internal/telemetry/retrying"
	"github.com/divvy-collector/divvy/queue"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// openGrace is how much longer than Config.Drain Append waits for a queue that a predecessor
// still has open.
const openGrace = 5 * time.Second

var (
	// ErrStopped is returned by Append after the endpoint has stopped.
	ErrStopped = errors.New("the endpoint has stopped")

	// ErrNotOpen is returned by Append if the queue cannot be opened in time.
	ErrNotOpen = errors.New("the queue is not open yet")
)

// An Endpoint delivers the data of one component to one receiver. It is safe for concurrent use.
type Endpoint struct {
	supervisor  atomic.Pointer[supervise.Supervisor] // set by Run
	cfg         Config
	key         string
	placeholder string // the key under which data has waited for a usable URL; may be empty
	log         *slog.Logger
	quota       *Quota
	protocol    Protocol
	settings    atomic.Pointer[Settings]
	client      atomic.Pointer[httpsend.Client]

	main    *queueRunner
	side    sideQueues
	tenants tenantRouter
	stamper stamper
	route   route
	inbox   inbox

	companion *Endpoint // may be nil
	companionState

	stopping     atomic.Bool
	handedOver   atomic.Int64 // items
	lastHandover atomictime.Time

	drainCtx   context.Context // cancelled when a replacement endpoint needs the queue
	abortDrain func()
}

// NewEndpoint returns an Endpoint that does not run yet. newProtocol may keep its argument, but
// can only call Logger on it.
func NewEndpoint(cfg Config, s Settings, quota *Quota, newProtocol func(*Endpoint) Protocol) *Endpoint {
	e := &Endpoint{cfg: cfg.withDefaults(), key: s.Place.Key(), quota: quota}
	e.log = e.cfg.Log
	e.drainCtx, e.abortDrain = context.WithCancel(context.Background())
	e.settings.Store(&s)
	quota.disk.SetLimit(s.Place.MaxBytes)

	e.protocol = newProtocol(e)
	e.main = e.newRunner(mainRole, e.key, e.cfg.Dir, e.log)
	e.main.coordinator = newCoordinator(e, e.main)

	e.side = sideQueues{
		key:            e.key,
		mainDir:        e.main.dir,
		disk:           e.cfg.FS,
		log:            e.log,
		quota:          quota,
		maxTenants:     e.cfg.findTenantQueueLimit(),
		settings:       &e.settings,
		newTenantQueue: e.newTenantQueue,
		newGuestQueue:  e.newGuestQueue,
	}
	e.tenants = tenantRouter{
		signal:     e.protocol.Signal,
		readTenant: e.protocol.Tenant,
		items:      e.cfg.Items,
		side:       &e.side,
		route:      &e.route,
		retryMain:  e.main.RetryNow,
	}
	e.stamper = stamper{cluster: e.cfg.Cluster, settings: &e.settings}
	e.route = route{relayWanted: make(chan struct{}, 1)}
	e.bundler = bundler{cluster: e.cfg.Cluster}
	e.opener = opener{slots: make(chan struct{}, maxParallelOpens)}
	e.inbox = inbox{store: e.storeGuestRecords}
	return e
}

// Logger returns the logger of the endpoint.
func (e *Endpoint) Logger() *slog.Logger { return e.log }

// Client returns the client for Settings.HTTP.
func (e *Endpoint) Client() *httpsend.Client { return e.client.Load() }

// Main returns the delivery of the main queue.
func (e *Endpoint) Main() *deliver.Endpoint { return e.main.Endpoint }

// Configure replaces the settings. The queues stay open, and their records go to the new URL.
func (e *Endpoint) Configure(s Settings) {
	old := e.settings.Swap(&s)
	e.quota.disk.SetLimit(s.Place.MaxBytes)

	for _, r := range e.listRunners() {
		r.Configure(s.Delivery)
		if old.Place.URL != s.Place.URL {
			r.Interrupt() // the old receiver may never respond
		} else {
			r.RetryNow()
		}
	}

	if e.companion != nil {
		e.companion.Configure(s.forCompanion())
	}
}

// listRunners returns all queues, the main one first.
func (e *Endpoint) listRunners() []*queueRunner {
	return slices.Concat([]*queueRunner{e.main}, e.side.list())
}

// listRunnersOf returns the queues that have one of the roles.
func (e *Endpoint) listRunnersOf(roles ...queueRole) []*queueRunner {
	return slices.DeleteFunc(e.listRunners(), func(r *queueRunner) bool { return !slices.Contains(roles, r.role) })
}

// Opened is closed once Append no longer waits.
func (e *Endpoint) Opened() <-chan struct{} { return e.main.ready }

// IsOpen reports whether all queues are open, so that appended records survive a crash and
// Status is complete.
func (e *Endpoint) IsOpen() bool {
	// A companion that starts later does not make a running component unready.
	if c := e.companion; c != nil && c.demand.isRecovered.Load() && !c.IsOpen() {
		return false
	}
	return !slices.ContainsFunc(e.listRunners(), func(r *queueRunner) bool { return !r.isReady() })
}

// WaitOpen waits until the main queue is open.
func (e *Endpoint) WaitOpen(ctx context.Context) error { return e.main.waitReady(ctx) }

// Append writes recs to the main queue, all or none. It overwrites their Written and Barrier.
func (e *Endpoint) Append(ctx context.Context, recs ...queue.Record) error {
	if len(recs) == 0 {
		return nil
	}

	if err := e.main.waitReady(ctx); err != nil {
		return err
	}

	for _, rec := range recs {
		e.tenants.observeTenant(rec)
	}
	e.stamper.stampRecords(recs)

	diskOnly := retrying.HasSender(ctx)
	err := e.main.appendRecords(recs, diskOnly)
	if err != nil && recs[0].Barrier != 0 {
		e.stamper.repeatBarrier()
	}
	if diskOnly && errors.Is(err, queue.ErrDisk) {
		return e.sendDirectly(ctx, recs)
	}
	return err
}

// errRetryLater is the result of sendDirectly if the sender must keep the data.
var errRetryLater = errors.New("cannot write to the disk or deliver to the receiver: retry later")

// sendDirectly delivers records that could not be written to disk.
func (e *Endpoint) sendDirectly(ctx context.Context, recs []queue.Record) error {
	if e.main.Failures() > 0 {
		return errRetryLater
	}
	// A strict receiver would reject the queued records after these newer ones.
	if e.settings.Load().Order.Strict && e.Stats().Records > 0 {
		return errRetryLater
	}

	for i := range recs {
		a := e.protocol.Signal.Post(ctx, recs[i:i+1], deliver.Try{Since: time.Now()})
		switch a.Outcome {
		case deliver.Taken, deliver.Stored:
		case deliver.Rejected:
			e.protocol.Signal.Dropped(recs[i:i+1], a.Code)
		default:
			return errRetryLater
		}
	}
	return nil
}

// errRelayed is the result of WaitOrdered for records that a peer may still have.
var errRelayed = errors.New("records were passed to a peer, which may not have delivered them yet")

// pollInterval is the time between checks while waiting for delivery.
const pollInterval = 20 * time.Millisecond

// WaitOrdered returns nil once the receiver has accepted or rejected all previously appended
// records, except for records in side queues. If written is not zero, only the records up to that
// write time matter, and it is enough that the peers' newer records will wait for them.
func (e *Endpoint) WaitOrdered(ctx context.Context, written time.Time) error {
	if e.protocol.Queue.Wait != nil {
		e.main.Hurry()
	}

	end := e.main.End()
	for e.main.Stats().Watermark < end && !e.stamper.isOrdered(written, e.main) {
		if !backoff.Sleep(ctx, pollInterval) {
			return ctx.Err()
		}
	}

	if time.Since(e.lastHandover.Load()) < 2*relayBackoff {
		return errRelayed
	}
	return nil
}

// durableTimeout is how long WaitDurable waits for the receiver while the disk is full.
const durableTimeout = 2 * time.Second

// WaitDurable returns nil once the appended records are on disk or delivered. It is for signals
// that append later than their senders' requests, and so cannot use retrying.WithSender there.
func (e *Endpoint) WaitDurable(ctx context.Context) error {
	if e.main.Stats().MemoryBytes == 0 {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, durableTimeout)
	defer cancel()

	e.main.Hurry()
	end := e.main.End()
	for !e.main.Kept(end) {
		if !backoff.Sleep(ctx, pollInterval) {
			return errRetryLater
		}
	}
	return nil
}

// runQueues is Run without the companion.
func (e *Endpoint) runQueues(ctx context.Context, handOver func() bool) {
	defer e.closeClient()
	e.supervisor.Store(supervise.FromContext(ctx))
	e.main.attachContext(ctx)

	if !e.main.open(ctx) {
		e.stopIntake()
		return
	}
	defer e.closeQueues() // after a panic too, since the next Endpoint needs their locks

	e.side.recoverQueues()
	close(e.main.ready)
	e.main.startDelivery()

	wg := supervise.NewGroup(ctx)
	if e.protocol.Run != nil {
		wg.Go(func() { e.protocol.Run(ctx) })
	}
	var early *handover
	wg.Go(func() {
		e.runRelay(ctx)
		if e.cfg.Cluster.isLeaving() && ctx.Err() == nil {
			early = e.handOverEarly(ctx)
		}
	})
	e.removeIdleState(ctx)

	e.inbox.receiving.Lock() // a batch that is being stored must be handed over too
	e.stopping.Store(true)
	e.inbox.receiving.Unlock()

	wg.Wait()
	e.emptyQueues(handOver(), early)
}

// removeIdleState periodically removes idle side queues and inactive streams until ctx is done.
func (e *Endpoint) removeIdleState(ctx context.Context) {
	tick := time.Tick(status.PointEvery)
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case now := <-tick:
			e.side.removeIdleQueues(now)
			e.inbox.expireStreams(now)
			e.diversions.expire(now)
		}
	}
}

func (e *Endpoint) closeClient() {
	if c := e.client.Load(); c != nil {
		c.Close()
	}
}
