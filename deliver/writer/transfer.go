package writer

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/divvy-collector/divvy/deliver/account"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A backlog is sent as a stream of batches, and a batch as fragments, one per request:
//
//	request = | version byte | length uvarint | header in JSON | fragment |
//	batch   = records, each: | kind | lane | lanes | items | min | max | written | barrier | length | payload |
//
// The numbers of a record are varints. A request with Batch 0 only checks whether the peer would
// accept the stream. The response to the last fragment of a batch confirms that it is synced.
const (
	transferVersion = 1

	// The cluster accepts requests of up to 1 MiB.
	maxFragment = 1<<20 - 16<<10 // bytes; the rest of a request is for its header

	// The recipient holds a batch in memory. Export ends one at 32 MiB at the latest, and the rest is room for
	// its last record and the numbers.
	maxBatch = 128 << 20 // bytes

	// Peers reject any other length, so this is part of the format.
	streamIDLength = 12

	// The first character of a stream's name indicates whether the stream takes part in the
	// cluster's delivery order. Items that the receiver rejects or fails on do not, since they
	// would block it.
	orderedPrefix, unorderedPrefix = "A", "U"
)

// A header describes one fragment.
type header struct {
	Queue       string `json:"queue"`           // the endpoint's key
	Destination string `json:"destination"`     // for 0.6.0: see Settings
	Stream      string `json:"stream"`          // random capital letters and digits
	Origin      string `json:"origin"`          // the node that has collected the records
	Sent        int64  `json:"sent"`            // Unix ms
	Batch       int    `json:"batch"`           // counts from 1
	Offset      int    `json:"offset"`          // of the fragment in the batch
	Total       int    `json:"total"`           // bytes of the batch
	Tried       int64  `json:"tried,omitempty"` // see deliver.Endpoint.SentUpTo; 0: unknown

	Account *account.Offer `json:"account,omitempty"` // salted with the queue's prefix and Stream; nil: the sender runs 0.6.0
}

var errTruncated = errors.New("it is truncated")

func encodeRequest(h header, fragment []byte) []byte {
	text, _ := json.Marshal(h) // it has only strings and numbers
	b := make([]byte, 0, 1+binary.MaxVarintLen32+len(text)+len(fragment))
	b = binary.AppendUvarint(append(b, transferVersion), uint64(len(text)))
	return append(append(b, text...), fragment...)
}

func decodeRequest(b []byte) (h header, fragment []byte, err error) {
	if len(b) == 0 || b[0] != transferVersion {
		return h, nil, errors.New("decode a backlog: its version is unknown")
	}

	size, n := binary.Uvarint(b[1:])
	if n <= 0 || size > uint64(len(b)-1-n) {
		return h, nil, fmt.Errorf("decode a backlog: %w", errTruncated)
	}

	body := b[1+n:]
	text, fragment := body[:size], body[size:]
	if err := json.Unmarshal(text, &h); err != nil {
		return h, nil, fmt.Errorf("decode a backlog: %w", err)
	}

	// The name becomes part of a path, so it must have no separators or dots.
	isValidName := len(h.Stream) == streamIDLength && strings.Trim(h.Stream, "ABCDEFGHIJKLMNOPQRSTUVWXYZ234567") == ""
	hasNegative := h.Batch < 0 || h.Offset < 0 || h.Total < 0
	switch {
	case !isValidName:
		return h, nil, errors.New("decode a backlog: its stream has an invalid name")
	case hasNegative || h.Total > maxBatch || h.Offset > h.Total-len(fragment):
		return h, nil, errors.New("decode a backlog: its fragment is out of bounds")
	}
	return h, fragment, nil
}

func encodeRecords(recs []queue.Record) []byte {
	size := 0
	for _, r := range recs {
		size += len(r.Payload) + 48 // an estimate of the nine varints
	}

	b := make([]byte, 0, size)
	for _, r := range recs {
		numbers := [...]int64{
			int64(r.Kind), int64(r.Lane), int64(r.Lanes), int64(r.Items),
			r.MinTime, r.MaxTime, r.Written, r.Barrier,
			int64(len(r.Payload)),
		}
		for _, n := range numbers {
			b = binary.AppendVarint(b, n)
		}
		b = append(b, r.Payload...)
	}
	return b
}

// decodeRecords is the inverse of encodeRecords. The payloads are parts of b.
func decodeRecords(b []byte) (recs []queue.Record, err error) {
	for len(b) > 0 {
		var f [9]int64
		for i := range f {
			number, n := binary.Varint(b)
			if n <= 0 {
				return nil, fmt.Errorf("decode a record: %w", errTruncated)
			}
			f[i] = number
			b = b[n:]
		}

		length := f[8]
		if length < 0 || length > int64(len(b)) {
			return nil, fmt.Errorf("decode a record: %w", errTruncated)
		}

		recs = append(recs, queue.Record{
			Kind:    uint8(f[0]),
			Lane:    uint16(f[1]),
			Lanes:   uint16(f[2]),
			Items:   uint32(f[3]),
			MinTime: f[4],
			MaxTime: f[5],
			Written: f[6],
			Barrier: f[7],
			Payload: b[:length:length],
		})
		b = b[length:]
	}
	return recs, nil
}
