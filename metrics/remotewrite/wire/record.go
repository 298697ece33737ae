package wire

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"

	"github.com/divvy-collector/divvy/deliver/queue"
)

// A Record is a queue record that is ready to be sent.
type Record struct {
	Kind uint8
	Body []byte // snappy block of a whole request
	Counts
}

// errUnknownFormat reports a queue record that this package did not write.
var errUnknownFormat = errors.New("record has an unknown format")

// OpenRecord parses a record written by Block.Compress or Join.
func OpenRecord(q queue.Record) (Record, error) {
	r := Record{Kind: q.Kind}
	b := q.Payload
	for _, field := range []*int{&r.Histograms, &r.Exemplars, &r.Metadata} {
		v, n := binary.Uvarint(b)
		if n <= 0 || v > math.MaxInt32 {
			return Record{}, errUnknownFormat
		}
		*field = int(v)
		b = b[n:]
	}

	if r.Kind < KindWrite1 || r.Kind > KindMetadata1 {
		return Record{}, errUnknownFormat
	}

	r.Samples = max(0, int(q.Items)-r.Histograms)
	r.Body = b
	return r, nil
}

// Merge combines list, which must be a single record or several of KindWrite1, into one request. It
// concatenates the snappy blocks without decoding them. This works because a block is a length
// followed by elements that only refer backwards, and concatenated protobuf messages form one
// message.
func Merge(list []Record) Record { return MergeInto(nil, list) }

// MergeInto is like Merge, and uses the memory of buffer for the body of several records.
func MergeInto(buffer []byte, list []Record) Record {
	if len(list) == 1 {
		return list[0]
	}

	sum := Record{Kind: list[0].Kind}
	total := uint64(0)
	size := binary.MaxVarintLen64
	for _, r := range list {
		n, _ := binary.Uvarint(r.Body)
		total += n
		size += len(r.Body)
		sum.Counts = sum.Counts.Plus(r.Counts)
	}

	sum.Body = appendVarint(slices.Grow(buffer[:0], size), total)
	for _, r := range list {
		_, head := binary.Uvarint(r.Body)
		sum.Body = append(sum.Body, r.Body[max(head, 0):]...)
	}
	return sum
}
