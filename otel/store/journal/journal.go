// Package journal stores the spans of an otel.Journal on disk.
//
// A [Queue] is used in this order: Open, LoadTombstones, Replay, Expire, Clear, Close. Run runs
// concurrently, and must return before Close. Append and Cancel may be called from any goroutine
// until Clear.
package journal

import (
	"context"
	"iter"
	"log/slog"
	"time"

	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/otel/connect"
	"github.com/divvy-collector/divvy/otel/store/record"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// A Tracker tracks the spans in a sampler.
type Tracker interface {
	NoteReplayed(ptrace.Traces) // called before spans are replayed
	FindOldest() time.Time      // the arrival of the oldest undecided span, or the current time
}

// A Queue holds spans until they expire or are cancelled.
type Queue struct {
	records *queue.Queue
	log     *slog.Logger
	tracker Tracker // may be nil

	cancelled tombstones // of the previous process; nil after Replay
	pending   []uint64   // the record that Expire has read and not acknowledged, if any
}

// Open opens the queue. It retries, because the previous process may still hold the lock, and
// returns nil when ctx is done.
func Open(ctx context.Context, cfg queue.Config, tracker Tracker) *Queue {
	for logged := false; ; logged = true {
		records, err := queue.Open(cfg)
		if err == nil {
			return &Queue{records: records, log: cfg.Log, tracker: tracker}
		}
		if !logged {
			cfg.Log.Error("cannot open the journal of spans, trying again", "err", err)
		}

		select {
		case <-time.After(time.Second):
		case <-ctx.Done():
			return nil
		}
	}
}

// LoadTombstones reads the cancellations of the previous process for Replay. It must precede Run.
func (q *Queue) LoadTombstones() { q.cancelled = readTombstones(q.records) }

// Run does the background work of the underlying queue until ctx is done.
func (q *Queue) Run(ctx context.Context) { q.records.Run(ctx) }

// Close closes the files. The next process replays the remaining spans.
func (q *Queue) Close() error { return q.records.Close() }

// Append writes spans that are kept at least for the time hold.
func (q *Queue) Append(ctx context.Context, d ptrace.Traces, hold time.Duration) error {
	body, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(d)
	if err != nil {
		return consumererror.NewPermanent(err)
	}

	now := time.Now().UnixMilli()
	head := queue.Record{MinTime: now, MaxTime: now + hold.Milliseconds()}
	e := record.Entry{Signal: wire.Traces, Items: d.SpanCount(), Body: body}

	write := q.records.Append
	if telemetry.HasSender(ctx) {
		write = q.records.AppendToDisk
	}
	return write(e.EncodeParts(head, e.Items)...)
}

// Cancel writes a tombstone, so that spans are not replayed.
func (q *Queue) Cancel(spans []ptrace.Traces) error {
	now := time.Now().UnixMilli()
	return q.records.Append(queue.Record{
		Kind:    tombstoneKind,
		MinTime: now,
		MaxTime: now,
		Payload: encodeTombstone(spans, q.records.End()),
	})
}

// Replay passes the spans of the previous process to consume, unless they are cancelled. It
// acknowledges their records, so consume must append the spans again to keep them.
func (q *Queue) Replay(ctx context.Context, consume func(context.Context, ptrace.Traces) error) {
	cancelled := q.cancelled
	q.cancelled = nil

	for e := range readRemaining(ctx, q.records) {
		replayed := connect.Consumers{Traces: func(ctx context.Context, d ptrace.Traces) error {
			cancelled.removeSpans(d, e.Seq)
			if q.tracker != nil {
				q.tracker.NoteReplayed(d)
			}
			return consume(ctx, d)
		}}

		if err := replayed.Decode(ctx, wire.Request{Signal: wire.Traces, Body: e.Payload}); err != nil {
			q.log.Warn("the sampler has rejected spans of the previous process; they are dropped",
				"spans", e.Items, "err", err)
		}
		q.records.Ack(e.Seq)
	}
}

// arrivalDelay is the time that spans may take from the queue to the sampler.
const arrivalDelay = 500 * time.Millisecond

// Expire acknowledges each record after its hold, once the sampler has no undecided span that old.
// It returns when ctx is done.
func (q *Queue) Expire(ctx context.Context) {
	var oldest time.Time
	for {
		e, err := q.records.Next(ctx)
		if err != nil {
			return
		}

		arrival := time.UnixMilli(e.MinTime).Add(arrivalDelay)
		for wait := record.RemainingWait(e.Record); ; wait = arrivalDelay {
			if !backoff.Sleep(ctx, wait) {
				q.pending = []uint64{e.Seq}
				return
			}

			if q.tracker != nil && !oldest.After(arrival) {
				oldest = q.tracker.FindOldest()
			}
			isDecided := q.tracker == nil || oldest.After(arrival)
			clockWasSetBack := time.Now().UnixMilli() < e.MinTime
			if isDecided || clockWasSetBack {
				break
			}
		}

		q.records.Ack(e.Seq)
	}
}

// Clear acknowledges all records. Expire must have returned.
func (q *Queue) Clear(ctx context.Context) {
	q.records.Ack(q.pending...)
	for e := range readRemaining(ctx, q.records) {
		q.records.Ack(e.Seq)
	}
}

// readRemaining yields the records that are in the queue now. It appends an empty record to mark
// their end, since Next would block for ever if the last of them is damaged.
func readRemaining(ctx context.Context, records *queue.Queue) iter.Seq[queue.Entry] {
	return func(yield func(queue.Entry) bool) {
		end := records.End()
		if err := records.Append(queue.Record{Kind: uint8(wire.Traces)}); err != nil {
			return
		}

		for {
			e, err := records.Next(ctx)
			if err != nil {
				return
			}
			if !yield(e) || e.Seq >= end {
				return
			}
		}
	}
}
