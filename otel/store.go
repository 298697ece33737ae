package otel

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/vfs"
)

// StoreConfig says where a Store keeps what it takes.
type StoreConfig struct {
	URL      string // of the receiver, for people
	Dir      string
	FS       vfs.FS // nil: the disk
	Log      *slog.Logger
	Registry prometheus.Registerer
	Drain    time.Duration // how long Run delivers what is left after its ctx is done
	Live     *live.Feed    // told of the data as they come; may be nil
	Flow     *live.Flow    // how much they are; may be nil
}

// StoreSettings may be replaced while a Store runs.
type StoreSettings struct {
	Lanes                  int // requests at a time, of traces and of logs
	MinBackoff, MaxBackoff time.Duration
	Needs                  Needs // what the exporter must know of senders
}

// A Store keeps data on disk until an exporter has delivered them. Each signal has a backlog
// of its own, so a receiver that lacks one signal still gets the others.
//
//	otlp/     metrics; from older versions, records of any signal
//	logs/
//	traces/
//	failing/  requests of any signal that made the receiver fail: see backlog.judge
//
// The first is always open; the others are opened when there is something for them.
type Store struct {
	cfg      StoreConfig
	settings atomic.Pointer[StoreSettings]
	door     *Door // to those who send
	next     *Door // to the exporter
	tally    *tally

	metrics, logs, traces, failing *backlog
}

// NewStore returns a Store before the exporter behind next.
func NewStore(cfg StoreConfig, next *Door, settings StoreSettings) *Store {
	if cfg.FS == nil {
		cfg.FS = vfs.OS()
	}
	s := &Store{cfg: cfg, door: NewDoor(next.name), next: next}
	s.metrics, s.logs, s.traces = newBacklog(s, "otlp", wire.Metrics), newBacklog(s, "logs", wire.Logs), newBacklog(s, "traces", wire.Traces)
	s.failing = newBacklog(s, "failing", 0)
	s.tally = newTally(cfg.Registry, s.endpoints())
	s.Configure(settings)
	return s
}

func (s *Store) backlogs() []*backlog { return []*backlog{s.metrics, s.logs, s.traces, s.failing} }

func (s *Store) endpoints() (list deliver.Endpoints) {
	for _, b := range s.backlogs() {
		list = append(list, b.endpoint)
	}
	return list
}

// Configure replaces the settings.
func (s *Store) Configure(to StoreSettings) {
	s.settings.Store(&to)
	for _, b := range s.backlogs() {
		b.configure(to)
	}
}

// Door leads into the Store.
func (s *Store) Door() *Door { return s.door }

// Run is the life of a Store:
//
//	open the logs ─► take and deliver … ctx is done ─► take nothing ─► drain ─► close the logs
func (s *Store) Run(ctx context.Context) error {
	for _, b := range []*backlog{s.logs, s.traces, s.failing} {
		if files, _ := s.cfg.FS.List(b.dir); len(files) > 0 {
			b.want()
		}
	}
	s.metrics.want()
	defer running(s.failing)() // ends last: the others put requests there while they drain
	defer running(s.metrics, s.logs, s.traces)()
	s.door.Open(s.input())
	defer s.door.Close()
	look := time.NewTicker(status.PointEvery)
	defer look.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case now := <-look.C:
			s.metrics.endpoint.Remember(s.status(now), now)
		}
	}
}

// running runs backlogs until end is called, which waits for them.
func running(list ...*backlog) (end func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var wg sync.WaitGroup
	for _, b := range list {
		wg.Go(func() { b.run(ctx) })
	}
	return func() {
		cancel()
		wg.Wait()
	}
}

// input takes data by writing them to a backlog.
func (s *Store) input() Input {
	return Input{
		Metrics: func(ctx context.Context, d pmetric.Metrics) error {
			watchMetrics(s.cfg.Live, s.cfg.Flow, d)
			body, err := (&pmetric.ProtoMarshaler{}).MarshalMetrics(d)
			return s.metrics.take(ctx, d.DataPointCount(), body, err)
		},
		Logs: func(ctx context.Context, d plog.Logs) error {
			watchLogs(s.cfg.Live, s.cfg.Flow, d)
			body, err := (&plog.ProtoMarshaler{}).MarshalLogs(d)
			return s.logs.take(ctx, d.LogRecordCount(), body, err)
		},
		Traces: func(ctx context.Context, d ptrace.Traces) error {
			watchTraces(s.cfg.Live, s.cfg.Flow, d)
			body, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(d)
			return s.traces.take(ctx, d.SpanCount(), body, err)
		},
	}
}

// Status returns the state of the Store: people see all backlogs as one endpoint.
func (s *Store) Status() []deliver.Status { return []deliver.Status{s.status(time.Now())} }

func (s *Store) status(now time.Time) deliver.Status {
	sum := s.metrics.endpoint.Status(s.tally.read(), now)
	for _, b := range []*backlog{s.logs, s.traces} {
		sum = sum.Plus(b.endpoint.Status(deliver.Totals{}, now))
	}
	sum.Apart += s.failing.endpoint.Stats().Items
	return sum
}

// History returns the last hour.
func (s *Store) History(name string) []status.Point { return s.endpoints().History(name) }

// Opened reports whether what is taken survives a crash, and Status knows all that waits.
func (s *Store) Opened() bool {
	return s.metrics.endpoint.IsOpen() && !slices.ContainsFunc(s.backlogs(), func(b *backlog) bool { return b.isWanted() && !b.endpoint.IsOpen() })
}

// Health returns the reason why something is not delivered, or nil, and since when.
func (s *Store) Health() (since time.Time, err error) {
	list := deliver.Endpoints{s.metrics.endpoint, s.logs.endpoint, s.traces.endpoint}
	if s.failing.endpoint.Stats().Records > 0 {
		list = append(list, s.failing.endpoint)
	}
	return list.Health()
}
