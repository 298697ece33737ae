package otel

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/internal/volume"
	"github.com/divvy-collector/divvy/internal/writer"
	"github.com/divvy-collector/divvy/otel/internal/connect"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/vfs"
)

// StoreConfig holds the settings that are fixed while a Store runs.
type StoreConfig struct {
	URL      string // of the receiver, for display
	Dir      string
	FS       vfs.FS // nil: the disk
	Log      *slog.Logger
	Registry prometheus.Registerer
	Drain    time.Duration   // how long Run continues to deliver after its ctx is done
	Live     *live.Feed      // shows incoming data for live debugging; may be nil
	Flow     *live.Flow      // counts incoming items; may be nil
	Cluster  *writer.Cluster // nil: the backlogs stay on this node
	Quota    *writer.Quota   // shared with other Stores of the exporter; nil: one of its own

	Unordered bool // metrics do not wait for the older ones of other nodes
}

// StoreSettings may be replaced while a Store runs.
type StoreSettings struct {
	Lanes                  int // concurrent requests of traces and of logs
	MinBackoff, MaxBackoff time.Duration
	Needs                  Needs  // the metadata of senders that is stored
	MaxBytes               int64  // limit of all queues together on disk; 0: 10 GiB
	URL                    string // replaces StoreConfig.URL
	Destination            string // equal on nodes that may send each other's data; empty: the URL decides
}

// A Store keeps data on disk until an exporter has delivered it. Each signal has its own queue, and
// so has each tenant unless their hashes collide, so rejected data does not block the other queues.
// A queue is opened when it first has data.
//
//	otlp/       metrics; from older versions, records of any signal
//	logs/
//	traces/
//	traces-17/  traces with sender metadata, by its hash; likewise for the other signals
//	failing/    the quarantine: requests of any signal that keep failing
type Store struct {
	cfg      StoreConfig
	settings atomic.Pointer[StoreSettings]
	gate     *Gate // for senders
	next     *Gate // to the exporter
	counters *deliveryCounters
	traffic  map[wire.Signal]*volume.Traffic
	quota    *writer.Quota
	primary  *backlog // in metricsDir; it always exists, and names the combined status

	mu           sync.Mutex
	backlogs     map[string]*backlog // by directory
	startBacklog func(*backlog)      // set by Run
	serving      bool                // Run is running, and its ctx is not done
}

// NewStore returns a Store that delivers to the exporter behind next.
func NewStore(cfg StoreConfig, next *Gate, settings StoreSettings) *Store {
	if cfg.FS == nil {
		cfg.FS = vfs.OS()
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	s := &Store{cfg: cfg, gate: NewGate(next.name), next: next, quota: cmp.Or(cfg.Quota, writer.NewQuota())}
	s.traffic = map[wire.Signal]*volume.Traffic{wire.Metrics: {}, wire.Logs: {}, wire.Traces: {}}
	s.settings.Store(&settings)
	s.primary = newBacklog(s, metricsDir)
	s.backlogs = map[string]*backlog{metricsDir: s.primary}
	s.counters = newDeliveryCounters(cfg.Registry, s.listBacklogs)
	return s
}

// ensureBacklog returns the backlog of a directory, and starts it if it is new. Run must be
// running.
func (s *Store) ensureBacklog(dir string) *backlog {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.backlogs[dir] == nil {
		s.backlogs[dir] = newBacklog(s, dir)
		s.startBacklog(s.backlogs[dir])
	}
	return s.backlogs[dir]
}

// findEndpoint returns the queue of a directory for a peer, or nil. If create is set, it creates a
// missing queue.
func (s *Store) findEndpoint(dir string, create bool) *writer.Endpoint {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.backlogs[dir] == nil && create && s.serving && slices.Contains(listDirs(), dir) {
		s.backlogs[dir] = newBacklog(s, dir)
		s.startBacklog(s.backlogs[dir])
	}
	if b := s.backlogs[dir]; b != nil {
		return b.endpoint
	}
	return nil
}

// ReceiveMessage receives a message from the Store of another node. It does not block.
func (s *Store) ReceiveMessage(node string, message []byte) {
	if err := writer.ReceiveMessage(node, message, s.findEndpoint); err != nil {
		s.cfg.Log.Warn("cannot decode a peer's message", "peer", node, "err", err)
	}
}

// ReceiveBacklog stores a part of the backlog of another node, which must be a member of the cluster.
func (s *Store) ReceiveBacklog(ctx context.Context, request []byte) error {
	return writer.ReceiveBacklog(ctx, request, s.findEndpoint)
}

// setServing allows or forbids new backlogs for peers.
func (s *Store) setServing(serving bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serving = serving
}

// listBacklogs returns the backlogs, with the quarantine last.
func (s *Store) listBacklogs() []*backlog {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.backlogs), func(a, b *backlog) int {
		return cmp.Or(cmp.Compare(b.signal, a.signal), cmp.Compare(a.dir, b.dir))
	})
}

// countQuarantined returns the number of items in the quarantine.
func (s *Store) countQuarantined() int64 {
	s.mu.Lock()
	b := s.backlogs[quarantineDir]
	s.mu.Unlock()
	if b == nil {
		return 0
	}
	return b.endpoint.Stats().Items
}

// Configure replaces the settings, and ends the backoff of failed requests.
func (s *Store) Configure(to StoreSettings) {
	s.settings.Store(&to)
	for _, b := range s.listBacklogs() {
		b.configure(to)
	}
}

// Gate returns the Gate that accepts data for the Store.
func (s *Store) Gate() *Gate { return s.gate }

// Run accepts and delivers data until ctx is done, and then drains the queues:
//
//	open the queues ─► accept and deliver … ctx is done ─► reject ─► drain ─► close the queues
func (s *Store) Run(ctx context.Context) error {
	startQuarantine, stopQuarantine := newStoppableGroup(ctx)
	defer stopQuarantine() // last: the other queues add to it while they drain
	start, stop := newStoppableGroup(ctx)
	defer stop()
	s.startBacklog = func(b *backlog) {
		if b.isQuarantine() {
			startQuarantine(b.run)
		} else {
			start(b.run)
		}
	}
	for _, dir := range listDirs() {
		if files, _ := s.cfg.FS.List(path.Join(s.cfg.Dir, dir)); len(files) > 0 {
			s.ensureBacklog(dir)
		}
	}
	s.startBacklog(s.primary)
	s.gate.Open(s.newInput())
	defer s.gate.Close()
	s.setServing(true)
	defer s.setServing(false)
	writer.RecordHistory(ctx, s.primary.endpoint, s.sumStatus)
	return nil
}

// newStoppableGroup returns a function that starts goroutines, and one that cancels them and waits.
// They outlive ctx.
func newStoppableGroup(ctx context.Context) (start func(func(context.Context)), stop func()) {
	ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	wg := supervise.NewGroup(ctx)
	return func(f func(context.Context)) { wg.Go(func() { f(ctx) }) }, func() { cancel(); wg.Wait() }
}

// newInput returns the Input that writes to the queues.
func (s *Store) newInput() Input {
	return Input{
		Validated: s.appendRequest,
		Metrics:   encodeFor(s, wire.Metrics, (&pmetric.ProtoMarshaler{}).MarshalMetrics),
		Logs:      encodeFor(s, wire.Logs, (&plog.ProtoMarshaler{}).MarshalLogs),
		Traces:    encodeFor(s, wire.Traces, (&ptrace.ProtoMarshaler{}).MarshalTraces),
	}
}

// encodeFor returns a function that encodes data with valid UTF-8, and appends it to s.
func encodeFor[D any](s *Store, signal wire.Signal, marshal func(D) ([]byte, error)) func(context.Context, D) error {
	return func(ctx context.Context, data D) error {
		body, err := marshal(data)
		if err != nil {
			return consumererror.NewPermanent(err)
		}
		r, _, ok := wire.Validate(signal, body) // faster than RepairUTF8 on valid data
		if !ok {
			r = wire.Request{Signal: signal, Items: connect.MeasureItems(data).Items, Body: body}.RepairUTF8()
		}
		return s.appendRequest(ctx, r)
	}
}

// appendRequest writes a request to its queue.
func (s *Store) appendRequest(ctx context.Context, r wire.Request) error {
	if connect.ReportLive(s.cfg.Live, s.cfg.Flow, r); r.Items == 0 {
		return nil
	}
	o := s.settings.Load().Needs.extractOrigin(ctx)
	if err := s.ensureBacklog(selectDir(r.Signal, o)).appendEntry(ctx, entry{r, o}); err != nil {
		return err
	}
	s.countTraffic(r)
	return nil
}
