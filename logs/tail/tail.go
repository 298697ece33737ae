package tail

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/notice"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/vfs"
)

// Limits.
const (
	bufferBytes = 256 << 10              // read at a time
	minRoom     = 16 << 10               // less of it is not used for another file
	maxLine     = 1 << 20                // longer lines are cut into pieces
	maxEntries  = 8192                   // lines in one Append
	maxDeleted  = 1 << 30                // bytes on the disk that deleted files may hold
	rest        = 250 * time.Millisecond // between two looks, so that lines come in numbers
	slowest     = 30 * time.Second       // between two looks at a file that has notices
	quietLine   = 10 * time.Minute       // after that a last line without a newline is sent
	quietGone   = 30 * time.Second       // after that nobody writes to a deleted file
	quietMoved  = 10 * time.Minute       // the same of a renamed one
)

// Config is what does not change while a Tailer lives.
type Config struct {
	Dir      string                // for the positions
	FS       vfs.FS                // where Dir is; nil: vfs.OS()
	Log      *slog.Logger          // must be set
	Registry prometheus.Registerer // nil: no metrics
	Drain    time.Duration         // how long Run may deliver what it has read after ctx is cancelled
	Circle   *Circle               // the Tailers beside this one; nil: there are none
	Live     *live.Feed            // may be nil
	Flow     *live.Flow            // may be nil
}

// Settings may change at any time.
type Settings struct {
	// Encoding is the IANA name of that of the files; empty: UTF-8. A byte-order mark
	// overrules it.
	Encoding string

	// Format is that of packed files: gz, z or bz2. They are read once. If it is empty,
	// packed files are read only where they have the rest of a log that is followed.
	Format string
	Delay  time.Duration // packed files are left alone for so long

	FromEnd bool // begin at the end of files that were there before

	// MinPoll is how often a file that changes is looked at, MaxPoll one that does not.
	// Where the system gives notices, it is looked at when there are any; where it gives
	// none, and there are thousands of files, less often than MaxPoll says.
	MinPoll, MaxPoll time.Duration

	// Legacy is a file of positions that another collector has left: see adopt.
	Legacy string
	// BadPosition says what to do with a file whose position there is none: one of the
	// constants below; empty: Restart.
	BadPosition string
}

// What Settings.BadPosition may be.
const (
	Restart        = "restart_from_beginning"
	RestartFromEnd = "restart_from_end"
	Skip           = "skip"
)

// Validate reports everything that is wrong, joined.
func (s Settings) Validate() error {
	var errs []error
	if _, err := newCharset(s.Encoding); err != nil {
		errs = append(errs, err)
	}
	switch s.Format {
	case "", "gz", "z", "bz2":
	default:
		errs = append(errs, fmt.Errorf("unknown format %q of packed files: use gz, z or bz2", s.Format))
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
	cfg     Config
	notices *notice.Watcher // of the goroutine that looks
	work    chan struct{}   // has one element if there may be something to read
	metrics *metrics
	now     func() time.Time
	started time.Time

	mu     sync.Mutex
	wanted wish // what is to be from the next look on

	// turn is held by the goroutine that works on files. It is held while that reads or
	// asks about one, but not while a sink takes lines.
	turn     sync.Mutex
	settings Settings
	chars    charset
	marks    *marks
	adopted  adopted // positions of another collector
	open     map[inode]*file
	logs     map[string]*log // by path
	queue    []*log          // in which there may be something to read
	waiting  []*file         // of which it cannot be said yet what they are
	batch    batch

	places *places                // of the goroutine that looks
	shown  atomic.Pointer[[]*log] // for status and metrics
}

// A wish is what those who use a Tailer want.
type wish struct {
	targets  []telemetry.Target
	settings Settings
	sink     logs.Sink
	isNew    bool
}

// New returns a Tailer that has no targets yet.
func New(cfg Config, s Settings) (*Tailer, error) {
	if err := s.Validate(); err != nil {
		return nil, err
	}
	if cfg.FS == nil {
		cfg.FS = vfs.OS()
	}
	t := &Tailer{
		cfg: cfg, work: make(chan struct{}, 1), now: time.Now,
		open: map[inode]*file{}, logs: map[string]*log{}, places: newPlaces(),
		wanted: wish{settings: s, sink: logs.Fanout(nil), isNew: true},
	}
	t.metrics = newMetrics(t)
	if cfg.Registry != nil {
		if err := cfg.Registry.Register(t.metrics); err != nil {
			return nil, fmt.Errorf("register metrics: %w", err)
		}
	}
	return t, nil
}

// SetTargets replaces what is followed. The label __path__ of a target is the path of a
// file, which need not exist; those without "__" are sent with its lines.
func (t *Tailer) SetTargets(list []telemetry.Target) {
	t.wish(func(w *wish) { w.targets = list })
}

// SetSink replaces who gets the lines.
func (t *Tailer) SetSink(s logs.Sink) { t.wish(func(w *wish) { w.sink = s }) }

// Update replaces the settings. Files that are open go on from where they are.
func (t *Tailer) Update(s Settings) error {
	if err := s.Validate(); err != nil {
		return err
	}
	t.wish(func(w *wish) { w.settings = s })
	return nil
}

// wish changes what is wanted.
func (t *Tailer) wish(change func(*wish)) {
	t.mu.Lock()
	defer t.mu.Unlock()
	change(&t.wanted)
	t.wanted.isNew = true
	if t.notices != nil {
		t.notices.Wake()
	}
}

// Run follows files until ctx is done. Then it delivers what it has read already, and
// saves the positions.
func (t *Tailer) Run(ctx context.Context) error {
	t.start()
	defer t.stop()
	work, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	wg.Go(func() { t.lookAround(ctx) })
	wg.Go(func() {
		<-ctx.Done()
		select {
		case <-time.After(t.cfg.Drain):
			cancel()
		case <-work.Done():
		}
	})
	t.readAll(ctx, work)
	cancel()
	t.notices.Wake()
	return nil
}

// start opens the positions and the notices.
func (t *Tailer) start() {
	var err error
	t.turn.Lock()
	defer t.turn.Unlock()
	if t.marks, err = openMarks(t.cfg.FS, filepath.ToSlash(t.cfg.Dir)); err != nil {
		t.cfg.Log.Warn("positions of files cannot be read or written; lines may come twice after a restart", "err", err)
	}
	notices, err := notice.Open()
	if err != nil {
		t.cfg.Log.Info("the system gives no notices of changed files; polling them instead", "err", err)
	}
	t.mu.Lock()
	t.notices = notices
	t.mu.Unlock()
	t.started = t.now()
	t.cfg.Circle.join(t)
}

// stop saves the positions and closes everything.
func (t *Tailer) stop() {
	t.cfg.Circle.leave(t)
	t.turn.Lock()
	defer t.turn.Unlock()
	t.release()
	if err := t.marks.close(); err != nil {
		t.cfg.Log.Error("cannot save positions of files; lines may come twice after the next start", "err", err)
	}
	for _, f := range t.open {
		if f.origin != nil {
			f.origin.Close()
		}
		_ = f.fd.Close() // it was only read
	}
	t.marks.closeOrigins()
	t.mu.Lock()
	defer t.mu.Unlock()
	t.notices.Close()
	t.notices = nil
}

// lookAround looks whenever something may have changed.
func (t *Tailer) lookAround(ctx context.Context) {
	pause := time.NewTimer(0)
	defer pause.Stop()
	for ctx.Err() == nil {
		next := t.look(t.now())
		pause.Reset(rest)
		select {
		case <-ctx.Done():
		case <-pause.C:
			t.notices.Wait(next, t.places.see)
		}
	}
}

// readAll reads whenever there may be something to read. work outlives ctx.
func (t *Tailer) readAll(ctx, work context.Context) {
	for refusals := 0; ctx.Err() == nil; {
		switch done, err := t.step(work); {
		case err != nil:
			refusals++
			pause(ctx, min(rest<<min(refusals, 10), 10*time.Second))
		case done:
			refusals = 0
		default:
			select {
			case <-ctx.Done():
			case <-t.work:
			}
		}
	}
}

// pause waits, but not longer than ctx.
func pause(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}
