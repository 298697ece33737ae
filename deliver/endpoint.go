package deliver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/queue"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/vfs"
)

// Config is what does not change while an Endpoint lives.
type Config struct {
	Place
	Root      string       // the log is in a directory below
	FS        vfs.FS       // the disk
	Log       *slog.Logger // where to tell people what happens
	Items     string       // what is delivered, in the plural: "samples"
	Merges    uint8        // kind of records of which several go into one request; 0: none do
	MaxFlight int64        // bytes of records that wait in lanes; 0: only Settings.Capacity counts
	Drain     time.Duration

	// Came returns when a record was appended, Unix ms; 0: nobody knows. Nil: it does not
	// matter. With it, Until has what came later wait.
	Came func(queue.Record) int64

	// Wait returns how long a record may wait from now on for others to fill its request. Nil:
	// none does. Nor do those of an earlier process.
	Wait func(queue.Record) time.Duration

	// NoSearch leaves it to the Signal when a request is taken apart: see Divide. A search
	// would double items at a receiver that stores whatever it gets again.
	NoSearch bool

	// Tenant returns the tenant of a record. A request has records of one tenant. It may be nil.
	Tenant func(queue.Record) string

	// Isolate stores a single item that makes the receiver fail, so that its series can continue.
	// If it is nil, the items of a series never overtake each other.
	Isolate func(queue.Record) error

	Budget *queue.Budget // caps the disk space together with other endpoints; may be nil
	Resent bool          // another node may have sent the records before
}

// Settings are what may be changed while an Endpoint runs.
type Settings struct {
	Capacity   int           // items read ahead for each lane
	MaxItems   int           // of one request, unless a single record has more
	MinBackoff time.Duration // wait before the first retry, doubled with each
	MaxBackoff time.Duration // longest wait that the receiver did not ask for
	MaxAge     time.Duration // older items are dropped when it is their turn; 0: none are
}

// An Endpoint delivers the records of one log to one receiver. Its life is
//
//	New ─► Open ─► Run … Drain … Run's ctx is done ─► Close
//
// Settings may be replaced at any time, and any goroutine may ask how it is.
type Endpoint struct {
	cfg      Config
	signal   Signal
	settings atomic.Pointer[Settings]

	opened   chan struct{} // closed once log is set
	queue    *queue.Log
	firstSeq uint64 // number of the first record that this process has written

	health       health
	budget       budget
	tooOldStreak atomic.Int64 // see search
	side         sideQueue
	gate         gate
	pending      pendingRecords
	load         senderStats
	size         sizeLimit
	rejections   rejectionLogger
	history      status.Hour

	conflicts conflictSet
	control   senderControl
	drain     drainState

	resentBelow uint64 // earlier records may have been sent already
}

// openRetryInterval is the time between attempts to open a log that another process
// holds.
const openRetryInterval = time.Second

// New returns an Endpoint that does nothing yet.
func New(cfg Config, signal Signal, s Settings) *Endpoint {
	e := &Endpoint{
		cfg:    cfg,
		signal: signal,
		opened: make(chan struct{}),
		budget: budget{capacity: 2000},
		health: health{healthySince: time.Now(), recovered: make(chan struct{})},
	}
	e.conflicts.init()
	e.control.init()
	e.drain.init()
	e.side.init(e)
	e.gate.init()
	e.pending.init()
	e.Configure(s)
	return e
}

// Configure replaces the settings.
func (e *Endpoint) Configure(s Settings) {
	e.settings.Store(&s)
	e.size.reset()
}

// Open opens the log, again and again while another process holds it. It returns
// nil if ctx is done before that.
func (e *Endpoint) Open(ctx context.Context) *queue.Log {
	for {
		log, err := queue.Open(queue.Config{FS: e.cfg.FS, Dir: e.cfg.Dir(e.cfg.Root), MaxBytes: e.cfg.MaxBytes, Budget: e.cfg.Budget, Log: e.cfg.Log})
		if err == nil {
			e.queue, e.firstSeq = log, log.End()
			if e.resentBelow = e.firstSeq; e.cfg.Resent {
				e.firstSeq, e.resentBelow = math.MaxUint64, math.MaxUint64
			}
			e.side.restoreState()
			close(e.opened)
			e.Disk(nil)
			return log
		}
		e.Disk(fmt.Errorf("open the log: %w", err))
		select {
		case <-time.After(openRetryInterval):
		case <-ctx.Done():
			return nil
		}
	}
}

// Append writes records to the log, which must be open: see queue.Log.Append.
func (e *Endpoint) Append(recs ...queue.Record) error {
	e.noteAppend(recs)
	return e.queue.Append(recs...)
}

// AppendToDisk is like Append, but keeps nothing in memory: see queue.Log.AppendToDisk.
func (e *Endpoint) AppendToDisk(recs ...queue.Record) error {
	e.noteAppend(recs)
	return e.queue.AppendToDisk(recs...)
}

// noteAppend keeps Head accurate until the first of recs is read.
func (e *Endpoint) noteAppend(recs []queue.Record) {
	if e.cfg.Came != nil && len(recs) > 0 && e.queue.Stats().Records == 0 {
		e.pending.noteAppend(recs[0])
	}
}

// Sync returns nil once the appended records survive a power cut.
func (e *Endpoint) Sync() error { return e.queue.Sync() }

// Opened is closed once the log is open.
func (e *Endpoint) Opened() <-chan struct{} { return e.opened }

// IsOpen reports whether the log is open: what is appended from now on survives
// a crash.
func (e *Endpoint) IsOpen() bool {
	select {
	case <-e.opened:
		return true
	default:
		return false
	}
}

// Disk notes whether the log takes records, and logs when that changes.
func (e *Endpoint) Disk(err error) {
	switch changed := e.health.setQueueError(err); {
	case changed && err != nil:
		e.cfg.Log.Error("cannot write to the log on disk; "+e.cfg.Items+" wait in memory as far as it goes", "err", err)
	case changed:
		e.cfg.Log.Info("the log on disk takes " + e.cfg.Items + " again")
	}
}

// Stats returns those of the log; zeros before it is open.
func (e *Endpoint) Stats() queue.Stats {
	if !e.IsOpen() {
		return queue.Stats{}
	}
	return e.queue.Stats()
}

// Apart returns those of the log that has what waits of refused series.
func (e *Endpoint) Apart() queue.Stats { return e.side.stats() }

// Run keeps the log and delivers what is in it and what comes, until ctx is done.
func (e *Endpoint) Run(ctx context.Context) {
	wg := supervise.NewGroup(ctx)
	wg.Go(func() { e.queue.Run(ctx) })
	wg.Go(func() { e.side.maintainQueue(ctx) })
	wg.Go(func() { e.side.run(supervise.FromContext(ctx)) })
	defer wg.Wait()
	defer e.side.stop()
	e.runSenders(ctx)
}

// Close gives the logs back. Run must have returned.
func (e *Endpoint) Close() {
	left := e.queue.Stats()
	err := errors.Join(e.queue.Close(), e.side.close())
	if err != nil {
		e.cfg.Log.Error(e.cfg.Items+" may be lost: the log could not be closed", "err", err)
	}
	if left.Records > 0 {
		e.cfg.Log.Warn("stopped before everything was delivered; the rest stays on disk and is sent when the endpoint runs again",
			e.cfg.Items, left.Items, "bytes", left.Bytes)
	}
}

// End returns the number that the next record will have.
func (e *Endpoint) End() uint64 { return e.queue.End() }

// Kept reports whether the records below end are on disk, delivered or given up: the process
// may be killed without losing them. Only a disk that refuses makes that take long.
func (e *Endpoint) Kept(end uint64) bool {
	s := e.queue.Stats()
	return s.MemoryBytes == 0 || s.Watermark >= end
}

// settlePollInterval is how often it is looked whether a backlog has been delivered.
const settlePollInterval = 20 * time.Millisecond

// Settled waits until everything that was appended before has been delivered or
// given up, but for series that are set apart.
func (e *Endpoint) Settled(ctx context.Context) error {
	ticker := time.NewTicker(settlePollInterval)
	defer ticker.Stop()
	for end := e.queue.End(); e.queue.Stats().Watermark < end; {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
