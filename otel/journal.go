package otel

import (
	"context"
	"iter"
	"log/slog"
	"sync/atomic"
	"time"

	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/internal/backoff"
	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/internal/writer"
	"github.com/divvy-collector/divvy/otel/internal/record"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/queue"
	"github.com/divvy-collector/divvy/vfs"
)

// A Journal keeps a copy on disk of the spans that a sampler has in memory. After a crash the next
// process replays them to its sampler.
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
	Tracker interface {
		NoteReplayed(ptrace.Traces) // called before spans are replayed
		FindOldest() time.Time      // the arrival of the oldest undecided span, or the current time
	}

	cfg  queue.Config
	gate *Gate // for senders
	next *Gate // to the sampler
	hold atomic.Int64
	log  atomic.Pointer[queue.Log] // set by Run
}

// NewJournal returns a Journal in dir that forwards to the sampler behind next.
func NewJournal(dir string, log *slog.Logger, next *Gate) *Journal {
	return &Journal{cfg: queue.Config{FS: vfs.OS(), Dir: dir, Log: log}, gate: NewGate(next.name), next: next}
}

// Hold sets the maximum time for which the sampler keeps a span.
func (j *Journal) Hold(d time.Duration) { j.hold.Store(int64(d)) }

// Gate returns the Gate that accepts spans for the Journal.
func (j *Journal) Gate() *Gate { return j.gate }

// Run accepts spans until ctx is done. Then it calls stopSampler, which must return once the
// sampler has forwarded all its spans.
func (j *Journal) Run(ctx context.Context, stopSampler func()) (err error) {
	log := j.openQueue(ctx)
	if log == nil {
		j.gate.Close()
		stopSampler()
		return nil
	}
	defer func() { err = log.Close() }()
	j.log.Store(log)
	cancelled := readTombstones(log)
	in := Input{Traces: func(ctx context.Context, d ptrace.Traces) error { return j.appendAndForward(ctx, log, d) }}
	group := supervise.NewGroup(ctx)
	defer group.Wait()
	group.Go(func() { log.Run(ctx) })
	uncancelled := context.WithoutCancel(ctx)
	j.replaySpans(uncancelled, log, in, cancelled)
	j.gate.Open(Input{Traces: func(ctx context.Context, d ptrace.Traces) error {
		if j.Limiter != nil {
			if err := j.Limiter.Admit(d, time.Duration(j.hold.Load())); err != nil {
				return err
			}
		}
		return in.Traces(ctx, d)
	}})
	pending := j.expireRecords(ctx, log)
	j.gate.Close()
	stopSampler()
	log.Ack(pending...)
	for e := range readRemaining(uncancelled, log) {
		log.Ack(e.Seq)
	}
	return nil
}

// openQueue opens the queue. It retries, because the previous process may still hold the lock, and
// returns nil when ctx is done.
func (j *Journal) openQueue(ctx context.Context) *queue.Log {
	for logged := false; ; logged = true {
		log, err := queue.Open(j.cfg)
		if err == nil {
			return log
		}
		if !logged {
			j.cfg.Log.Error("cannot open the journal of spans, trying again", "err", err)
		}
		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return nil
		}
	}
}

// appendAndForward writes spans to the queue, and forwards them to the sampler.
func (j *Journal) appendAndForward(ctx context.Context, log *queue.Log, d ptrace.Traces) error {
	if d.SpanCount() == 0 {
		return nil
	}
	body, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(d)
	if err != nil {
		return consumererror.NewPermanent(err)
	}
	now, e := time.Now().UnixMilli(), record.Entry{Request: wire.Request{Signal: wire.Traces, Items: d.SpanCount(), Body: body}}
	write := log.Append
	if writer.HasRetryingSender(ctx) {
		write = log.AppendToDisk
	}
	if err := write(e.EncodeParts(queue.Record{MinTime: now, MaxTime: now + time.Duration(j.hold.Load()).Milliseconds()}, e.Items)...); err != nil {
		return err
	}
	return j.next.Traces(ctx, d)
}

// Cancel records that another node has stored spans, so that they are not replayed. If that fails,
// a crash duplicates them. It must not be called after the stopSampler function of Run has
// returned.
func (j *Journal) Cancel(spans []ptrace.Traces) {
	if log, now := j.log.Load(), time.Now().UnixMilli(); log != nil {
		_ = log.Append(queue.Record{Kind: tombstoneKind, MinTime: now, MaxTime: now, Payload: encodeTombstone(spans, log.End())})
	}
}

// replaySpans passes the spans of the previous process to in, unless they are cancelled.
func (j *Journal) replaySpans(ctx context.Context, log *queue.Log, in Input, cancelled tombstones) {
	for e := range readRemaining(ctx, log) {
		replayed := Input{Traces: func(ctx context.Context, d ptrace.Traces) error {
			if cancelled.removeSpans(d, e.Seq); j.Tracker != nil {
				j.Tracker.NoteReplayed(d)
			}
			return in.Traces(ctx, d)
		}}
		if err := replayed.Decode(ctx, wire.Request{Signal: wire.Traces, Body: e.Payload}); err != nil {
			j.cfg.Log.Warn("the sampler has rejected spans of the previous process; they are dropped", "spans", e.Items, "err", err)
		}
		log.Ack(e.Seq)
	}
}

// arrivalDelay is the time that spans may take from the queue to the sampler.
const arrivalDelay = 500 * time.Millisecond

// expireRecords acknowledges each record after its hold, once the sampler has no undecided span
// that old. When ctx is done it returns the record that it has read and not acknowledged, if any.
func (j *Journal) expireRecords(ctx context.Context, log *queue.Log) (pending []uint64) {
	var oldest time.Time
	for {
		e, err := log.Next(ctx)
		if err != nil {
			return nil
		}
		arrival := time.UnixMilli(e.MinTime).Add(arrivalDelay)
		for wait := record.RemainingWait(e.Record); ; wait = arrivalDelay {
			if !backoff.Sleep(ctx, wait) {
				return []uint64{e.Seq}
			}
			if j.Tracker != nil && !oldest.After(arrival) {
				oldest = j.Tracker.FindOldest()
			}
			if j.Tracker == nil || oldest.After(arrival) || time.Now().UnixMilli() < e.MinTime { // the clock was set back
				break
			}
		}
		log.Ack(e.Seq)
	}
}

// readRemaining yields the records that are in the queue now. It appends an empty record to mark
// their end, since Next would block for ever if the last of them is damaged.
func readRemaining(ctx context.Context, log *queue.Log) iter.Seq[queue.Entry] {
	return func(yield func(queue.Entry) bool) {
		end := log.End()
		for err := log.Append(queue.Record{Kind: uint8(wire.Traces)}); err == nil; {
			var e queue.Entry
			if e, err = log.Next(ctx); err == nil && (!yield(e) || e.Seq >= end) {
				return
			}
		}
	}
}
