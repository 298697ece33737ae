package push

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// A Writer sends lines to the endpoints of its Config. It is a logs.Sink. It is safe for concurrent
// use, except as noted for Update and Run.
//
// Its methods Run, Status, History, Opened, Health, ReceiveMessage and ReceiveBacklog come from
// [writer.Engine]. Run must be called once; it opens the queues and sends until its context is done.
type Writer struct {
	engine

	traffic        *volume.Traffic
	cfg            Config
	metrics        *metrics
	streams        streamCache
	tenants        tenantSet
	encoders       sync.Pool    // of *encoder
	maxRecordBytes atomic.Int64 // before compression
	set            *writer.Set[Endpoint, *endpoint]
}

// engine keeps the embedded field unexported.
type engine = writer.Engine

var _ logs.Sink = (*Writer)(nil)

// errStopped is returned by Append after Run has returned.
var errStopped = fmt.Errorf("loki.write has stopped: %w", logs.ErrGone)

// New returns a Writer. It reads only the certificates that cfg names. Run opens the queues, and
// Append waits for that.
func New(cfg Config) (*Writer, error) {
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}

	w := &Writer{cfg: cfg, traffic: new(volume.Traffic)}
	w.streams.log = cfg.Log
	w.streams.ledger = cfg.Flow.Ledger()
	w.streams.tenants = &w.tenants
	w.encoders.New = func() any { return &encoder{} }
	w.metrics = newMetrics(w)

	shared := writer.Config{
		Dir:     cfg.Dir,
		FS:      cfg.FS,
		Log:     cfg.Log,
		Items:   "lines",
		Drain:   cfg.Drain,
		Dial:    cfg.Dial,
		Cluster: cfg.Cluster,
	}
	if cfg.Cluster == nil && cfg.Peers != nil {
		shared.Cluster = &writer.Cluster{Peers: cfg.Peers, Send: cfg.SendMessage}
	}
	w.set = writer.NewSet(shared, buildSettings, w.newEndpoint)
	w.engine = w.set

	if err := w.Update(cfg); err != nil {
		return nil, err
	}
	accounting.RegisterMetrics(cfg.Registry, w.metrics, w.metrics.size, w.metrics.duration, w.metrics.latency)
	return w, nil
}

// Update replaces external labels and endpoints. An endpoint with the same name, or with the same
// URL and no name, keeps running with its queue. A removed one is drained, and the rest stays on
// disk. On error the Writer is unchanged. Update must not be called concurrently with itself.
func (w *Writer) Update(cfg Config) error {
	if err := cfg.Validate(); err != nil {
		return err
	}

	configs := make([]Endpoint, len(cfg.Endpoints))
	for i, e := range cfg.Endpoints {
		configs[i] = e.withDefaults()
	}
	if err := w.set.Update(configs); err != nil {
		return err
	}

	maxBytes := maxRecord
	for _, c := range configs {
		maxBytes = min(maxBytes, c.BatchBytes)
	}
	w.maxRecordBytes.Store(int64(maxBytes))
	w.streams.setExternalLabels(cfg.ExternalLabels)
	return nil
}

// Status is the state of one endpoint, which counts lines.
type Status = deliver.Status

// Delivered waits for each endpoint in turn: see logs.Deliverer.
func (w *Writer) Delivered(ctx context.Context) error {
	for _, e := range w.set.Handlers() {
		if err := e.WaitOpen(ctx); err != nil {
			return err
		}
		if err := e.Main().Settled(ctx); err != nil {
			return err
		}
	}
	return nil
}

// Sync syncs the queue of each endpoint: see logs.Syncer.
func (w *Writer) Sync() (err error) {
	for _, e := range w.set.Handlers() {
		select {
		case <-e.Opened():
			err = errors.Join(err, e.Main().Sync())
		default: // no line has been appended
		}
	}
	return err
}

// FindDemand implements logs.Demander.
func (w *Writer) FindDemand() (d telemetry.Demand) {
	for _, e := range w.set.Handlers() {
		d = max(d, e.FindDemand())
	}
	return d
}

// Append returns nil once list is queued and thus survives a crash. It waits for queues that are
// not open yet. If only some queues accept the lines, the other endpoints count them as dropped.
//
// While disk writes fail, lines that cannot be read again are buffered in memory. For other lines
// Append blocks until they are delivered, so each source has at most one batch in memory.
func (w *Writer) Append(ctx context.Context, list []logs.Entry) error {
	endpoints := w.set.Handlers()
	if len(list) == 0 || len(endpoints) == 0 {
		return nil
	}

	c := w.encoders.Get().(*encoder)
	defer w.encoders.Put(c)
	recs := c.encode(list, &w.streams, int(w.maxRecordBytes.Load()), time.Now().UnixMilli())
	if len(recs) > 0 {
		if err := w.enqueueAll(ctx, endpoints, list, recs); err != nil {
			w.cfg.Flow.Ledger().AddReturned(accounting.Lines, len(list), err)
			return err
		}
	}

	if c.oversized > 0 {
		for _, e := range endpoints {
			e.counter.AddDropped(e.tenantLabel(""), lineTooLong, c.oversized, 0)
		}
	}

	w.cfg.Flow.Add(len(list))
	w.countTraffic(list)
	if w.cfg.Live.Watched() {
		w.publishLive(list)
	}
	return nil
}

// enqueueAll writes list, which is encoded as recs, to the queue of each endpoint. It fails if no
// endpoint has the lines.
func (w *Writer) enqueueAll(ctx context.Context, endpoints []*endpoint, list []logs.Entry, recs []queue.Record) error {
	var errs []error
	var accepted, failed []*endpoint
	for _, e := range endpoints {
		err := w.enqueueTo(ctx, e, list, recs)
		if errors.Is(err, writer.ErrStopped) {
			err = errStopped
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("append to endpoint %q: %w", e.config.Load().toPlace().Key(), err))
			failed = append(failed, e)
			continue
		}
		accepted = append(accepted, e)
	}

	if len(accepted) == 0 {
		return errors.Join(errs...)
	}

	for _, e := range failed {
		e.Dropped(recs, "refused")
	}

	// Only lines with an origin can be read again, so only their source waits.
	if list[0].Origin == nil {
		return nil
	}
	return awaitDurable(ctx, accepted)
}

// awaitDurable waits until one of endpoints has written its accepted lines to disk or delivered
// them.
func awaitDurable(ctx context.Context, endpoints []*endpoint) error {
	for _, e := range endpoints {
		if e.Main().Kept(math.MaxUint64) { // no record is only in memory
			return nil
		}
	}

	ends := make([]uint64, len(endpoints))
	for i, e := range endpoints {
		ends[i] = e.Main().End()
		e.Main().Hurry()
	}

	ticker := time.NewTicker(durablePollInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return fmt.Errorf("wait until the disk has room, or the lines are delivered: %w", ctx.Err())
		}
		for i, e := range endpoints {
			if e.Main().Kept(ends[i]) {
				return nil
			}
		}
	}
}

// durablePollInterval is how often awaitDurable checks the endpoints.
const durablePollInterval = 20 * time.Millisecond

// enqueueTo writes list, which is encoded as recs, to the queue of e, skipping lines that are
// already queued.
func (w *Writer) enqueueTo(ctx context.Context, e *endpoint, list []logs.Entry, recs []queue.Record) error {
	if err := e.WaitOpen(ctx); err != nil {
		return err
	}
	if o := list[0].Origin; o != nil && o.Moves && !e.moves.Load() {
		e.moves.Store(true)
	}

	dedup := e.dedup.Load()
	s := dedup.filterDuplicates(list)
	if s.needsReencoding() {
		c := w.encoders.Get().(*encoder)
		defer w.encoders.Put(c)
		c.extraRefs = s.refs
		recs = c.encode(s.fresh, &w.streams, int(w.maxRecordBytes.Load()), time.Now().UnixMilli())
		c.extraRefs = nil // encode may have produced no record
	}

	err := e.Append(ctx, recs...)
	if err != nil {
		dedup.undoFilter(s)
	}
	return err
}

// publishLive sends the lines to the live debugging feed.
func (w *Writer) publishLive(list []logs.Entry) {
	for _, e := range list {
		w.cfg.Live.Publish(func() string {
			at := time.Unix(0, e.Time).UTC().Format(time.RFC3339Nano)
			text := fmt.Sprintf("line: time=%s, labels=%s, text=%s", at, e.Stream.Labels, e.Line)
			if !e.Meta.IsEmpty() {
				text += ", metadata=" + e.Meta.String()
			}
			return text
		})
	}
}
