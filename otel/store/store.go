package store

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

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// Config holds the settings that are fixed while a Store runs.
type Config struct {
	URL       string // of the receiver, for display
	Dir       string
	FS        vfs.FS                // nil: the disk
	Log       *slog.Logger          // may be nil
	Registry  prometheus.Registerer // may be nil
	Drain     time.Duration         // how long Run continues to deliver after its ctx is done
	Live      *live.Feed            // shows incoming data for live debugging; may be nil
	Flow      *live.Flow            // counts incoming items; may be nil
	Cluster   *writer.Cluster       // nil: the backlogs stay on this node
	Quota     *writer.Quota         // shared with other Stores of the exporter; nil: one of its own
	Unordered bool                  // metrics do not wait for the older ones of other nodes

	// HasFinalRejections means that no part of a rejected request may be sent again. So that one request
	// cannot take others along, only those of a batch are joined.
	HasFinalRejections bool
}

// Settings may be replaced while a Store runs.
type Settings struct {
	Lanes                  int // concurrent requests of each signal
	MinBackoff, MaxBackoff time.Duration
	Needs                  otel.Needs      // the metadata of senders that is stored
	MaxBytes               int64           // limit of all queues together on disk; 0: 10 GiB
	URL                    string          // replaces Config.URL
	Account                account.Account // decides which nodes may send each other's data
	Destination            string          // replaces Account for peers that run 0.6.0
	Batching               Batching        // of sending_queue > batch; takes precedence over the Batch of a request
}

// sharedState is the state that all queues of a Store use.
type sharedState struct {
	cfg      Config
	next     *otel.Gate // to the exporter
	settings atomic.Pointer[Settings]
	counters *deliveryCounters
}

// A Store keeps data on disk until an exporter has delivered it. It routes requests to the queues of
// their signals and origins, so rejected data does not block the other queues. A queue is opened when
// it first has data. A Store is safe for concurrent use.
type Store struct {
	sharedState
	gate    *otel.Gate // for senders
	traffic map[wire.Signal]*volume.Traffic
	primary *signalQueue // in metricsDir; it always exists, and names the combined status

	mu         sync.Mutex
	queues     map[string]*signalQueue // by directory
	startQueue func(*signalQueue)      // set by Run
	serving    bool                    // Run is running, and its ctx is not done
}

// New returns a Store that delivers to the exporter behind next.
func New(cfg Config, next *otel.Gate, settings Settings) *Store {
	if cfg.FS == nil {
		cfg.FS = vfs.OS()
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	cfg.Quota = cmp.Or(cfg.Quota, writer.NewQuota())

	s := &Store{
		cfg:     cfg,
		next:    next,
		gate:    otel.NewGate(next.Name()),
		traffic: map[wire.Signal]*volume.Traffic{wire.Metrics: {}, wire.Logs: {}, wire.Traces: {}},
	}
	s.settings.Store(&settings)
	s.gate.SetNeeds(func(wire.Signal) otel.Needs { return s.settings.Load().Needs })
	s.gate.SetDemand(s.findDemand)
	s.primary = newSignalQueue(&s.sharedState, metricsDir)
	s.queues = map[string]*signalQueue{metricsDir: s.primary}
	s.counters = newDeliveryCounters(cfg.Registry, next.ExporterID(), s.listQueues)
	return s
}

// Gate returns the Gate that accepts data for the Store.
func (s *Store) Gate() *otel.Gate { return s.gate }

// MatchStored returns whether the Store may send the queues that another one has left in dir.
func (s *Store) MatchStored(dir string) account.Match {
	return writer.MatchAccount(dir, s.settings.Load().Account, s.cfg.Cluster)
}

// findDemand returns the Demand of the queues of a signal.
func (s *Store) findDemand(signal wire.Signal) telemetry.Demand {
	var demands []telemetry.Demand
	for _, q := range s.listQueues() {
		if q.signal == signal {
			demands = append(demands, q.endpoint.FindDemand())
		}
	}

	if len(demands) == 0 {
		return telemetry.NeedsData // the first request opens a queue
	}
	return slices.Max(demands)
}

// ensureQueue returns the queue of a directory, and starts it if it is new. Run must be
// running.
func (s *Store) ensureQueue(dir string) *signalQueue {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.queues[dir] == nil {
		s.queues[dir] = newSignalQueue(&s.sharedState, dir)
		s.startQueue(s.queues[dir])
	}
	return s.queues[dir]
}

// findEndpoint returns the queue of a directory for a peer, or nil. If create is set, it creates a
// missing queue.
func (s *Store) findEndpoint(dir string, create bool) *writer.Endpoint {
	s.mu.Lock()
	defer s.mu.Unlock()

	mayCreate := create && s.serving
	if s.queues[dir] == nil && mayCreate && slices.Contains(listDirs(), dir) {
		s.queues[dir] = newSignalQueue(&s.sharedState, dir)
		s.startQueue(s.queues[dir])
	}

	if q := s.queues[dir]; q != nil {
		return q.endpoint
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

// setServing allows or forbids new queues for peers.
func (s *Store) setServing(serving bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serving = serving
}

// listQueues returns the queues, with the quarantine last.
func (s *Store) listQueues() []*signalQueue {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.queues), func(a, b *signalQueue) int {
		return cmp.Or(cmp.Compare(b.signal, a.signal), cmp.Compare(a.dir, b.dir))
	})
}

// Configure replaces the settings, and ends the backoff of failed requests.
func (s *Store) Configure(to Settings) {
	from := s.settings.Swap(&to)
	for _, q := range s.listQueues() {
		q.configure(*from, to)
	}
}

// Run accepts and delivers data until ctx is done, and then drains the queues:
//
//	open the queues ─► accept and deliver … ctx is done ─► reject ─► drain ─► close the queues
func (s *Store) Run(ctx context.Context) error {
	start, stop := newStoppableGroup(ctx)
	defer stop()
	s.startQueue = func(q *signalQueue) { start(q.run) }

	for _, dir := range listDirs() {
		if files, _ := s.cfg.FS.List(path.Join(s.cfg.Dir, dir)); len(files) > 0 {
			s.ensureQueue(dir)
		}
	}
	s.startQueue(s.primary)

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

	start = func(f func(context.Context)) { wg.Go(func() { f(ctx) }) }
	stop = func() {
		cancel()
		wg.Wait()
	}
	return start, stop
}
