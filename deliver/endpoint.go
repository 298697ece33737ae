package deliver

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"math"
	"path"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/cache"
	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// Config holds the options that are fixed for the lifetime of an Endpoint.
type Config struct {
	Place
	Root      string       // parent of the queue's directory
	FS        vfs.FS       // file system of the queue
	Log       *slog.Logger // receives log messages
	Items     string       // name of the delivered items, in the plural: "samples"
	Merges    uint8        // kind of records that may share a request; 0: none
	MaxFlight int64        // bytes of records that wait in lanes; 0: 16 MiB

	// Came returns the time at which a record was appended, in Unix ms, or 0 if it is unknown.
	// Until holds back records by this time. Came may be nil.
	Came func(queue.Record) int64

	// Wait returns how long from now a record may wait for others to fill its request. If it is
	// nil, no record waits. Records of an earlier process never wait.
	Wait func(queue.Record) time.Duration

	// NoSearch lets the Signal decide when a request is split: see Divide. A search would duplicate
	// items at a receiver that does not deduplicate.
	NoSearch bool

	// Unordered lets a request take any free sender, instead of waiting for that of its lane. It needs NoSearch.
	Unordered bool

	// Thorough lets searches delay the queue by two minutes, for a queue that has only affected series.
	Thorough bool

	// Tenant returns the tenant of a record. A request has records of one tenant. It may be nil.
	Tenant func(queue.Record) string

	// TenantLanes gives each tenant one lane instead of the lanes of its records, and makes at most
	// Settings.MaxSenders requests at a time. It needs Tenant.
	TenantLanes bool

	// AlsoMerges is a second kind like Merges. A request has records of one kind.
	AlsoMerges uint8

	// Isolate stores a single item that makes the receiver fail, so that its series can continue.
	// If it is nil, the items of a series never overtake each other.
	Isolate func(queue.Record) error

	// Router moves failing tenants and series to other queues. If it is nil, they are retried in place.
	Router Router

	// FindNew returns the series that have their very first piece in p. It may be nil.
	FindNew func(p []Piece) map[uint64]bool

	// Separate divides the records of a request into groups of series that must not share one. It may
	// be nil.
	Separate func([]queue.Record) [][]queue.Record

	// Splitter lets a backlog be sent with up to Settings.MaxSenders concurrent requests. It needs
	// Came. If it is nil, a backlog has as many senders as it has lanes.
	Splitter Splitter

	// Limiter limits concurrent requests after timeouts, together with other endpoints. It may be nil.
	Limiter *Limiter

	Budget *queue.Budget // caps the disk space together with other endpoints; may be nil
	Resent bool          // another node may have sent the records before: see InheritSent
}

// Settings are the options that may change while an Endpoint runs.
type Settings struct {
	Capacity   int           // items read ahead for each lane
	MaxItems   int           // of one request, unless a single record has more
	MaxSenders int           // concurrent requests for a backlog; see Config.Splitter
	MinBackoff time.Duration // wait before the first retry, doubled with each
	MaxBackoff time.Duration // longest backoff, unless the receiver requests more
	MaxAge     time.Duration // older items are dropped instead of being sent; 0: no limit
}

// An Endpoint delivers the records of one queue to one receiver. Its life cycle is
//
//	New ─► Open ─► Run … Drain … Run's ctx is done ─► Close
//
// Settings may be replaced at any time, and any goroutine may query the status.
type Endpoint struct {
	cfg    Config
	opened chan struct{} // closed once the backlog has its queue

	backlog  *backlog
	control  *senderControl
	client   *receiverClient
	drain    *drainState
	health   *health
	history  status.Hour
	suspects suspectSet

	isSideDamaged bool // set by ExportApart
}

// openRetryInterval is the time between attempts to open a queue that another process has locked.
const openRetryInterval = time.Second

// New returns an Endpoint that is not yet open.
func New(cfg Config, signal Signal, s Settings) *Endpoint {
	e := &Endpoint{
		cfg:    cfg,
		opened: make(chan struct{}),
		drain:  newDrainState(),
		health: &health{healthySince: time.Now(), recovered: make(chan struct{})},
	}
	e.backlog = newBacklog(&e.cfg, signal)

	codec := &batchCodec{signal: signal, isolate: cfg.Isolate, log: cfg.Log}
	e.client = &receiverClient{
		cfg:     &e.cfg,
		codec:   codec,
		health:  e.health,
		drain:   e.drain,
		retries: cell.New(struct{}{}),
		hurried: cell.New[uint64](0),
		gate:    newGate(),
		sent:    &e.backlog.sent,
		flow:    cmp.Or(cfg.Limiter, &Limiter{}).NewFlow(),
	}
	e.client.configure(s)

	sender := &batchSender{
		cfg:      &e.cfg,
		client:   e.client,
		codec:    codec,
		suspects: &e.suspects,
		mixed:    loadMixedState(e.cfg.FS, path.Join(e.cfg.Dir(e.cfg.Root), mixedFile)),
		evidence: cache.New[string, *evidence](maxEvidence, math.MaxInt).WithExpiry(cache.Period, nil),
		logger:   rejectionLogger{log: cfg.Log, items: cfg.Items},
	}
	e.control = newSenderControl(&e.cfg, e.backlog, e.client, sender)
	return e
}

// Configure replaces the settings.
func (e *Endpoint) Configure(s Settings) { e.client.configure(s) }

// Open opens the queue, and retries while another process has locked it. It returns nil if ctx is
// done first.
func (e *Endpoint) Open(ctx context.Context) *queue.Queue {
	for {
		err := e.backlog.openQueue()
		if err == nil {
			break
		}

		e.Disk(fmt.Errorf("open the queue: %w", err))
		if !backoff.Sleep(ctx, openRetryInterval) {
			return nil
		}
	}

	close(e.opened)
	e.Disk(nil)
	return e.backlog.queue
}

// Append writes records to the queue, which must be open: see queue.Queue.Append.
func (e *Endpoint) Append(recs ...queue.Record) error {
	e.backlog.noteAppend(recs)
	return e.backlog.queue.Append(recs...)
}

// AppendToDisk is like Append, but never buffers in memory: see queue.Queue.AppendToDisk.
func (e *Endpoint) AppendToDisk(recs ...queue.Record) error {
	e.backlog.noteAppend(recs)
	return e.backlog.queue.AppendToDisk(recs...)
}

// Sync returns nil once the appended records survive a power cut.
func (e *Endpoint) Sync() error { return e.backlog.queue.Sync() }

// Opened returns a channel that is closed once the queue is open.
func (e *Endpoint) Opened() <-chan struct{} { return e.opened }

// IsOpen reports whether the queue is open, so that appended records survive a crash.
func (e *Endpoint) IsOpen() bool { return syncs.IsClosed(e.opened) }

// Disk records the result of a write to the queue. It logs when writes start or stop failing.
func (e *Endpoint) Disk(err error) {
	changed := e.health.setQueueError(err)
	switch {
	case changed && err != nil:
		e.cfg.Log.Error("cannot write to the queue on disk; "+
			e.cfg.Items+" wait in memory until the buffer is full", "err", err)
	case changed:
		e.cfg.Log.Info("the queue on disk accepts " + e.cfg.Items + " again")
	}
}

// Stats returns the statistics of the queue, or zeros before it is open.
func (e *Endpoint) Stats() queue.Stats {
	if !e.IsOpen() {
		return queue.Stats{}
	}
	return e.backlog.queue.Stats()
}

// Run maintains the queue and delivers its records until ctx is done.
func (e *Endpoint) Run(ctx context.Context) {
	wg := supervise.NewGroup(ctx)
	wg.Go(func() { e.backlog.queue.Run(ctx) })
	defer wg.Wait()

	e.adoptSideQueue(ctx)
	e.control.runSenders(ctx)
}

// Close closes the queue. Run must have returned.
func (e *Endpoint) Close() {
	e.backlog.sent.trim()

	left := e.backlog.queue.Stats()
	err := e.backlog.queue.Close()
	if err != nil {
		e.cfg.Log.Error(e.cfg.Items+" may be lost: the queue could not be closed", "err", err)
	}

	if left.Records > 0 {
		e.cfg.Log.Warn("stopped before everything was delivered; "+
			"the rest stays on disk and is sent when the endpoint runs again",
			e.cfg.Items, left.Items, "bytes", left.Bytes)
	}
}

// End returns the number that the next record will have.
func (e *Endpoint) End() uint64 { return e.backlog.queue.End() }

// Kept reports whether the records below end are on disk, delivered or dropped, so that a crash
// cannot lose them. That takes long only while disk writes fail.
func (e *Endpoint) Kept(end uint64) bool {
	s := e.backlog.queue.Stats()
	return s.MemoryBytes == 0 || s.Watermark >= end
}

// settlePollInterval is the interval at which Settled checks the backlog.
const settlePollInterval = 20 * time.Millisecond

// Settled waits until all previously appended records are delivered, dropped or in another queue.
func (e *Endpoint) Settled(ctx context.Context) error {
	ticker := time.NewTicker(settlePollInterval)
	defer ticker.Stop()

	end := e.End()
	for e.backlog.queue.Stats().Watermark < end {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
