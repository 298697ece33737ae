package remotewrite

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
	"github.com/divvy-collector/divvy/telemetry/volume"
)

// A Writer sends samples to the endpoints of its Config. It implements telemetry.Sink. It is safe
// for concurrent use, except as documented for Update and Run.
//
// Its methods Run, History, Opened, ReceiveMessage and ReceiveBacklog come from
// [writer.Engine]. Run must be called once; it opens the queues and sends until its context is done.
type Writer struct {
	engine

	moves    moveDetector
	births   writer.BirthLog
	cfg      Config
	metrics  *writerMetrics
	state    atomic.Pointer[state]
	set      *writer.Set[Endpoint, *endpoint]
	churn    volume.Churn
	gauges   aggregation.GaugeNames
	baseline *volume.Baseline
	mu       sync.Mutex // serialises changes of state
}

// engine keeps the embedded field unexported.
type engine = writer.Engine

// A state is an immutable snapshot of the endpoints and generations, used by Resolve and Append.
type state struct {
	epoch     telemetry.Epoch
	endpoints []*endpoint
	current   *generation
	older     []*generation // with series that are still held
}

// errStopped is returned by Append and Flush after Run has returned.
var errStopped = errors.New("remote write has stopped")

// New returns a Writer. It reads only the certificates that cfg names. Until Run opens the queues,
// the Writer buffers a limited number of samples in memory.
func New(cfg Config) (*Writer, error) {
	w := &Writer{cfg: cfg, baseline: volume.NewBaseline()}
	shared := writer.Config{
		Dir:     cfg.Dir,
		FS:      cfg.FS,
		Log:     cfg.Log,
		Items:   "samples",
		Drain:   cfg.Drain,
		Dial:    cfg.Dial,
		Cluster: cfg.Cluster,
	}
	w.set = writer.NewSet(shared, buildSettings, w.newEndpoint)
	w.engine = w.set

	w.state.Store(&state{})
	w.metrics = newWriterMetrics(w)

	if err := w.Update(cfg); err != nil {
		return nil, err
	}
	accounting.RegisterMetrics(cfg.Registry, w.metrics.all...)
	return w, nil
}

// Update replaces the external labels and endpoints. An endpoint with the same name, or with the
// same URL and no name, keeps running with its queue. A removed endpoint is drained, and
// undelivered samples stay on disk. On error, the Writer is unchanged. Update must not be called
// concurrently with itself.
func (w *Writer) Update(cfg Config) error {
	if err := cfg.Validate(); err != nil {
		return err
	}

	configs := make([]Endpoint, len(cfg.Endpoints))
	for i, e := range cfg.Endpoints {
		configs[i] = e.withDefaults()
	}

	before := w.set.Handlers()
	if err := w.set.Update(configs); err != nil {
		return err
	}

	endpoints := w.set.Handlers()
	for _, e := range before {
		if !slices.Contains(endpoints, e) {
			e.metrics.unregister()
		}
	}
	for _, e := range endpoints { // after the removed ones, whose labels they may have
		e.metrics.register(w.cfg.Registry, e.config.Load().toPlace())
	}

	w.setEndpoints(cfg.ExternalLabels, endpoints)
	return nil
}

// setEndpoints routes new samples to endpoints, starting a new generation if necessary.
func (w *Writer) setEndpoints(external labels.Labels, endpoints []*endpoint) {
	w.mu.Lock()
	defer w.mu.Unlock()

	old := w.state.Load()
	next := &state{epoch: old.epoch, endpoints: endpoints, current: old.current, older: old.older}
	if old.current == nil || !old.current.matchesConfig(external, endpoints) {
		// Other external labels end every series at the receivers.
		if old.current != nil && labels.Equal(old.current.external, external) {
			old.current.table.MarkReplaced()
		}

		next.current = newGeneration(external, endpoints)
		next.current.table.CountChurn(&w.churn)
		next.epoch = telemetry.NextEpoch()
		next.older = deleteEmptyGenerations(append(slices.Clone(old.older), old.current))
	}
	w.state.Store(next)
}

// replaceGeneration replaces the current generation of st, whose table is corrupt, so that every
// series is resolved again.
func (w *Writer) replaceGeneration(st *state) {
	w.mu.Lock()
	defer w.mu.Unlock()

	next := *w.state.Load()
	if next.current != st.current {
		return
	}

	next.current = newGeneration(st.current.external, next.endpoints)
	next.current.table.CountChurn(&w.churn)
	next.epoch = telemetry.NextEpoch()
	next.older = deleteEmptyGenerations(append(slices.Clone(next.older), st.current))
	w.state.Store(&next)
}

// deleteEmptyGenerations removes nil generations and generations without series from list.
func deleteEmptyGenerations(list []*generation) []*generation {
	return slices.DeleteFunc(list, func(g *generation) bool { return g == nil || g.table.Size() == 0 })
}

// listMetadata returns the metadata of the active series of e, by tenant.
func (w *Writer) listMetadata(e *endpoint) map[string][]telemetry.Metadata {
	g := w.state.Load().current
	variant, known := g.endpointVariant[e]
	if !known {
		return nil
	}
	return g.table.ListFamiliesByTenant(variant)
}

// Resolve returns the handle of a series: see telemetry.Sink.
func (w *Writer) Resolve(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Handle {
	w.gauges.Observe(lset, md)

	h, created := w.state.Load().current.resolveSeries(lset, aggregation.WithoutHint(md), &w.births)
	if created {
		w.metrics.created.Inc()
	}
	if h == telemetry.Dropped {
		w.cfg.Live.Publish(func() string { return lset.String() + " => dropped" })
	}
	return h
}

// FindDrop implements accounting.DropFinder.
func (w *Writer) FindDrop(telemetry.Labels) accounting.Drop { return dropCounter{w.cfg.Flow.Ledger()} }

// A dropCounter counts the samples that the rules of all endpoints drop.
type dropCounter struct{ ledger *accounting.Ledger }

func (d dropCounter) Count(samples int) { d.ledger.AddDropped(accounting.Samples, samples) }

// Epoch changes with external labels, endpoints and their rules.
func (w *Writer) Epoch() telemetry.Epoch { return w.state.Load().epoch }

// Append encodes b into the open block of its lane at every endpoint. An endpoint whose buffer is
// full drops the batch and counts it. Append returns an error if no endpoint accepts the batch.
func (w *Writer) Append(b *telemetry.Batch) error {
	if w.cfg.Live.TakeNewWatcher() {
		w.revealDropped()
	}

	st := w.state.Load()
	if st.current.table.Torn() {
		w.replaceGeneration(st)
		return telemetry.ErrEpoch
	}
	if b.Epoch != st.epoch {
		return telemetry.ErrEpoch
	}

	st.rlock()
	defer st.runlock()

	var errs []error
	accepted := len(st.endpoints) == 0
	for _, e := range st.endpoints {
		if err := e.appendBatch(st, b); err != nil {
			errs = append(errs, fmt.Errorf("append to endpoint %q: %w", e.key, err))
			continue
		}
		accepted = true
	}

	n := len(b.Samples) + len(b.Histograms)
	if !accepted {
		err := errors.Join(errs...)
		w.cfg.Flow.Ledger().AddReturned(accounting.Samples, n, err)
		return err
	}

	w.moves.observeBatch(b)
	w.countGrowthLocked(st, b)
	w.cfg.Flow.Ledger().ExcludeMarkers(b.CountMarkers)
	w.metrics.appended.Add(float64(n))
	w.cfg.Flow.Add(n)

	if w.cfg.Live.Watched() {
		w.publishLiveLocked(st, b)
	}
	w.metrics.exemplars.Add(float64(len(b.Exemplars)))
	return nil
}

// rlock locks the tables of all generations for reading, while a batch is encoded.
func (st *state) rlock() {
	st.current.table.RLock()
	for _, g := range st.older {
		g.table.RLock()
	}
}

// runlock undoes rlock.
func (st *state) runlock() {
	st.current.table.RUnlock()
	for _, g := range st.older {
		g.table.RUnlock()
	}
}

// findGeneration returns the generation that resolved h, or nil, and the number of the series in
// it.
func (st *state) findGeneration(h telemetry.Handle) (g *generation, n int) {
	if n, ours := st.current.id.Index(h); ours {
		return st.current, n
	}
	for _, g := range st.older {
		if n, ours := g.id.Index(h); ours {
			return g, n
		}
	}
	return nil, 0
}

// Flush returns nil once all previously appended samples are in every endpoint's queue. For a
// sender that retries, a queue in memory is not enough.
func (w *Writer) Flush(ctx context.Context) error {
	var errs []error
	for _, e := range w.state.Load().endpoints {
		err := e.commit(ctx)
		if err == nil && telemetry.HasSender(ctx) {
			err = e.WaitDurable(ctx)
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("commit to endpoint %q: %w", e.key, err))
		}
		e.flushes.add(time.Now())
	}
	return errors.Join(errs...)
}

// CommitSoon makes every endpoint commit its pending samples without the usual delay.
func (w *Writer) CommitSoon() {
	for _, e := range w.state.Load().endpoints {
		e.commitSoon()
	}
}

// Delivered returns nil once the receivers have accepted or rejected all previously appended
// samples: see telemetry.Deliverer.
func (w *Writer) Delivered(ctx context.Context) error {
	endpoints := w.state.Load().endpoints
	errs := make([]error, len(endpoints))
	var wg supervise.Parallel
	for i, e := range endpoints {
		wg.Go(func() {
			if err := e.waitDelivered(ctx); err != nil {
				errs[i] = fmt.Errorf("deliver to endpoint %q: %w", e.key, err)
			}
		})
	}

	wg.Wait()
	return errors.Join(errs...)
}

// Release releases handles: see telemetry.Sink.
func (w *Writer) Release(handles []telemetry.Handle) {
	st := w.state.Load()

	hasMoved := w.moves.detectMove(st, handles)
	ended := false
	for _, h := range handles {
		g, n := st.findGeneration(h)
		if g == nil || !g.table.ReleaseSeries(n, hasMoved) {
			continue
		}

		w.metrics.removed.Inc()
		if !ended && g != st.current {
			ended = g.table.Size() == 0
		}
	}

	if ended {
		w.pruneGenerations()
	}
}

// pruneGenerations removes older generations whose series have all been released.
func (w *Writer) pruneGenerations() {
	w.mu.Lock()
	defer w.mu.Unlock()
	next := *w.state.Load()
	next.older = deleteEmptyGenerations(slices.Clone(next.older))
	w.state.Store(&next)
}
