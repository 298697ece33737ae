package writer

import (
	"context"
	"crypto/rand"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/succession"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/httpsend"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// openGrace is how much longer than Config.Drain Append waits for a queue that a predecessor
// still has open. The predecessor must still close the queue after its drain.
const openGrace = 5 * time.Second

var (
	// ErrStopped is returned by Append after the endpoint has stopped.
	ErrStopped = errors.New("the endpoint has stopped")

	// ErrNotOpen is returned by Append if the queue cannot be opened in time.
	ErrNotOpen = errors.New("the queue is not open yet")
)

// An Endpoint delivers the data of one component to one receiver. It is safe for concurrent use.
type Endpoint struct {
	sharedState
	client atomic.Pointer[httpsend.Client]
	sets   []*queueSet // the first one, and that of Protocol.Tenants

	isRunning atomic.Bool // its Set has started it, and it has not closed all queues
	ownsKey   bool        // its key has no queues of another endpoint; guarded by Set.closedQueues

	siblings     atomic.Pointer[[]string] // see account.Stored
	salt         string
	savedAccount []byte // the content of the accountFile
}

// sharedState is the state that all queues of an endpoint use.
type sharedState struct {
	supervisor  atomic.Pointer[supervise.Supervisor] // set by Run
	ledger      atomic.Pointer[accounting.Ledger]    // set by Run
	cfg         Config
	key         string
	placeholder string // the key under which data has waited for a usable URL; may be empty
	former      string // the key whose queues it has inherited; may be empty
	log         *slog.Logger
	quota       *Quota
	limiter     deliver.Limiter
	failures    *failureTracker
	protocol    Protocol
	settings    atomic.Pointer[Settings]

	stopping     atomic.Bool
	handedOver   atomic.Int64 // items
	lastHandover syncs.AtomicTime
	divertLogged syncs.AtomicTime

	accountChanged chan struct{} // signals new settings, or a new account.Fault

	drainCtx   context.Context // cancelled when a replacement endpoint needs the queue
	abortDrain func()
}

// NewEndpoint returns an Endpoint that does not run yet. newProtocol may keep its argument, but
// can only call Logger on it.
func NewEndpoint(cfg Config, s Settings, quota *Quota, newProtocol func(*Endpoint) Protocol) *Endpoint {
	e := &Endpoint{cfg: cfg.withDefaults(), key: s.Place.Key(), quota: quota}
	e.log = e.cfg.Log
	e.salt = rand.Text()
	e.failures = newFailureTracker()
	e.accountChanged = make(chan struct{}, 1)
	e.drainCtx, e.abortDrain = context.WithCancel(context.Background())
	e.settings.Store(&s)
	quota.disk.SetLimit(s.Place.MaxBytes)

	e.protocol = newProtocol(e)
	e.sets = []*queueSet{newQueueSet(&e.sharedState, "", e.protocol.Queue, e.protocol.Probe)}
	if t := e.protocol.Tenants; t != nil {
		e.sets = append(e.sets, newQueueSet(&e.sharedState, tenantsPrefix, t.Queue, t.Probe))
	}
	return e
}

// listSets returns the first set, and the second if it is open.
func (e *Endpoint) listSets() []*queueSet {
	if e.sets[len(e.sets)-1].main.isReady() {
		return e.sets
	}
	return e.sets[:1]
}

// chooseSet returns the set that stores a record.
func (e *Endpoint) chooseSet(rec queue.Record) *queueSet {
	if t := e.protocol.Tenants; t != nil && t.Has(rec) {
		return e.sets[1]
	}
	return e.sets[0]
}

// findSet returns the set that has the given name in messages, or nil. If needed is true, it is opened.
func findSet(name string, needed bool, find func(key string, needed bool) *Endpoint) *queueSet {
	if e := find(name, needed); e != nil {
		return e.sets[0]
	}

	key, hasPrefix := strings.CutPrefix(name, tenantsPrefix)
	e := find(key, false)
	if !hasPrefix || e == nil || len(e.sets) == 1 {
		return nil
	}

	if needed {
		e.sets[1].require()
	}
	return e.sets[1]
}

// listRunners returns the queues of all sets.
func (e *Endpoint) listRunners() (list []*queueRunner) {
	for _, qs := range e.sets {
		list = append(list, qs.listRunners()...)
	}
	return list
}

// Logger returns the logger of the endpoint.
func (e *Endpoint) Logger() *slog.Logger { return e.log }

// Client returns the client for Settings.HTTP.
func (e *Endpoint) Client() *httpsend.Client { return e.client.Load() }

// Main returns the delivery of the main queue.
func (e *Endpoint) Main() *deliver.Endpoint { return e.sets[0].main.Endpoint }

// Configure replaces the settings. The queues stay open, and their records go to the new URL.
func (e *Endpoint) Configure(s Settings) {
	old := e.settings.Swap(&s)
	e.quota.disk.SetLimit(s.Place.MaxBytes)

	for _, qs := range e.sets {
		qs.route.recordNewSettings()
	}
	syncs.Notify(e.accountChanged)

	for _, r := range e.listRunners() {
		r.Configure(s.Delivery)
		if old.Place.URL != s.Place.URL {
			r.Interrupt() // the old receiver may never respond
		} else {
			r.RetryNow()
		}
	}
}

// Opened is closed once Append no longer waits.
func (e *Endpoint) Opened() <-chan struct{} { return e.sets[0].main.ready }

// IsOpen reports whether all queues are open, so that appended records survive a crash and
// Status is complete.
func (e *Endpoint) IsOpen() bool {
	isClosed := func(r *queueRunner) bool { return !r.isReady() }
	return !slices.ContainsFunc(e.listSets(), func(qs *queueSet) bool { return slices.ContainsFunc(qs.listRunners(), isClosed) })
}

// WaitOpen waits until the main queue is open.
func (e *Endpoint) WaitOpen(ctx context.Context) error { return e.sets[0].main.waitReady(ctx) }

// Append writes recs to the queue, all or none. It overwrites their Written and Barrier. Either all or
// none of them must belong to Protocol.Tenants.
func (e *Endpoint) Append(ctx context.Context, recs ...queue.Record) error {
	if len(recs) == 0 {
		return nil
	}
	return e.chooseSet(recs[0]).appendRecords(ctx, recs)
}

// errRelayed is the result of WaitOrdered for records that a peer may still have.
var errRelayed = errors.New("records were passed to a peer, which may not have delivered them yet")

// pollInterval is the time between checks while waiting for delivery.
const pollInterval = 20 * time.Millisecond

// WaitOrdered returns nil once the receiver has accepted or rejected all previously appended
// records, except for records in side queues. If written is not zero, only the records up to that
// write time matter, and it is enough that the peers' newer records will wait for them.
func (e *Endpoint) WaitOrdered(ctx context.Context, written time.Time) error {
	isOrdered := e.waitForQueues(ctx, func(qs *queueSet, end uint64) bool {
		return qs.main.Stats().Watermark >= end || qs.stamper.isOrdered(written, qs.main)
	})
	if !isOrdered {
		return ctx.Err()
	}

	// A record that has left the queue may be at a peer instead of the receiver. The period is longer
	// than relayBackoff, so that one failed round does not end it.
	if time.Since(e.lastHandover.Load()) < 2*relayBackoff {
		return errRelayed
	}
	return nil
}

// durableTimeout is how long WaitDurable waits for the receiver while the disk is full. It is short, so that a
// sender gets an error to retry before its own request times out.
const durableTimeout = 2 * time.Second

// WaitDurable returns nil once the appended records are on disk or delivered. It is for signals
// that append later than their senders' requests, and so cannot use telemetry.WithSender there.
func (e *Endpoint) WaitDurable(ctx context.Context) error {
	isInMemory := func(qs *queueSet) bool { return qs.main.Stats().MemoryBytes > 0 }
	if !slices.ContainsFunc(e.listSets(), isInMemory) {
		return nil
	}

	ctx, cancel := context.WithTimeout(ctx, durableTimeout)
	defer cancel()

	if !e.waitForQueues(ctx, func(qs *queueSet, end uint64) bool { return qs.main.Kept(end) }) {
		return errRetryLater
	}
	return nil
}

// waitForQueues hurries the main queues, and waits until isDone holds for the present end of each. It
// returns false if ctx is done first.
func (e *Endpoint) waitForQueues(ctx context.Context, isDone func(qs *queueSet, end uint64) bool) bool {
	sets := e.listSets()
	ends := make([]uint64, len(sets))
	for i, qs := range sets {
		ends[i] = qs.main.End()
		qs.main.Hurry()
	}

	for i, qs := range sets {
		for !isDone(qs, ends[i]) {
			if !backoff.Sleep(ctx, pollInterval) {
				return false
			}
		}
	}
	return true
}

// Run opens the queues and delivers them until ctx is done. Then it drains them and, if
// handOver returns true, hands the rest to a peer. It must be called once.
func (e *Endpoint) Run(ctx context.Context, handOver func() bool) {
	e.supervisor.Store(supervise.FromContext(ctx))
	e.ledger.Store(accounting.FromContext(ctx))
	defer e.closeClient()
	defer e.closeQueues() // after a panic too, since the next Endpoint needs their locks

	// The first set opens last, so that the endpoint is complete once that one is ready.
	for i, qs := range slices.Backward(e.sets) {
		isNeeded := i == 0 || qs.isOnDisk()
		if isNeeded && !qs.open(ctx) {
			e.stopIntake()
			return
		}
	}

	stopOpening := e.openOnDemand(ctx)
	defer stopOpening() // the last flush may have the first record of a tenant

	wg := supervise.NewGroup(ctx)
	wg.Go(func() { e.keepAccount(ctx) })
	if e.protocol.Run != nil {
		wg.Go(func() { e.protocol.Run(ctx) })
	}
	for _, qs := range e.sets {
		wg.Go(func() { qs.serve(ctx) })
	}
	for backoff.Sleep(ctx, status.PointEvery) {
		e.failures.expire(time.Now())
		for _, qs := range e.listSets() {
			qs.removeIdleState(time.Now())
		}
	}

	for _, qs := range e.sets {
		qs.inbox.receiving.Lock() // a batch that is being stored must be handed over too
		e.stopping.Store(true)
		qs.inbox.receiving.Unlock()
	}

	wg.Wait()
	if succession.HasSuccessor(ctx) {
		e.abortDrain()
	}
	e.emptyQueues(handOver() && !succession.HasSuccessor(ctx))
	e.saveAccount() // the drain may have sent the first request
}

// openOnDemand opens the closed sets when they are required, until stop is called.
func (e *Endpoint) openOnDemand(ctx context.Context) (stop func()) {
	stopped := make(chan struct{})
	wg := supervise.NewGroup(ctx)

	for _, qs := range e.sets[len(e.listSets()):] {
		wg.Go(func() {
			select {
			case <-qs.required:
				qs.open(ctx)
			case <-stopped:
			}
		})
	}

	return func() {
		close(stopped)
		wg.Wait()
	}
}

func (e *Endpoint) closeClient() {
	if c := e.client.Load(); c != nil {
		c.Close()
	}
}
