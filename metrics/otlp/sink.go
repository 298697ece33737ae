package otlp

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/prometheus/model/exemplar"
	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/pmetric"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/telemetry"
	"github.com/divvy-collector/divvy/telemetry/aggregation"
)

const (
	idleTimeout   = 10 * time.Millisecond  // without new samples, after which a request is sent
	maxBatchDelay = 250 * time.Millisecond // after which a request is sent regardless: see telemetry.Sink
	maxBackoff    = 5 * time.Second        // between attempts
	maxPending    = 1_000_000              // samples that are not sent yet
)

// A Sink is a telemetry.Sink that sends OTLP metrics. It retries temporary failures in order, and
// rejects new samples while too many are pending.
//
// The series of one request may be spread over several batches. The Sink therefore sends the
// pending samples together, once no new ones have arrived for a short time.
type Sink struct {
	send  func(context.Context, []Point) error
	log   *slog.Logger
	id    telemetry.SinkID
	epoch telemetry.Epoch
	wake  chan struct{} // signals that samples are pending

	likeCollector atomic.Bool

	mu       sync.Mutex
	series   []seriesEntry // index 0 is never used
	byLabels map[telemetry.Labels]int
	free     []int
	pending  []Point
	appended uint64        // total points appended
	sent     uint64        // total points sent or permanently rejected
	err      error         // of the last attempt to send
	attempt  chan struct{} // closed after the next attempt
	closing  bool          // Append rejects samples
	closed   bool          // the last attempt is over
}

// A seriesEntry is a reference-counted series.
type seriesEntry struct {
	*Series
	key      telemetry.Labels
	refCount int
}

var _ telemetry.Sink = (*Sink)(nil)

var (
	errFull   = errors.New("too many samples are waiting for the next component")
	errClosed = errors.New("the component has stopped")
)

// NewSink returns a Sink that sends to next while it runs.
func NewSink(next func(context.Context, pmetric.Metrics) error, log *slog.Logger) *Sink {
	s := &Sink{
		log:      log,
		id:       telemetry.NewSinkID(),
		epoch:    telemetry.NextEpoch(),
		wake:     make(chan struct{}, 1),
		series:   make([]seriesEntry, 1),
		byLabels: map[telemetry.Labels]int{},
		attempt:  make(chan struct{}),
	}

	s.send = func(ctx context.Context, list []Point) error {
		all, dropped := buildMetrics(list, s.likeCollector.Load())
		if dropped > 0 {
			log.Warn("native histograms dropped: they are gauge histograms or have too many buckets",
				"histograms", dropped)
			accounting.FromContext(ctx).Conditions().Record(condition.Condition{
				Code:     condition.InputLost,
				Endpoint: "native histograms",
				Detail:   "gauge histograms and those with too many buckets cannot be converted to OTLP",
			})
		}
		return next(ctx, all)
	}
	return s
}

// SetCollectorCompatibility selects the output of the Collector's receiver prometheus: resources
// have no deprecated attributes, and series without a scope get the name of that receiver.
func (s *Sink) SetCollectorCompatibility(enabled bool) { s.likeCollector.Store(enabled) }

// Epoch returns a constant, because a Sink has no rules that could change.
func (s *Sink) Epoch() telemetry.Epoch { return s.epoch }

// Resolve returns the handle of a series, and updates the series if its metadata has changed.
func (s *Sink) Resolve(lset telemetry.Labels, md *telemetry.Metadata) telemetry.Handle {
	s.mu.Lock()
	defer s.mu.Unlock()

	i, known := s.byLabels[lset]
	if !known {
		if n := len(s.free); n > 0 {
			i = s.free[n-1]
			s.free = s.free[:n-1]
		} else {
			i = len(s.series)
			s.series = append(s.series, seriesEntry{})
		}
		s.series[i].key = lset.Copy()
		s.byLabels[s.series[i].key] = i
	}

	h := &s.series[i]
	hasNewMetadata := h.Series != nil && md != nil && !h.hasMetadata(md)
	if h.Series == nil || hasNewMetadata {
		h.Series = Describe(h.key, md)
	}
	h.refCount++
	return s.id.Handle(i)
}

// hasMetadata reports whether s has the type of md, and its help and unit unless it is only a hint.
func (s *Series) hasMetadata(md *telemetry.Metadata) bool {
	if aggregation.WithoutHint(md) == nil {
		return s.typ == md.Type
	}
	return s.typ == md.Type && s.help == md.Help && s.unit == md.Unit
}

// EndSeries implements telemetry.RenameEnder. A series has only one handle here.
func (s *Sink) EndSeries(markers *telemetry.Batch, _ map[telemetry.Handle]bool) error {
	return s.Append(markers)
}

// Release releases handles and removes series that are no longer referenced.
func (s *Sink) Release(handles []telemetry.Handle) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, handle := range handles {
		i, ours := s.id.Index(handle)
		if !ours || i >= len(s.series) || s.series[i].refCount == 0 {
			continue
		}

		h := &s.series[i]
		h.refCount--
		if h.refCount == 0 {
			delete(s.byLabels, h.key)
			*h = seriesEntry{}
			s.free = append(s.free, i)
		}
	}
}

// Append keeps the samples of b until they are sent.
func (s *Sink) Append(b *telemetry.Batch) error {
	if b.Epoch != s.epoch {
		return telemetry.ErrEpoch
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closing:
		return errClosed
	case len(s.pending)+len(b.Samples)+len(b.Histograms) > maxPending:
		return errFull
	}

	exemplars := map[telemetry.Handle][]exemplar.Exemplar{}
	for _, e := range b.Exemplars {
		e.Exemplar.Labels = e.Exemplar.Labels.Copy()
		exemplars[e.Handle] = append(exemplars[e.Handle], e.Exemplar)
	}

	before := len(s.pending)
	add := func(h telemetry.Handle, p Point) {
		i, ours := s.id.Index(h)
		if !ours || i >= len(s.series) || s.series[i].refCount == 0 {
			return
		}

		p.Series = s.series[i].Series
		p.Exemplars = exemplars[h]
		p.discovery = b.Discovery
		delete(exemplars, h) // attach them to only one point of the series
		s.pending = append(s.pending, p)
	}

	starts := b.Starts
	for i, v := range b.Samples {
		p := Point{T: v.T, V: v.V}
		if len(starts) > 0 && starts[0].Index == i {
			p.Start = starts[0].T
			starts = starts[1:]
		}
		add(v.Handle, p)
	}

	for _, v := range b.Histograms {
		p := Point{T: v.T, Start: v.ST}
		if v.H != nil {
			p.H = v.H.Copy()
		} else {
			p.FH = v.FH.Copy()
		}
		add(v.Handle, p)
	}

	s.appended += uint64(len(s.pending) - before)
	syncs.Notify(s.wake)
	return nil
}

// Flush returns once all previously appended samples are sent, or the next attempt to send fails.
func (s *Sink) Flush(ctx context.Context) error {
	s.mu.Lock()
	until := s.appended
	for first := true; s.sent < until; first = false {
		if s.closed {
			s.mu.Unlock()
			return errClosed
		}
		if !first && s.err != nil {
			defer s.mu.Unlock()
			return s.err
		}

		next := s.attempt
		s.mu.Unlock()
		select {
		case <-next:
		case <-ctx.Done():
			return ctx.Err()
		}

		s.mu.Lock()
	}
	s.mu.Unlock()
	return nil
}

// Run sends samples until ctx is done, then makes one attempt to send the rest.
func (s *Sink) Run(ctx context.Context) {
	defer s.close()
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.wake:
		}

		s.waitUntilIdle(ctx)
		retry := backoff.Backoff{Min: maxBatchDelay, Max: maxBackoff}
		for ctx.Err() == nil && s.trySend(ctx) != nil {
			retry.Wait(ctx)
		}
	}
}

// waitUntilIdle waits until no sample has arrived for idleTimeout, but at most for maxBatchDelay.
func (s *Sink) waitUntilIdle(ctx context.Context) {
	last := uint64(0)
	for range maxBatchDelay / idleTimeout {
		s.mu.Lock()
		now := s.appended
		s.mu.Unlock()
		if now == last {
			return
		}
		last = now

		select {
		case <-ctx.Done():
			return
		case <-time.After(idleTimeout):
		}
	}
}

// close rejects further samples, and makes one attempt to send the pending ones.
func (s *Sink) close() {
	s.mu.Lock()
	s.closing = true
	s.mu.Unlock()

	ctx, cancel := context.WithTimeout(context.Background(), maxBackoff)
	defer cancel()
	if err := s.trySend(ctx); err != nil {
		s.log.Warn("samples lost at shutdown", "err", err)
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	close(s.attempt)
	s.attempt = make(chan struct{})
}

// trySend sends the pending samples. After a temporary error they remain pending.
func (s *Sink) trySend(ctx context.Context) error {
	s.mu.Lock()
	list := s.pending
	s.mu.Unlock()
	if len(list) == 0 {
		return nil
	}

	err := s.send(ctx, list)
	if consumererror.IsPermanent(err) {
		s.log.Warn("samples dropped: the next component rejects them", "samples", len(list), "err", err)
		err = nil
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.err = err
	if err == nil {
		s.sent += uint64(len(list))
		s.pending = append([]Point(nil), s.pending[len(list):]...)
	}

	close(s.attempt)
	s.attempt = make(chan struct{})
	return err
}
