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

// An entry is the content of a record in a queue:
//
//	kind m, l, t   | request of OTLP in protobuf |
//	kind M, L, T   | length uvarint | origin | request of OTLP in protobuf |
//
// The record's MinTime is the time of writing. Its MaxTime is the deadline for joining it with
// others.
type entry struct {
	wire.Request
	origin origin
}

// lowerCase is the bit that is set in the kind of a record without an origin.
const lowerCase = 'a' - 'A'

// decodeEntry decodes a record. The entry shares its payload.
func decodeEntry(rec queue.Record) (entry, error) {
	e := entry{Request: wire.Request{Signal: wire.Signal(rec.Kind | lowerCase), Items: int(rec.Items), Body: rec.Payload}}
	if !slices.Contains(wire.Signals[:], e.Signal) {
		return e, fmt.Errorf("read a record: unknown kind %d", rec.Kind)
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

// joinRecords joins records into one entry. They must be valid, and have the same kind and origin.
func joinRecords(recs []queue.Record) entry {
	return joinRecordsInto(recs, func(size int) []byte { return make([]byte, 0, size) })
}

// joinRecordsInto is like joinRecords, and calls allocate for the body of several records.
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

// encodeRecords is like encodeRecord, but splits e into records of at most the given number of
// items and maxRecord bytes.
func (e entry) encodeRecords(head queue.Record, items int) []queue.Record {
	if e.Items > items || len(e.Body) > maxRecord {
		if h := e.Halve(); len(h) == 2 {
			return append(entry{h[0], e.origin}.encodeRecords(head, items), entry{h[1], e.origin}.encodeRecords(head, items)...)
		}
	}
	return []queue.Record{e.encodeRecord(head)}
}

// remainingWait returns the time until the MaxTime of a record. Setting the clock back does not
// extend it beyond the original wait.
func remainingWait(rec queue.Record) time.Duration {
	return time.Duration(rec.MaxTime-max(rec.MinTime, time.Now().UnixMilli())) * time.Millisecond
}

// A Batch identifies data that a Store sends together. It is passed in the context, so that the
// batch fills on disk and not in a processor.
type Batch struct {
	Number   uint64        // the same for all parts of a batch
	Wait     time.Duration // for the remaining parts; 0: this is the last
	MaxItems int           // of a request; 0: no limit
}

type batchKey struct{}

// WithBatch returns a context for data that is part of b.
func WithBatch(ctx context.Context, b Batch) context.Context {
	return context.WithValue(ctx, batchKey{}, b)
}
