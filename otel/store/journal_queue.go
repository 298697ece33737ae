package store

import (
	"context"
	"iter"
	"log/slog"
	"time"

	"go.opentelemetry.io/collector/consumer/consumererror"
	"go.opentelemetry.io/collector/pdata/ptrace"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// A SpanTracker tracks the spans in a sampler.
type SpanTracker interface {
	NoteReplayed(otel.Origin, ptrace.Traces) // called before spans are replayed
	FindOldest() time.Time                   // the arrival of the oldest undecided span, or the current time
}

// A journalQueue holds the spans of a Journal until they expire or are cancelled. A record is a
// request of OTLP after otel.Origin.Prepend, so versions without origins can replay it too.
//
// It is used in this order: loadTombstones, replay, expire, clear, close. The method run runs
// concurrently, and must return before close. Any goroutine may call appendSpans and cancel until clear.
type journalQueue struct {
	records *queue.Queue
	log     *slog.Logger
	tracker SpanTracker // may be nil

	cancelled tombstones // of the previous process; nil after replay
	pending   []uint64   // the record that expire has read and not acknowledged, if any
}

// openJournalQueue opens the queue. It retries, because the previous process may still hold the
// lock, and returns nil when ctx is done.
func openJournalQueue(ctx context.Context, cfg queue.Config, tracker SpanTracker) *journalQueue {
	for logged := false; ; logged = true {
		records, err := queue.Open(cfg)
		if err == nil {
			return &journalQueue{records: records, log: cfg.Log, tracker: tracker}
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

// loadTombstones reads the cancellations of the previous process for replay. It must precede run.
func (q *journalQueue) loadTombstones() { q.cancelled = readTombstones(q.records) }

// run does the background work of the underlying queue until ctx is done.
func (q *journalQueue) run(ctx context.Context) { q.records.Run(ctx) }

// close closes the files. The next process replays the remaining spans.
func (q *journalQueue) close() error { return q.records.Close() }

// appendSpans writes spans that are kept at least for the time hold.
func (q *journalQueue) appendSpans(ctx context.Context, o otel.Origin, d ptrace.Traces, hold time.Duration) error {
	body, err := (&ptrace.ProtoMarshaler{}).MarshalTraces(d)
	if err != nil {
		return consumererror.NewPermanent(err)
	}

	now := time.Now().UnixMilli()
	head := queue.Record{MinTime: now, MaxTime: now + hold.Milliseconds()}
	e := entry{Signal: wire.Traces, Items: d.SpanCount(), Body: body}
	records := e.encodeParts(head, e.Items)
	for i := range records {
		records[i].Payload = o.Prepend(records[i].Payload)
	}

	write := q.records.Append
	if telemetry.HasSender(ctx) {
		write = q.records.AppendToDisk
	}
	return write(records...)
}

// cancel writes a tombstone, so that spans are not replayed.
func (q *journalQueue) cancel(o otel.Origin, spans []ptrace.Traces) error {
	now := time.Now().UnixMilli()
	return q.records.Append(queue.Record{
		Kind:    tombstoneKind,
		MinTime: now,
		MaxTime: now,
		Payload: encodeTombstone(o, spans, q.records.End()),
	})
}

// replay passes the spans of the previous process to consume, unless they are cancelled. It
// acknowledges their records, so consume must append the spans again to keep them.
func (q *journalQueue) replay(ctx context.Context, consume func(context.Context, ptrace.Traces) error) {
	cancelled := q.cancelled
	q.cancelled = nil

	for e := range readRemaining(ctx, q.records) {
		o, body := otel.CutOrigin(e.Payload)
		replayed := otel.Input{Traces: func(ctx context.Context, d ptrace.Traces) error {
			cancelled.removeSpans(o, d, e.Seq)
			return consume(o.Restore(ctx), d)
		}}

		if err := replayed.Decode(ctx, wire.Request{Signal: wire.Traces, Body: body}); err != nil {
			q.log.Warn("the sampler has rejected spans of the previous process; they are dropped",
				"spans", e.Items, "err", err)
		}
		q.records.Ack(e.Seq)
	}
}

// arrivalDelay is the time that spans may take from the queue to the sampler.
const arrivalDelay = 500 * time.Millisecond

// expire acknowledges each record after its hold, once the sampler has no undecided span that old.
// It returns when ctx is done.
func (q *journalQueue) expire(ctx context.Context) {
	var oldest time.Time
	for {
		e, err := q.records.Next(ctx)
		if err != nil {
			return
		}

		arrival := time.UnixMilli(e.MinTime).Add(arrivalDelay)
		for wait := remainingWait(e.Record); ; wait = arrivalDelay {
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

// clear acknowledges all records. It must follow the return of expire.
func (q *journalQueue) clear(ctx context.Context) {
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
