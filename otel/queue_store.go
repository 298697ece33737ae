package otel

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/prometheus/model/labels"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/plog"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/otel/connect"
	"github.com/divvy-collector/divvy/otel/store"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry/live"
	"github.com/divvy-collector/divvy/telemetry/status"
	"github.com/divvy-collector/divvy/telemetry/volume"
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
	Lanes                  int // concurrent requests of each signal
	MinBackoff, MaxBackoff time.Duration
	Needs                  Needs          // the metadata of senders that is stored
	MaxBytes               int64          // limit of all queues together on disk; 0: 10 GiB
	URL                    string         // replaces StoreConfig.URL
	Destination            string         // equal on nodes that may send each other's data; empty: the URL decides
	Tenant                 string         // equal on nodes that may take over a backlog at shutdown; empty: Destination decides
	Batching               store.Batching // of sending_queue > batch
}

// A Store keeps data on disk until an exporter has delivered it. Each signal has its own queue, and
// so has each tenant unless their hashes collide, so rejected data does not block the other queues.
// A queue is opened when it first has data.
type Store struct {
	gate    *Gate // for senders
	queues  *store.Set
	feed    *live.Feed
	flow    *live.Flow
	traffic map[wire.Signal]*volume.Traffic
}

// NewStore returns a Store that delivers to the exporter behind next.
func NewStore(cfg StoreConfig, next *Gate, settings StoreSettings) *Store {
	queues := store.NewSet(store.Config{
		URL:       cfg.URL,
		Exporter:  cmp.Or(next.exporterID, next.name),
		Dir:       cfg.Dir,
		FS:        cfg.FS,
		Log:       cfg.Log,
		Registry:  cfg.Registry,
		Drain:     cfg.Drain,
		Cluster:   cfg.Cluster,
		Quota:     cfg.Quota,
		Unordered: cfg.Unordered,
		Post:      func(ctx context.Context, r wire.Request) store.Reply { return store.Reply(next.Post(ctx, r)) },
	}, convertSettings(settings))

	return &Store{
		gate:    NewGate(next.name),
		queues:  queues,
		feed:    cfg.Live,
		flow:    cfg.Flow,
		traffic: map[wire.Signal]*volume.Traffic{wire.Metrics: {}, wire.Logs: {}, wire.Traces: {}},
	}
}

func convertSettings(s StoreSettings) store.Settings {
	return store.Settings{
		Lanes:       s.Lanes,
		MinBackoff:  s.MinBackoff,
		MaxBackoff:  s.MaxBackoff,
		Headers:     s.Needs.Headers,
		Attributes:  s.Needs.Attributes,
		Defaults:    s.Needs.Defaults,
		MaxBytes:    s.MaxBytes,
		URL:         s.URL,
		Destination: s.Destination,
		Tenant:      s.Tenant,
		Batching:    s.Batching,
	}
}

// Configure replaces the settings, and ends the backoff of failed requests.
func (s *Store) Configure(to StoreSettings) { s.queues.Configure(convertSettings(to)) }

// Gate returns the Gate that accepts data for the Store.
func (s *Store) Gate() *Gate { return s.gate }

// Run accepts and delivers data until ctx is done, and then drains the queues:
//
//	open the queues ─► accept and deliver … ctx is done ─► reject ─► drain ─► close the queues
func (s *Store) Run(ctx context.Context) error {
	s.queues.Run(ctx, func() { s.gate.Open(s.newInput()) }, s.gate.Close)
	return nil
}

// newInput returns the Input that writes to the queues.
func (s *Store) newInput() Input {
	return Input{
		Validated: s.appendRequest,
		Metrics:   s.encodeFor(wire.Metrics, (&pmetric.ProtoMarshaler{}).MarshalMetrics),
		Logs:      s.encodeFor(wire.Logs, (&plog.ProtoMarshaler{}).MarshalLogs),
		Traces:    s.encodeFor(wire.Traces, (&ptrace.ProtoMarshaler{}).MarshalTraces),
	}
}

// encodeFor returns a function that encodes data with valid UTF-8, and appends it to s.
func (s *Store) encodeFor[D any](signal wire.Signal, marshal func(D) ([]byte, error)) func(context.Context, D) error {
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
	connect.ReportLive(s.feed, s.flow, r)
	if r.Items == 0 {
		return nil
	}

	if err := s.queues.Append(ctx, r); err != nil {
		return err
	}
	s.countTraffic(r)
	return nil
}

// countTraffic counts a request by service.
func (s *Store) countTraffic(r wire.Request) {
	for service, part := range r.ByService() {
		name := service[:min(len(service), maxServiceBytes)]
		s.traffic[r.Signal].Add(labels.FromStrings(volume.ByService, name), part.Items, len(part.Body))
	}
}

const maxServiceBytes = 1 << 10

// AddVolume adds the items of the last hour to b.
func (s *Store) AddVolume(b *volume.Builder) {
	for signal, traffic := range s.traffic {
		b.AddTraffic(string(connect.FindUnit(signal)), traffic)
	}
}

// Status returns the state of all queues, combined into one endpoint.
func (s *Store) Status() []deliver.Status { return []deliver.Status{s.queues.Status(time.Now())} }

// History returns the delivery history of the last hour.
func (s *Store) History(name string) []status.Point { return s.queues.History(name) }

// Opened reports whether all queues are open, so that accepted data survives a crash and Status is
// complete.
func (s *Store) Opened() bool { return s.queues.Opened() }

// Health returns the error that blocks delivery, or nil, and the time since which that state holds.
func (s *Store) Health() (since time.Time, err error) { return s.queues.Health() }

// ReceiveMessage receives a message from the Store of another node. It does not block.
func (s *Store) ReceiveMessage(node string, message []byte) { s.queues.ReceiveMessage(node, message) }

// ReceiveBacklog stores a part of the backlog of another node, which must be a member of the cluster.
func (s *Store) ReceiveBacklog(ctx context.Context, request []byte) error {
	return s.queues.ReceiveBacklog(ctx, request)
}
