package tail

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/internal/backoff"
	"github.com/divvy-collector/divvy/internal/listener"
	"github.com/divvy-collector/divvy/internal/logsource"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/notice"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/vfs"
)

const (
	bufferBytes     = 256 << 10 // read at a time
	minFreeBytes    = 16 << 10  // of the buffer, to read another file
	maxLine         = 1 << 20   // longer lines are split
	maxEntries      = 8192      // lines in one Append
	maxDeletedBytes = 1 << 30   // on the disk, of deleted files that are still open

	minPollInterval = 250 * time.Millisecond // so that lines are read in batches
	maxPollInterval = 30 * time.Second       // of a file that has notifications

	// The times without a change after which a file counts as complete.
	lastLineTimeout = 10 * time.Minute // for a last line without a newline
	deletedTimeout  = 30 * time.Second
	renamedTimeout  = 10 * time.Minute
)

// Config has the settings that never change.
type Config struct {
	Dir      string                // for the positions
	FS       vfs.FS                // that has Dir; nil: vfs.OS()
	Log      *slog.Logger          // required
	Registry prometheus.Registerer // nil: no metrics
	Drain    time.Duration         // for the last Append after the context of Run is done
	Circle   *Circle               // the other Tailers of the process; may be nil
	Live     *live.Feed            // may be nil
	Flow     *live.Flow            // may be nil
}

// Settings may change at any time.
type Settings struct {
	// Encoding is an IANA name; empty: UTF-8. A byte-order mark overrides it.
	Encoding string

	// Format is that of compressed files: gz, z or bz2. They are read once. If it is empty,
	// a compressed file is read only for the rest of a rotated log.
	Format string
	Delay  time.Duration // after the last change of a compressed file, before it is read

	FromEnd bool // files that are older than the Tailer are read from their end

	// MinPoll and MaxPoll are the intervals for a changing and an idle file without notifications.
	// With thousands of files the interval exceeds MaxPoll.
	MinPoll, MaxPoll time.Duration

	// Legacy is the positions file of another collector.
	Legacy string

	// BadPosition handles an imported position that is not a number: one of the constants below;
	// empty: Restart.
	BadPosition string
}

// The values of Settings.BadPosition.
const (
	Restart        = "restart_from_beginning"
	RestartFromEnd = "restart_from_end"
	Skip           = "skip"
)

// Validate returns all errors, joined.
func (s Settings) Validate() error {
	var errs []error
	if _, err := newCharset(s.Encoding); err != nil {
		errs = append(errs, err)
	}
	switch s.Format {
	case "", "gz", "z", "bz2":
	default:
		errs = append(errs, fmt.Errorf("unknown format %q of compressed files: use gz, z or bz2", s.Format))
	}
	switch s.BadPosition {
	case "", Restart, RestartFromEnd, Skip:
	default:
		errs = append(errs, fmt.Errorf("unknown on_positions_file_error %q: use %s, %s or %s", s.BadPosition, Restart, RestartFromEnd, Skip))
	}
	return errors.Join(errs...)
}

// A Tailer follows files.
type Tailer struct {
	cfg       Config
	watcher   *notice.Watcher
	work      chan struct{} // has an element if the queue may have logs
	forwarder *logsource.Forwarder
	metrics   *metrics
	published atomic.Pointer[[]*log] // for status and metrics
	started   time.Time

	// Tests replace these.
	now             func() time.Time
	findBirthTime   func(*os.File) int64
	maxDeletedBytes int64

	mu      sync.Mutex
	desired desiredState

	// filesMu is held while files are polled or read, but not during Append.
	filesMu         sync.Mutex
	settings        Settings
	chars           charset
	store           *positionStore
	imported        importedPositions
	targets         *targetSet
	logs            map[string]*log // by path
	logsChanged     bool            // since publishLogs
	open            map[inode][]*file
	detached        map[*file]bool // open files without a target
	waiting         map[*file]bool // open files that cannot be identified yet
	queue           []*log         // that may have unread lines
	batch           batch
	dirs            dirCache
	retried, pruned time.Time
}

// A desiredState holds the latest targets, settings and sink. The next poll applies it.
type desiredState struct {
	targets  []telemetry.Target
	settings Settings
	sink     logs.Sink
	isNew    bool
}

// New returns a Tailer without targets.
func New(cfg Config, s Settings) (*Tailer, error) {
	if err := s.Validate(); err != nil {
		return nil, err
	}
	if cfg.FS == nil {
		cfg.FS = vfs.OS()
	}
	t := &Tailer{
		cfg: cfg, work: make(chan struct{}, 1), now: time.Now, findBirthTime: findBirthTime, maxDeletedBytes: maxDeletedBytes,
		targets: newTargetSet(), logs: map[string]*log{}, open: map[inode][]*file{}, detached: map[*file]bool{}, waiting: map[*file]bool{},
		batch: batch{held: map[*file]bool{}}, desired: desiredState{settings: s, sink: logs.Fanout(nil), isNew: true},
	}
	t.metrics = newMetrics(t)
	t.forwarder = logsource.NewForwarder(logsource.Config{Sink: t.loadSink, Log: cfg.Log, Live: cfg.Live, Flow: cfg.Flow, Rejections: t.metrics.rejections})
	if cfg.Registry != nil {
		if err := cfg.Registry.Register(t.metrics); err != nil {
			return nil, fmt.Errorf("register metrics: %w", err)
		}
	}
	return t, nil
}

// SetTargets replaces the targets. The label __path__ names a file, which need not exist, and
// __path_exclude__ the files that are never read. Labels without "__" are sent with the lines.
func (t *Tailer) SetTargets(list []telemetry.Target) {
	t.changeDesired(func(u *desiredState) { u.targets = list })
}

// SetSink replaces the receiver of the lines.
func (t *Tailer) SetSink(s logs.Sink) { t.changeDesired(func(u *desiredState) { u.sink = s }) }

// Update replaces the settings. Open files continue at their positions.
func (t *Tailer) Update(s Settings) error {
	if err := s.Validate(); err != nil {
		return err
	}
	t.changeDesired(func(u *desiredState) { u.settings = s })
	return nil
}

func (t *Tailer) changeDesired(change func(*desiredState)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.desired)
	if t.desired.isNew = true; t.watcher != nil {
		t.watcher.Wake()
	}
}

func (t *Tailer) loadSink() logs.Sink {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.desired.sink
}

// Run follows files until ctx is done. Then it delivers its last batch, and saves the positions.
func (t *Tailer) Run(ctx context.Context) error {
	t.start()
	defer t.stop()
	work, cancel := listener.WithGrace(ctx, t.cfg.Drain)
	defer cancel()
	poller := supervise.NewGroup(ctx)
	defer poller.Wait()
	poller.Go(func() {
		for ctx.Err() == nil {
			if next := t.poll(t.now()); backoff.Sleep(ctx, minPollInterval) {
				t.watcher.Wait(next, t.targets.handleEvent)
			}
		}
	})
	for ctx.Err() == nil {
		if more, _ := t.forwardBatch(work, ctx.Done()); !more { // an error means that ctx is done
			select {
			case <-ctx.Done():
			case <-t.work:
			}
		}
	}
	t.watcher.Wake()
	return nil
}

// start opens the positions and the notifications.
func (t *Tailer) start() {
	var err error
	t.filesMu.Lock()
	defer t.filesMu.Unlock()
	if t.store, err = openStore(t.cfg.FS, filepath.ToSlash(t.cfg.Dir)); err != nil {
		t.cfg.Log.Warn("cannot read or write the positions of files; lines may be sent twice", "err", err)
	}
	watcher, err := notice.Open()
	if err != nil {
		t.cfg.Log.Info("the system has no notifications of changed files; polling them instead", "err", err)
	}
	t.mu.Lock()
	t.watcher = watcher
	t.mu.Unlock()
	t.started = t.now()
	t.cfg.Circle.join(t)
}

// stop saves the positions and closes all files.
func (t *Tailer) stop() {
	t.cfg.Circle.leave(t)
	t.filesMu.Lock()
	defer t.filesMu.Unlock()
	t.releaseHeldFiles()
	if err := t.store.close(); err != nil {
		t.cfg.Log.Error("cannot save the positions of files; lines may be sent twice after the next start", "err", err)
	}
	for _, files := range t.open {
		for _, f := range files {
			if f.origin != nil {
				f.origin.Close()
			}
			_ = f.fd.Close() // it was only read
		}
	}
	t.store.closeOrigins()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.watcher.Close()
	t.watcher = nil
}
