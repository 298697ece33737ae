package kubepods

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"slices"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/client-go/rest"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/cluster/handover/batcher"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/ownership"
	"github.com/divvy-collector/divvy/cluster/schedule"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/logsource"
	"github.com/divvy-collector/divvy/logs/positions"
	"github.com/divvy-collector/divvy/telemetry/live"
)

// Settings select the logs to read and their destination.
type Settings struct {
	API     *rest.Config // the API server; changing it reopens all streams
	Targets []Target
	List    *List // replaces Targets, unless it is nil
	Next    logs.Sink

	View  *cell.Cell[owner.View] // assigns logs to nodes
	Lease *schedule.Lease        // how long View may be acted upon; nil: always

	// FromEnd skips lines written before the first start of the source, in logs without a known position.
	FromEnd bool
}

// Config configures a Source.
type Config struct {
	Settings
	ID       string // the component ID; see logs.NewBranch
	Self     string // this node's name in View
	Disk     vfs.FS
	Dir      string // directory of the positions file
	Log      *slog.Logger
	Registry prometheus.Registerer // nil: no metrics

	// SendMessage sends a message to the source of the same name on another node, and Reaches
	// reports whether that node is reachable. They are nil if there are no other nodes.
	SendMessage func(node string, message []byte)
	Reaches     func(node string) bool

	// Live receives the forwarded lines, and Flow counts them. Both may be nil.
	Live *live.Feed
	Flow *live.Flow
}

// A Source follows the logs of containers. Run must be called only once; the other methods are safe
// for concurrent use.
type Source struct {
	saves     positions.SaveReporter
	conf      Config
	log       *slog.Logger
	metrics   metrics
	settings  *cell.Cell[Settings]
	buffer    *lineBuffer
	forwarder *logsource.Forwarder
	outbox    *batcher.Outbox
	wake      chan struct{} // signalled when table may have work to do
	positions *positionFile // opened by Run
	started   time.Time     // the first start; set by Run

	mu          sync.Mutex
	table       *ownership.Table[Cursor]
	list        *List                    // the targets in table
	sharedLogs  map[uint64]*sharedLog    // the items of table that this node has owned, by Target.id
	unsaved     map[uint64]savedPosition // from table.Store
	viewChanged <-chan struct{}          // identifies the View that table has
}

// New returns a source, which starts reading in Run. It fails if cfg.API is invalid.
func New(cfg Config) (*Source, error) {
	if _, err := newAPIClient(cfg.API); err != nil {
		return nil, err
	}

	s := &Source{
		conf:       cfg,
		log:        cfg.Log,
		metrics:    newMetrics(cfg.Registry),
		settings:   cell.New(cfg.Settings),
		buffer:     newLineBuffer(),
		outbox:     batcher.New(cfg.SendMessage),
		wake:       make(chan struct{}, 1),
		sharedLogs: map[uint64]*sharedLog{},
		unsaved:    map[uint64]savedPosition{},
		list:       &List{},
	}
	s.table = s.newTable()
	s.forwarder = logsource.NewForwarder(logsource.Config{
		Sink:   func() logs.Sink { return s.settings.Load().Next },
		Log:    cfg.Log,
		Live:   cfg.Live,
		Flow:   cfg.Flow,
		Lines:  s.metrics.lines,
		Branch: logs.NewBranch(cfg.ID),

		PausesReaders: true, // a line that waited in the buffer would be sent after its log has moved
	})
	return s, nil
}

// Update replaces the settings. The streams of containers that remain targets stay open.
func (s *Source) Update(set Settings) error {
	if _, err := newAPIClient(set.API); err != nil {
		return err
	}
	s.settings.Set(set)
	return nil
}

// Run reads logs until ctx is done. It then appends the lines already read, and hands over the
// positions.
func (s *Source) Run(ctx context.Context) error {
	s.outbox.Attach(ctx)
	s.loadPositions(ctx)
	if s.positions == nil {
		return nil
	}

	stopSync := s.positions.StartSync(ctx, s.forwarder.Sync, s.log)
	defer stopSync()

	forwardCtx, stop := context.WithCancel(context.WithoutCancel(ctx))
	defer stop()
	forwarding := supervise.NewGroup(ctx)
	forwarding.Go(func() { s.forwardBatches(forwardCtx) })

	for isLast := false; !isLast; {
		var err error
		if isLast, err = s.runSession(ctx); err != nil {
			return err
		}
	}

	s.outbox.Flush()
	stop()
	forwarding.Wait()

	s.saveUnownedPositions()
	if err := s.positions.Close(); err != nil {
		return fmt.Errorf("close positions: %w", err)
	}
	return nil
}

// loadPositions opens the positions file, retrying until ctx is done.
func (s *Source) loadPositions(ctx context.Context) {
	for {
		p, err := openPositions(s.conf.Disk, s.conf.Dir)
		s.reportSaveError(err)
		if err == nil {
			s.positions = p
			s.started = positions.FirstStart(s.conf.Disk, s.conf.Dir, time.Now(), 0)
			return
		}

		select {
		case <-time.After(maxBackoff):
		case <-ctx.Done():
			return
		}
	}
}

// reportSaveError reports an error of the positions file. A nil err clears it.
func (s *Source) reportSaveError(err error) {
	s.saves.Report(s.conf.Flow.Ledger().Conditions(), s.log, s.conf.Dir, err)
}

// savePosition stores the position from which a log resumes after a restart.
func (s *Source) savePosition(l *containerLog) {
	id := l.target.Load().id
	at := l.safeCursor()
	if before, ok := s.positions.Get(id); ok && before.cursor == at {
		return
	}
	s.reportSaveError(s.positions.Put(id, savedPosition{cursor: at, saved: time.Now().UnixNano()}))
}

// runSession reads from one API server until Settings.API changes. The last session ends when ctx
// is done, and hands the logs over.
func (s *Source) runSession(ctx context.Context) (isLast bool, err error) {
	first := s.settings.Load()
	api, err := newAPIClient(first.API)
	if err != nil {
		return false, fmt.Errorf("connect to the API server: %w", err)
	}

	readCtx, cancel := context.WithCancel(ctx)
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	defer cancel()
	c := &readerGroup{Source: s, ctx: readCtx, api: api, wg: wg}
	wg.Go(func() { s.runCheckpoints(readCtx) })

	s.mu.Lock()
	s.table.Resume() // the readers of the previous session
	s.mu.Unlock()

	var changed <-chan struct{}
	set := first
	for {
		latest, latestChanged := s.settings.Get()
		if latest.API != first.API {
			return false, nil
		}
		if latestChanged != changed {
			set = latest
			changed = latestChanged
			s.setTargets(set)
		}

		s.saveUnownedPositions()
		next, viewChanged := c.assignReaders(set)
		s.saveHeldPositions()
		if ctx.Err() != nil {
			c.handOver(set)
			return true, nil
		}

		timer := time.NewTimer(next)
		select {
		case <-ctx.Done():
		case <-changed:
		case <-viewChanged:
		case <-s.wake:
		case <-timer.C:
		}
		timer.Stop()
	}
}

// saveHeldPositions saves the positions of logs whose lines later stages were holding.
func (s *Source) saveHeldPositions() {
	var held []*containerLog
	s.mu.Lock()
	for _, x := range s.sharedLogs {
		if x.stop != nil && x.log.mayHaveHeldLines() {
			held = append(held, x.log)
		}
	}
	s.mu.Unlock()

	for _, l := range held {
		s.savePosition(l)
	}
}

// Statuses returns the status of each log that this node reads, sorted by name.
func (s *Source) Statuses() []Status {
	s.mu.Lock()
	var list []*containerLog
	for id, x := range s.sharedLogs {
		if s.table.Owns(id) {
			list = append(list, x.log)
		}
	}
	s.mu.Unlock()

	out := make([]Status, len(list))
	for i, l := range list {
		out[i] = l.status()
	}

	slices.SortFunc(out, func(a, b Status) int {
		return cmp.Or(cmp.Compare(a.String(), b.String()), cmp.Compare(a.Key, b.Key))
	})
	return out
}
