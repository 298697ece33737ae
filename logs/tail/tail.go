package tail

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/filematch"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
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

	// discoveryLag is the time that a new file may take to become a target: several scans of a pattern.
	discoveryLag = time.Minute
)

// Config has the settings that never change.
type Config struct {
	Dir           string                // for the positions
	FS            vfs.FS                // that has Dir; nil: vfs.OS()
	Log           *slog.Logger          // required
	Registry      prometheus.Registerer // nil: no metrics
	Drain         time.Duration         // for the last Append after the context of Run is done
	PositionGroup *PositionGroup        // the other Tailers of the process; may be nil
	Live          *live.Feed            // may be nil
	Flow          *live.Flow            // may be nil
}

// Settings may change at any time.
type Settings struct {
	// Encoding is an IANA name; empty: UTF-8. A byte-order mark overrides it.
	Encoding string

	// Format is that of compressed files: gz, z or bz2. They are read once. If it is empty,
	// a compressed file is read only for the rest of a rotated log.
	Format string
	Delay  time.Duration // after the last change of a compressed file, before it is read

	FromEnd bool // files that are older than the first start are read from their end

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
		errs = append(errs, fmt.Errorf("unknown on_positions_file_error %q: use %s, %s or %s",
			s.BadPosition, Restart, RestartFromEnd, Skip))
	}

	return errors.Join(errs...)
}

// A Tailer follows files.
type Tailer struct {
	cfg       Config
	now       func() time.Time
	inbox     *inbox
	watcher   *filematch.Watcher // nil outside Run
	forwarder *logsource.Forwarder
	metrics   *metrics
	member    *groupMember

	// filesMu guards the parts below. It is held while files are polled or read, but not during Append.
	filesMu  sync.Mutex
	settings *Settings // shared with the parts; only applyUpdates changes it
	opener   *fileOpener
	store    *positionStore
	targets  *targetSet
	logs     *logSet
	files    *fileTable
	policy   *startPolicy
	checker  *fileChecker
	reader   *batchReader
	pruned   time.Time // when the store was last pruned
}

// New returns a Tailer without targets.
func New(cfg Config, s Settings) (*Tailer, error) {
	if err := s.Validate(); err != nil {
		return nil, err
	}

	if cfg.FS == nil {
		cfg.FS = vfs.OS()
	}

	t := newTailer(cfg, s, time.Now)
	if cfg.Registry != nil {
		if err := cfg.Registry.Register(t.metrics); err != nil {
			return nil, fmt.Errorf("register metrics: %w", err)
		}
	}

	return t, nil
}

// newTailer connects the parts. Each depends only on parts that are created before it.
func newTailer(cfg Config, s Settings, now func() time.Time) *Tailer {
	t := &Tailer{
		cfg:      cfg,
		now:      now,
		inbox:    &inbox{desired: desiredState{settings: s, sink: logs.Fanout(nil), isNew: true}},
		settings: &Settings{},
		store:    &positionStore{},
		targets:  newTargetSet(),
		logs:     newLogSet(cfg.Log),
	}
	t.metrics = newMetrics(t.logs, now)
	t.forwarder = logsource.NewForwarder(logsource.Config{
		Sink:       t.inbox.loadSink,
		Log:        cfg.Log,
		Live:       cfg.Live,
		Flow:       cfg.Flow,
		Rejections: t.metrics.rejections,
	})

	t.opener = &fileOpener{settings: t.settings, findBirthTime: findBirthTime}
	t.files = newFileTable(t.logs, now)
	b := &batch{cutLines: t.metrics.cutLines}

	faults := cfg.Flow.Ledger().Conditions()
	search := &rotationSearch{opener: t.opener, store: t.store, targets: t.targets}
	t.policy = &startPolicy{faults: faults, logger: cfg.Log, settings: t.settings, store: t.store}
	t.member = &groupMember{
		positionGroup: cfg.PositionGroup,
		inbox:         t.inbox,
		filesMu:       &t.filesMu,
		opener:        t.opener,
		store:         t.store,
		targets:       t.targets,
		logs:          t.logs,
		files:         t.files,
		policy:        t.policy,
	}

	tracker := &contentTracker{
		faults:   faults,
		logger:   cfg.Log,
		now:      now,
		settings: t.settings,
		opener:   t.opener,
		store:    t.store,
		targets:  t.targets,
		logs:     t.logs,
		files:    t.files,
		batch:    b,
		search:   search,
		policy:   t.policy,
		member:   t.member,
		waiting:  map[*file]bool{},
	}

	t.checker = &fileChecker{
		logger:          cfg.Log,
		metrics:         t.metrics,
		settings:        t.settings,
		opener:          t.opener,
		targets:         t.targets,
		logs:            t.logs,
		files:           t.files,
		batch:           b,
		tracker:         tracker,
		maxDeletedBytes: maxDeletedBytes,
	}
	t.reader = &batchReader{
		logger:  cfg.Log,
		now:     now,
		store:   t.store,
		logs:    t.logs,
		files:   t.files,
		tracker: tracker,
		batch:   b,
		held:    map[*file]bool{},
	}
	return t
}

// SetTargets replaces the targets. The label __path__ names a file, which need not exist, and
// __path_exclude__ the files that are never read. Labels without "__" are sent with the lines.
func (t *Tailer) SetTargets(list []telemetry.Target) {
	t.inbox.changeDesired(func(u *desiredState) { u.targets = list })
}

// SetSink replaces the receiver of the lines.
func (t *Tailer) SetSink(s logs.Sink) {
	t.inbox.changeDesired(func(u *desiredState) { u.sink = s })
}

// Update replaces the settings. Open files continue at their positions.
func (t *Tailer) Update(s Settings) error {
	if err := s.Validate(); err != nil {
		return err
	}
	t.inbox.changeDesired(func(u *desiredState) { u.settings = s })
	return nil
}
