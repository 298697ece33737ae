// Package store keeps the OTLP requests of one exporter on disk, and delivers them. It joins
// small requests and splits oversized ones. Package writer isolates failing tenants and requests.
//
// A [Set] has one queue in each of these directories, which it opens on first use:
//
//	otlp/       metrics; from older versions, records of any signal
//	logs/
//	traces/
//	traces-0/   traces with sender metadata; likewise for logs. Other numbers are only drained
//	metrics-17/ metrics with sender metadata, by its hash
//	failing/    the quarantine of older versions, for any signal; it is only drained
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
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/otel/store/record"
	"github.com/divvy-collector/divvy/otel/wire"
)

// Config holds the settings that are fixed while a Set runs.
type Config struct {
	URL       string // of the receiver, for display
	Exporter  string // the label of the metrics
	Dir       string
	FS        vfs.FS                // nil: the disk
	Log       *slog.Logger          // may be nil
	Registry  prometheus.Registerer // may be nil
	Drain     time.Duration         // how long Run continues to deliver after its ctx is done
	Cluster   *writer.Cluster       // nil: the data stays on this node
	Quota     *writer.Quota         // nil: the Set has its own
	Unordered bool                  // metrics do not wait for the older ones of other nodes

	// Post makes one attempt to send a request.
	Post func(context.Context, wire.Request) Reply
}

// Settings may be replaced while a Set runs.
type Settings struct {
	Lanes                  int // concurrent requests of each signal
	MinBackoff, MaxBackoff time.Duration
	Headers, Attributes    []string          // the metadata of senders that is stored
	Defaults               map[string]string // for the Attributes that a sender lacks
	MaxBytes               int64             // limit of all queues together on disk; 0: 10 GiB
	URL                    string            // replaces Config.URL
	Destination            string            // equal on nodes that may send each other's data; empty: the URL decides
	Tenant                 string            // see writer.Settings
	Batching               Batching          // takes precedence over the Batch of a request
}

// sharedState is the state that all queues of a Set use.
type sharedState struct {
	cfg      Config
	settings atomic.Pointer[Settings]
	counters *deliveryCounters
}

// A Set routes requests to the queues of their signals and origins, and runs these queues. It is
// safe for concurrent use.
type Set struct {
	sharedState
	primary *signalQueue // in metricsDir; it always exists, and names the combined status

	mu         sync.Mutex
	queues     map[string]*signalQueue // by directory
	startQueue func(*signalQueue)      // set by Run
	serving    bool                    // Run is running, and its ctx is not done
}

// NewSet returns a Set that does not run yet.
func NewSet(cfg Config, settings Settings) *Set {
	if cfg.FS == nil {
		cfg.FS = vfs.OS()
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	cfg.Quota = cmp.Or(cfg.Quota, writer.NewQuota())

	s := &Set{cfg: cfg}
	s.settings.Store(&settings)
	s.primary = newSignalQueue(&s.sharedState, metricsDir)
	s.queues = map[string]*signalQueue{metricsDir: s.primary}
	s.counters = newDeliveryCounters(cfg, s.listQueues)
	return s
}

// Append writes a request to its queue. The sender's metadata and the Batch are read from ctx.
func (s *Set) Append(ctx context.Context, r wire.Request) error {
	settings := s.settings.Load()
	o := record.ExtractOrigin(ctx, settings.Headers, settings.Attributes)
	return s.ensureQueue(selectDir(r.Signal, o)).appendEntry(ctx, record.Entry{Request: r, Origin: o})
}

// ensureQueue returns the queue of a directory, and starts it if it is new. Run must be
// running.
func (s *Set) ensureQueue(dir string) *signalQueue {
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
func (s *Set) findEndpoint(dir string, create bool) *writer.Endpoint {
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

// ReceiveMessage receives a message from the Set of another node. It does not block.
func (s *Set) ReceiveMessage(node string, message []byte) {
	if err := writer.ReceiveMessage(node, message, s.findEndpoint); err != nil {
		s.cfg.Log.Warn("cannot decode a peer's message", "peer", node, "err", err)
	}
}

// ReceiveBacklog stores a part of the backlog of another node, which must be a member of the cluster.
func (s *Set) ReceiveBacklog(ctx context.Context, request []byte) error {
	return writer.ReceiveBacklog(ctx, request, s.findEndpoint)
}

// setServing allows or forbids new queues for peers.
func (s *Set) setServing(serving bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.serving = serving
}

// listQueues returns the queues, with the quarantine last.
func (s *Set) listQueues() []*signalQueue {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.SortedFunc(maps.Values(s.queues), func(a, b *signalQueue) int {
		return cmp.Or(cmp.Compare(b.signal, a.signal), cmp.Compare(a.dir, b.dir))
	})
}

// Configure replaces the settings, and ends the backoff of failed requests.
func (s *Set) Configure(to Settings) {
	from := s.settings.Swap(&to)
	for _, q := range s.listQueues() {
		q.configure(*from, to)
	}
}

// Run delivers until ctx is done, and then drains and closes the queues. It calls openInput once
// Append may be used, and closeInput before it drains. closeInput must wait for all calls of
// Append.
func (s *Set) Run(ctx context.Context, openInput, closeInput func()) {
	start, stop := newStoppableGroup(ctx)
	defer stop()
	s.startQueue = func(q *signalQueue) { start(q.run) }

	for _, dir := range listDirs() {
		if files, _ := s.cfg.FS.List(path.Join(s.cfg.Dir, dir)); len(files) > 0 {
			s.ensureQueue(dir)
		}
	}
	s.startQueue(s.primary)

	openInput()
	defer closeInput()

	s.setServing(true)
	defer s.setServing(false)
	writer.RecordHistory(ctx, s.primary.endpoint, s.Status)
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
