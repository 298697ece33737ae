package push

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/deliver/writer"
	"github.com/divvy-collector/divvy/internal/runtime/accounting"
	"github.com/divvy-collector/divvy/profiles"
	"github.com/divvy-collector/divvy/queue"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A Writer is a profiles.Sink that sends profiles to the endpoints of its Config. It is safe for
// concurrent use, except as noted for Update and Run.
type Writer struct {
	cfg      Config
	metrics  *metrics
	external atomic.Pointer[map[string]string]
	set      *writer.Set[Endpoint, *endpoint]
}

var _ profiles.Sink = (*Writer)(nil)

// New returns a Writer. It reads only the certificates that cfg names; Run opens the queues, and
// Append waits until they are open.
func New(cfg Config) (*Writer, error) {
	w := &Writer{cfg: cfg}
	w.metrics = newMetrics(w)
	w.set = writer.NewSet(writer.Config{
		Dir: cfg.Dir, FS: cfg.FS, Log: cfg.Log, Items: "profiles", Drain: cfg.Drain, Dial: cfg.Dial, Cluster: cfg.Cluster,
	}, buildSettings, w.newEndpoint)
	if err := w.Update(cfg); err != nil {
		return nil, err
	}
	w.metrics.register(cfg.Registry)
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
	w.external.Store(new(maps.Clone(cfg.ExternalLabels)))
	return nil
}

// Run sends until ctx is done, then delivers the rest within Config.Drain or hands it to a peer.
// It returns nil when every endpoint has stopped. It must be called once.
func (w *Writer) Run(ctx context.Context) error {
	w.set.Run(ctx)
	return nil
}

// Status is the state of one endpoint, which counts profiles.
type Status = deliver.Status

// Status returns the state of each endpoint, in the order of the Config.
func (w *Writer) Status() []Status { return w.set.Status() }

// History returns the last hour of an endpoint that Status names.
func (w *Writer) History(name string) []status.Point { return w.set.History(name) }

// Opened reports whether appended profiles survive a crash. Run opens the queues.
func (w *Writer) Opened() bool { return w.set.IsOpen() }

// Health returns the reason why the Writer is unhealthy, or nil, and the time when that state
// began.
func (w *Writer) Health() (since time.Time, err error) { return w.set.Health() }

// ReceiveMessage receives a message from the Writer of another node. It does not block.
func (w *Writer) ReceiveMessage(node string, message []byte) { w.set.ReceiveMessage(node, message) }

// ReceiveBacklog stores a part of the backlog of another node, which must be a member of the cluster.
func (w *Writer) ReceiveBacklog(ctx context.Context, request []byte) error {
	return w.set.ReceiveBacklog(ctx, request)
}

// Append returns nil once list is in a queue, where it survives a crash of the process unless the
// disk fails. If the queue of one endpoint rejects list while another accepts it, the former counts
// it as dropped. Profiles with invalid labels are skipped and reported in the error.
func (w *Writer) Append(ctx context.Context, list []profiles.Profile) error {
	start := time.Now()
	recs, encodeErr := w.encodeRecords(list)
	if encodeErr != nil {
		w.cfg.Flow.Ledger().AddFailed(accounting.Profiles, len(list)-len(recs), accounting.Failure{Error: encodeErr.Error()})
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
