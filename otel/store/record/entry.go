// Package record defines how OTLP requests and the metadata of their senders are stored as records
// of package queue.
package record

import (
	"fmt"
	"slices"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/otel/wire"
)

// An Entry is the content of a record in a queue:
//
//	kind m, l, t   | request of OTLP in protobuf |
//	kind M, L, T   | length uvarint | origin | request of OTLP in protobuf |
//
// The record's MinTime is the time of writing. Its MaxTime is the deadline for joining it with
// others.
type Entry struct {
	wire.Request
	Origin Origin
}

// maxRecord is the size in bytes above which a request is split: half the limit of package queue.
const maxRecord = 32 << 20

// lowerCase is the bit that is set in the kind of a record without an origin.
const lowerCase = 'a' - 'A'

// Decode decodes a record. The entry shares its payload.
func Decode(rec queue.Record) (Entry, error) {
	e := Entry{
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
		e.Origin = Origin(text)
		e.Body = rec.Payload[n:]
	}
	return e, nil
}

// Join joins records into one entry. They must be valid, and have the same kind and origin.
func Join(recs []queue.Record) Entry {
	return JoinInto(recs, func(size int) []byte { return make([]byte, 0, size) })
}

// JoinInto is like Join, and calls allocate for the body of several records.
func JoinInto(recs []queue.Record, allocate func(size int) []byte) Entry {
	all, _ := Decode(recs[0])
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
		e, _ := Decode(rec)
		all.Body = append(all.Body, e.Body...)
		all.Items += e.Items
	}
	return all
}

// Encode returns e as a record with the lane and the times of head.
func (e Entry) Encode(head queue.Record) queue.Record {
	head.Kind = uint8(e.Signal)
	head.Items = uint32(e.Items)
	head.Payload = e.Body

	if e.Origin != "" {
		head.Kind &^= lowerCase
		head.Payload = append(protowire.AppendString(nil, string(e.Origin)), e.Body...)
	}
	return head
}

// EncodeParts is like Encode, but splits e into records of at most the given number of
// items and maxRecord bytes.
func (e Entry) EncodeParts(head queue.Record, items int) []queue.Record {
	return e.EncodeWithin(head, items, maxRecord)
}

// EncodeWithin is like EncodeParts with a lower limit of bytes.
func (e Entry) EncodeWithin(head queue.Record, items, bytes int) []queue.Record {
	if e.Items > items || len(e.Body) > min(bytes, maxRecord) {
		if h := e.Halve(); len(h) == 2 {
			first := Entry{h[0], e.Origin}.EncodeWithin(head, items, bytes)
			second := Entry{h[1], e.Origin}.EncodeWithin(head, items, bytes)
			return append(first, second...)
		}
	}
	return []queue.Record{e.Encode(head)}
}

// RemainingWait returns the time until the MaxTime of a record. Setting the clock back does not
// extend it beyond the original wait.
func RemainingWait(rec queue.Record) time.Duration {
	return time.Duration(rec.MaxTime-max(rec.MinTime, time.Now().UnixMilli())) * time.Millisecond
}
