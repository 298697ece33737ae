package push

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/deliver/writer"
	"github.com/divvy-collector/divvy/profiles"
)

// A Writer is a profiles.Sink that sends profiles to the endpoints of its Config. It is safe for
// concurrent use, except as noted for Update and Run.
//
// Its methods Run, Status, History, Opened, Health, ReceiveMessage and ReceiveBacklog come from
// [writer.Engine]. Run must be called once; it opens the queues and sends until its context is done.
type Writer struct {
	engine

	cfg      Config
	metrics  *metrics
	external atomic.Pointer[map[string]string]
	set      *writer.Set[Endpoint, *endpoint]
}

// engine keeps the embedded field unexported.
type engine = writer.Engine

var _ profiles.Sink = (*Writer)(nil)

// New returns a Writer. It reads only the certificates that cfg names; Run opens the queues, and
// Append waits until they are open.
func New(cfg Config) (*Writer, error) {
	w := &Writer{cfg: cfg}
	w.metrics = newMetrics(w)

	shared := writer.Config{
		Dir:     cfg.Dir,
		FS:      cfg.FS,
		Log:     cfg.Log,
		Items:   "profiles",
		Drain:   cfg.Drain,
		Dial:    cfg.Dial,
		Cluster: cfg.Cluster,
	}
	w.set = writer.NewSet(shared, buildSettings, w.newEndpoint)
	w.engine = w.set

	if err := w.Update(cfg); err != nil {
		return nil, err
	}
	accounting.RegisterMetrics(cfg.Registry, w.metrics, w.metrics.latency)
	return w, nil
}

// Update replaces the external labels and the endpoints. An endpoint with the same name, or with
// the same URL and no name, keeps running with its queue. A removed one is drained, and the rest
// stays on disk. On error the Writer is unchanged. Update must not be called concurrently with
// itself.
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

	w.metrics.removeOtherEndpoints(configs)
	w.external.Store(new(maps.Clone(cfg.ExternalLabels)))
	return nil
}

// Status is the state of one endpoint, which counts profiles.
type Status = deliver.Status

// Append returns nil once list is in a queue, where it survives a crash of the process unless the
// disk fails. If the queue of one endpoint rejects list while another accepts it, the former counts
// it as dropped. Profiles with invalid labels are skipped and reported in the error.
func (w *Writer) Append(ctx context.Context, list []profiles.Profile) error {
	start := time.Now()
	recs, encodeErr := w.encodeRecords(list)
	if encodeErr != nil {
		failure := accounting.Failure{Error: encodeErr.Error()}
		w.cfg.Flow.Ledger().AddFailed(accounting.Profiles, len(list)-len(recs), failure)
	}
	if len(recs) == 0 {
		return encodeErr
	}

	endpoints := w.set.Handlers()
	errs := make([]error, len(endpoints))
	failed := 0
	for i, e := range endpoints {
		if err := e.Append(ctx, recs...); err != nil {
			errs[i] = fmt.Errorf("append to endpoint %q: %w", e.config.Load().toPlace().Key(), err)
			failed++
		}
	}

	if failed > 0 && failed == len(endpoints) {
		w.cfg.Flow.Ledger().AddReturned(accounting.Profiles, len(recs), errors.Join(errs...))
		return errors.Join(append(errs, encodeErr)...)
	}

	for i, e := range endpoints {
		if errs[i] != nil {
			e.Dropped(recs, "refused")
		}
	}

	w.recordFingerprints(ctx, list[0])
	w.cfg.Flow.Add(len(recs))
	w.metrics.observeAppend(recs[0].Kind, time.Since(start))
	return encodeErr
}

// encodeRecords returns the records for list. The error reports the profiles that cannot be
// encoded.
func (w *Writer) encodeRecords(list []profiles.Profile) ([]queue.Record, error) {
	recs := make([]queue.Record, 0, len(list))
	var errs []error
	external := *w.external.Load()
	for _, p := range list {
		r, err := encodeRecord(p, external)
		if err != nil {
			errs = append(errs, err)
			continue
		}

		recs = append(recs, r)
		w.cfg.Live.Publish(func() string {
			return fmt.Sprintf("profile: labels=%s, bytes=%d", finaliseLabels(p.Labels, external), len(p.Raw))
		})
	}
	return recs, errors.Join(errs...)
}
