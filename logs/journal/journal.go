package journal

import (
	"context"
	"errors"
	"io/fs"
	"log/slog"
	"path/filepath"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/logs/positions"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Config selects a journal, and describes how its entries are converted and forwarded.
type Config struct {
	Path    string            // directory of journal files; "": systemd's directories for this machine
	Matches string            // FIELD=value …, to select entries; "": all
	MaxAge  time.Duration     // how old entries may be at the first start; 0: any age
	JSON    bool              // lines are all fields as JSON, not the message alone
	Labels  telemetry.Labels  // of every line
	Rules   []*relabel.Config // applied to Labels and the labels of fields; valid
	Next    []logs.Sink       // get the lines

	// Update ignores the following fields.

	ID       string // of the component, by which Alloy has saved its position
	Legacy   Legacy // Update does replace a file that cannot be imported
	Dir      string // for the position; Alloy's positions.yml may be there
	FS       vfs.FS // holds Dir; nil: the disk
	Log      *slog.Logger
	Registry prometheus.Registerer // nil: no metrics
	Live     *live.Feed            // receives the lines for live debugging; may be nil
	Flow     *live.Flow            // counts them; may be nil
}

// Legacy names where Promtail or Grafana Agent have saved their position.
type Legacy struct {
	File string // "": none
	Job  string
}

// Validate returns all errors of c, joined.
func (c Config) Validate() error {
	_, err := parseMatches(c.Matches)
	if c.MaxAge < 0 {
		err = errors.Join(err, errors.New("max_age must not be negative"))
	}
	return err
}

// A Journal reads and follows a journal. It is safe for concurrent use, but only one goroutine may
// call Run.
type Journal struct {
	fixed     Config // the part that Update ignores
	metrics   *metrics
	positions *positionFile
	forwarder *logsource.Forwarder

	// Only Run uses these fields.
	firstStart  time.Time
	pos         position // after the entries that the sinks have accepted
	origins     originMap
	lines       int64        // accepted by the sinks
	checkpoints []checkpoint // of batches with held lines
	lastSave    time.Time

	mu      sync.Mutex
	config  Config
	changed chan struct{} // closed by Update
	status  Status
}

// Status is the state of a Journal.
type Status struct {
	Err    error     // of reading, sending or saving; nil if healthy
	Since  time.Time // when Err last changed
	Files  int       // that are open
	Cursor string    // of the last accepted entry; "" if there is none
	Time   time.Time // of that entry

	Lines   int64     // forwarded since the start
	Unread  int64     // estimated bytes of journal files
	Waiting time.Time // time of the first entry that was read but not forwarded; zero: none
}

// New returns a journal for a valid configuration. Reading starts with Run.
func New(cfg Config) *Journal {
	if cfg.FS == nil {
		cfg.FS = vfs.OS()
	}

	j := &Journal{
		fixed:   cfg,
		metrics: newMetrics(cfg.Registry),
		config:  cfg,
		changed: make(chan struct{}),
		origins: originMap{},
	}
	j.positions = newPositionFile(cfg.FS, filepath.ToSlash(cfg.Dir))
	j.forwarder = logsource.NewForwarder(logsource.Config{
		Sink:   j.loadSink,
		Log:    cfg.Log,
		Live:   cfg.Live,
		Flow:   cfg.Flow,
		Lines:  j.metrics.lines,
		Branch: logs.NewBranch(cfg.ID),
	})
	j.status.Since = time.Now()
	return j
}

// Update replaces the configuration. Reading resumes after the last accepted entry.
func (j *Journal) Update(cfg Config) {
	j.mu.Lock()
	defer j.mu.Unlock()

	j.config = cfg
	close(j.changed)
	j.changed = make(chan struct{})
}

// Status returns the current state.
func (j *Journal) Status() Status {
	j.mu.Lock()
	defer j.mu.Unlock()

	s := j.status
	if problem := j.forwarder.Problem(); problem != "" {
		s.Err = errors.New(problem)
	}
	return s
}

// Run reads until ctx is done. It returns an error if it cannot open its saved position, and waits while
// that of another collector is unreadable, because starting without it would duplicate or skip lines.
func (j *Journal) Run(ctx context.Context) error {
	pos, err := j.loadPosition(ctx)
	if errors.Is(err, errStopped) {
		return nil
	}
	if err != nil {
		return err
	}
	j.pos = pos

	stopSync := j.positions.log.StartSync(ctx, j.forwarder.Sync, j.fixed.Log)
	defer stopSync()

	for ctx.Err() == nil {
		cfg, changed := j.loadConfig()
		newReadSession(j, cfg, changed).run(ctx)
	}

	if err := j.savePosition(); err != nil {
		j.updateStatus(err, 0)
	}
	for _, o := range j.origins {
		o.Close()
	}
	j.positions.close()
	return nil
}

func (j *Journal) loadSink() logs.Sink {
	cfg, _ := j.loadConfig()
	return logs.Fanout(cfg.Next)
}

// loadConfig returns the configuration, and a channel that is closed when it is replaced.
func (j *Journal) loadConfig() (Config, <-chan struct{}) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.config, j.changed
}

// loadPosition returns the position of the last run, or that of another collector.
func (j *Journal) loadPosition(ctx context.Context) (position, error) {
	pos, err := j.positions.load()
	j.firstStart = positions.FirstStart(j.fixed.FS, filepath.ToSlash(j.fixed.Dir), time.Now(), 0)

	switch {
	case errors.Is(err, fs.ErrNotExist):
		pos, err = j.awaitImport(ctx)
		cfg, _ := j.loadConfig()
		return pos.dropBefore(position{}.findOldest(j.firstStart, cfg.MaxAge)), err
	case errors.Is(err, positions.ErrDamaged):
		if j.fixed.Log != nil {
			j.fixed.Log.Warn("the position in the journal is lost; entries may be sent twice", "err", err)
		}
		return position{}, nil
	}
	return pos, err
}

var errStopped = errors.New("stopped before a position was imported")

// awaitImport reports the error of the other collector's file until a user has corrected it.
func (j *Journal) awaitImport(ctx context.Context) (position, error) {
	for {
		cfg, _ := j.loadConfig()
		pos, err := importPosition(filepath.Join(j.fixed.Dir, positions.AlloyName), j.fixed.ID)
		if err == nil && pos.base == nil && cfg.Legacy.File != "" {
			pos, err = importPosition(cfg.Legacy.File, cfg.Legacy.Job)
		}

		j.updateStatus(err, 0)
		if err == nil {
			return pos, nil
		}
		if !backoff.Sleep(ctx, time.Second) {
			return pos, errStopped
		}
	}
}

// commitBatch records that the sinks have accepted list, which ends at pos.
func (j *Journal) commitBatch(list []logs.Entry, pos position) {
	j.lines += int64(len(list))
	if len(list) > 0 {
		j.checkpoints = append(j.checkpoints, newCheckpoint(list, j.pos))
	}
	j.pos = pos
}

// savePosition saves the position after the accepted lines, or before the first batch with a held
// line.
func (j *Journal) savePosition() error {
	pos := j.pos
	j.checkpoints = pruneCheckpoints(j.checkpoints)
	if len(j.checkpoints) > 0 {
		pos = j.checkpoints[0].pos
	}

	j.lastSave = time.Now()
	return j.positions.save(pos)
}

// updateStatus sets the status, and logs a new error.
func (j *Journal) updateStatus(err error, files int) {
	j.mu.Lock()
	defer j.mu.Unlock()

	text := func(err error) string {
		if err == nil {
			return ""
		}
		return err.Error()
	}
	if text(err) != text(j.status.Err) {
		j.status.Since = time.Now()
		if err != nil && j.fixed.Log != nil {
			j.fixed.Log.Warn("cannot read the journal or save its position", "err", err)
		}
	}

	j.status.Err = err
	j.status.Files = files
	if n := len(j.pos.read); n > 0 {
		last := j.pos.read[n-1]
		j.status.Cursor = last.String()
		j.status.Time = time.Unix(0, timeOf(last))
	}
}
