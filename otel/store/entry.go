package store

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/otel"
	"github.com/divvy-collector/divvy/otel/wire"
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
	origin otel.Origin
}

// maxRecord is the size in bytes above which a request is split: half the limit of package queue.
const maxRecord = 32 << 20

// lowerCase is the bit that is set in the kind of a record without an origin.
const lowerCase = 'a' - 'A'

// decodeEntry decodes a record. The entry shares its payload.
func decodeEntry(rec queue.Record) (entry, error) {
	e := entry{
		Signal: wire.Signal(rec.Kind | lowerCase),
		Items:  int(rec.Items),
		Body:   rec.Payload,
	}
	if !slices.Contains(wire.Signals[:], e.Signal) {
		return e, fmt.Errorf("read a record: unknown kind %d", rec.Kind)
	}

	if rec.Kind&lowerCase == 0 {
		text, n := protowire.ConsumeBytes(rec.Payload)
		if n < 0 {
			return e, fmt.Errorf("read the origin of a record: %w", protowire.ParseError(n))
		}
		e.origin = otel.Origin(text)
		e.Body = rec.Payload[n:]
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

	all.Body = allocate(size)
	all.Items = 0
	for _, rec := range recs {
		e, _ := decodeEntry(rec)
		all.Body = append(all.Body, e.Body...)
		all.Items += e.Items
	}
	return all
}

// encode returns e as a record with the lane and the times of head.
func (e entry) encode(head queue.Record) queue.Record {
	head.Kind = uint8(e.Signal)
	head.Items = uint32(e.Items)
	head.Payload = e.Body

	if e.origin != "" {
		head.Kind &^= lowerCase
		head.Payload = append(protowire.AppendString(nil, string(e.origin)), e.Body...)
	}
	return head
}

// encodeParts is like encode, but splits e into records of at most the given number of
// items and maxRecord bytes.
func (e entry) encodeParts(head queue.Record, items int) []queue.Record {
	return e.encodeWithin(head, items, maxRecord)
}

// encodeWithin is like encodeParts with a lower limit of bytes.
func (e entry) encodeWithin(head queue.Record, items, bytes int) []queue.Record {
	if e.Items > items || len(e.Body) > min(bytes, maxRecord) {
		if h := e.Halve(); len(h) == 2 {
			first := entry{h[0], e.origin}.encodeWithin(head, items, bytes)
			second := entry{h[1], e.origin}.encodeWithin(head, items, bytes)
			return append(first, second...)
		}
	}
	return []queue.Record{e.encode(head)}
}

// remainingWait returns the time until the MaxTime of a record. Setting the clock back does not
// extend it beyond the original wait.
func remainingWait(rec queue.Record) time.Duration {
	return time.Duration(rec.MaxTime-max(rec.MinTime, time.Now().UnixMilli())) * time.Millisecond
}
