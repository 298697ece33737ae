package otel

import (
	"context"
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/otel/wire"
	"github.com/divvy-collector/divvy/queue"
)

// An entry is what a record of a backlog says.
//
//	kind m, l, t   | request of OTLP in protobuf |
//	kind M, L, T   | length uvarint | origin | request of OTLP in protobuf |
//
// MinTime of the record is when it was written, MaxTime until when it may wait for others.
type entry struct {
	wire.Request
	origin origin
}

// lowerCase is the bit that the kind of a record has unless there is an origin.
const lowerCase = 'a' - 'A'

// decodeEntry reads a record.
func decodeEntry(rec queue.Record) (entry, error) {
	e := entry{Request: wire.Request{Signal: wire.Signal(rec.Kind | lowerCase), Items: int(rec.Items), Body: rec.Payload}}
	if !slices.Contains(wire.Signals[:], e.Signal) {
		return e, fmt.Errorf("read a record: its kind is %d", rec.Kind)
	}
	if rec.Kind&lowerCase == 0 {
		text, n := protowire.ConsumeBytes(rec.Payload)
		if n < 0 {
			return e, fmt.Errorf("read the origin of a record: %w", protowire.ParseError(n))
		}
		e.origin, e.Body = origin(text), rec.Payload[n:]
	}
	return e, nil
}

// joinRecords returns one entry of records that can be read, and have one kind and origin.
func joinRecords(recs []queue.Record) entry {
	return joinRecordsInto(recs, func(size int) []byte { return make([]byte, 0, size) })
}

// joinRecordsInto is like joined, and calls allocate for the body of several records.
func joinRecordsInto(recs []queue.Record, allocate func(size int) []byte) entry {
	all, _ := decodeEntry(recs[0])
	if len(recs) == 1 {
		return all
	}
	size := 0
	for _, rec := range recs {
		size += len(rec.Payload)
	}
	all.Body, all.Items = allocate(size), 0
	for _, rec := range recs {
		e, _ := decodeEntry(rec)
		all.Body, all.Items = append(all.Body, e.Body...), all.Items+e.Items
	}
	return all
}

// encodeRecord returns e as a record with the lane and the times of head.
func (e entry) encodeRecord(head queue.Record) queue.Record {
	head.Kind, head.Items, head.Payload = uint8(e.Signal), uint32(e.Items), e.Body
	if e.origin != "" {
		head.Kind &^= lowerCase
		head.Payload = append(protowire.AppendString(nil, string(e.origin)), e.Body...)
	}
	return head
}

// encodeRecords is record for e in parts that have at most so many items, and fit into the log.
func (e entry) encodeRecords(head queue.Record, items int) []queue.Record {
	if e.Items > items || len(e.Body) > maxRecord {
		if h := e.Halve(); len(h) == 2 {
			return append(entry{h[0], e.origin}.encodeRecords(head, items), entry{h[1], e.origin}.encodeRecords(head, items)...)
		}
	}
	return []queue.Record{e.encodeRecord(head)}
}

// remainingWait returns how long a record may still wait, also if the clock was set back.
func remainingWait(rec queue.Record) time.Duration {
	return time.Duration(rec.MaxTime-max(rec.MinTime, time.Now().UnixMilli())) * time.Millisecond
}

// A Batch tells a Store which data to send together. It travels in their context, so that
// they wait for each other on disk and not in a processor.
type Batch struct {
	Number   uint64        // the same for data that belong together
	Wait     time.Duration // for the rest of them; 0: these are the last
	MaxItems int           // of a request; 0: no limit
}

type batchKey struct{}

// WithBatch returns the context of data that are part of b.
func WithBatch(ctx context.Context, b Batch) context.Context {
	return context.WithValue(ctx, batchKey{}, b)
}
