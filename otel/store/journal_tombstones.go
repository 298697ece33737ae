package store

import (
	"encoding/binary"
	"math"
	"slices"

	"github.com/cespare/xxhash/v2"
	"go.opentelemetry.io/collector/pdata/ptrace"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/otel"
)

// A tombstone is a record of a Journal that cancels spans of the records before the sequence number
// end.
//
//	kind x | tag of field 1000 | length uvarint | end uint64 | hash of a span uint64 | ... |
//
// OTLP has no such field, so versions without tombstones read a request without spans.
const (
	tombstoneKind  = 'x'
	tombstoneField = 1000
)

func hashSpan(o otel.Origin, s ptrace.Span) uint64 {
	trace := s.TraceID()
	span := s.SpanID()

	b := make([]byte, 0, 128)
	b = append(b, trace[:]...)
	b = append(b, span[:]...)
	b = binary.LittleEndian.AppendUint64(b, uint64(s.StartTimestamp()))
	b = binary.LittleEndian.AppendUint64(b, uint64(s.EndTimestamp()))
	b = append(b, s.Name()...)
	return xxhash.Sum64(append(b, o...))
}

func encodeTombstone(o otel.Origin, list []ptrace.Traces, end uint64) []byte {
	body := binary.LittleEndian.AppendUint64(nil, end)
	for _, d := range list {
		for _, resource := range d.ResourceSpans().All() {
			for _, scope := range resource.ScopeSpans().All() {
				for _, span := range scope.Spans().All() {
					body = binary.LittleEndian.AppendUint64(body, hashSpan(o, span))
				}
			}
		}
	}

	return protowire.AppendBytes(protowire.AppendTag(nil, tombstoneField, protowire.BytesType), body)
}

// tombstones has the ends of the tombstones for each hash of a span, in order.
type tombstones map[uint64][]uint64

// readTombstones returns the tombstones of a queue that does not run yet. It skips invalid ones.
func readTombstones(log *queue.Queue) tombstones {
	all := tombstones{}
	log.Last(math.MaxInt64, func(rec queue.Record) {
		_, _, n := protowire.ConsumeTag(rec.Payload)
		if rec.Kind != tombstoneKind || n < 0 {
			return
		}

		body, _ := protowire.ConsumeBytes(rec.Payload[n:])
		for i := 8; i+8 <= len(body); i += 8 {
			hash := binary.LittleEndian.Uint64(body[i:])
			all[hash] = append(all[hash], binary.LittleEndian.Uint64(body))
		}
	})

	for _, ends := range all {
		slices.Sort(ends)
	}
	return all
}

// removeSpans removes the cancelled spans from d, which is the record seq. Each hash in a
// tombstone cancels one span, so a span that has left and returned is kept.
func (t tombstones) removeSpans(o otel.Origin, d ptrace.Traces, seq uint64) {
	isCancelled := func(s ptrace.Span) bool {
		hash := hashSpan(o, s)
		i, _ := slices.BinarySearch(t[hash], seq+1)
		if i == len(t[hash]) {
			return false
		}

		t[hash] = t[hash][i+1:]
		return true
	}

	d.ResourceSpans().RemoveIf(func(resource ptrace.ResourceSpans) bool {
		resource.ScopeSpans().RemoveIf(func(scope ptrace.ScopeSpans) bool {
			scope.Spans().RemoveIf(isCancelled)
			return scope.Spans().Len() == 0
		})
		return resource.ScopeSpans().Len() == 0
	})
}
