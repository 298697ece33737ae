package store

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/vfs"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
)

// A Journal keeps a copy on disk of the spans that a sampler has in memory. After a crash the next
// process replays them to its sampler, with their Origin.
//
//	spans ─► queue ─► sampler
//	          └──► removed after the hold, or when the sampler has stopped
//
// Invariant: kill -9 loses no span that arrived less than the hold ago, or that the Tracker reports
// as undecided, unless it was cancelled.
//
// Limitation: spans that the sampler forwarded in the seconds before a crash are forwarded twice.
type Journal struct {
	// Limiter may reject new spans, which would stay in memory for the time hold. It is set before
	// Run, and may be nil.
	Limiter interface {
		Admit(d ptrace.Traces, hold time.Duration) error
	}

	// Tracker tracks the spans in the sampler. It is set before Run, and may be nil.
	Tracker SpanTracker

	cfg   queue.Config
	gate  *otel.Gate // for senders
	next  *otel.Gate // to the sampler
	hold  atomic.Int64
	queue atomic.Pointer[journalQueue] // set by Run
}

// NewJournal returns a Journal in dir that forwards to the sampler behind next.
func NewJournal(dir string, log *slog.Logger, next *otel.Gate) *Journal {
	j := &Journal{cfg: queue.Config{FS: vfs.OS(), Dir: dir, Log: log}, gate: otel.NewGate(next.Name()), next: next}
	j.gate.SetNeeds(next.FindNeeds)
	j.gate.SetDemand(next.FindDemand)
	return j
}

// Hold sets the maximum time for which the sampler keeps a span.
func (j *Journal) Hold(d time.Duration) { j.hold.Store(int64(d)) }

// Gate returns the Gate that accepts spans for the Journal.
func (j *Journal) Gate() *otel.Gate { return j.gate }

// ExtractOrigin returns the Origin under which the spans of a request are stored and sampled.
func (j *Journal) ExtractOrigin(ctx context.Context) otel.Origin {
	return j.next.FindNeeds(wire.Traces).ExtractOrigin(ctx)
}

// Run accepts spans until ctx is done. Then it calls stopSampler, which must return once the
// sampler has forwarded all its spans.
func (j *Journal) Run(ctx context.Context, stopSampler func()) (err error) {
	q := openJournalQueue(ctx, j.cfg, j.Tracker)
	if q == nil {
		j.gate.Close()
		stopSampler()
		return nil
	}
	defer func() { err = q.close() }()

	j.queue.Store(q)
	q.loadTombstones()

	group := supervise.NewGroup(ctx)
	defer group.Wait()
	group.Go(func() { q.run(ctx) })

	// The spans of the previous process reach the sampler before new spans.
	uncancelled := context.WithoutCancel(ctx)
	q.replay(uncancelled, func(ctx context.Context, d ptrace.Traces) error {
		if j.Tracker != nil && d.SpanCount() > 0 {
			j.Tracker.NoteReplayed(j.ExtractOrigin(ctx), d)
		}
		return j.appendAndForward(ctx, q, d)
	})

	j.gate.Open(otel.Input{Traces: func(ctx context.Context, d ptrace.Traces) error {
		if j.Limiter != nil {
			if err := j.Limiter.Admit(d, time.Duration(j.hold.Load())); err != nil {
				return err
			}
		}
		return j.appendAndForward(ctx, q, d)
	}})
	q.expire(ctx)

	j.gate.Close()
	stopSampler()
	q.clear(uncancelled)
	return nil
}

// appendAndForward writes spans to the queue, and forwards them to the sampler.
func (j *Journal) appendAndForward(ctx context.Context, q *journalQueue, d ptrace.Traces) error {
	if d.SpanCount() == 0 {
		return nil
	}

	if err := q.appendSpans(ctx, j.ExtractOrigin(ctx), d, time.Duration(j.hold.Load())); err != nil {
		return err
	}
	return j.next.Traces(ctx, d)
}

// Cancel records that another node has stored spans, so that they are not replayed. If that fails,
// a crash duplicates them. It must not be called after the stopSampler function of Run has
// returned.
func (j *Journal) Cancel(o otel.Origin, spans []ptrace.Traces) {
	if q := j.queue.Load(); q != nil {
		_ = q.cancel(o, spans)
	}
}
