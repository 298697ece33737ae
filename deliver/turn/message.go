package turn

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// A Word is the message in which a node announces the head of one queue.
type Word struct {
	Log  string    // name of the queue, which is the same on all nodes
	Head time.Time // write time of its oldest record; zero: no significant backlog
}

// A message is in the protobuf wire format, so that fields of newer versions are skipped:
//
//	message = 1 queue, 2 head (Unix ms; left out if zero)
const (
	fieldLog  = 1
	fieldHead = 2
)

// Encode returns the wire format of w.
func Encode(w Word) []byte {
	b := protowire.AppendTag(nil, fieldLog, protowire.BytesType)
	b = protowire.AppendString(b, w.Log)

	if !w.Head.IsZero() {
		b = protowire.AppendTag(b, fieldHead, protowire.VarintType)
		b = protowire.AppendVarint(b, uint64(w.Head.UnixMilli()))
	}
	return b
}

// Decode is the inverse of Encode.
func Decode(data []byte) (w Word, err error) {
	for len(data) > 0 {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return Word{}, fmt.Errorf("decode a backlog message: %w", protowire.ParseError(n))
		}
		data = data[n:]

		switch {
		case number == fieldLog && kind == protowire.BytesType:
			w.Log, n = protowire.ConsumeString(data)
		case number == fieldHead && kind == protowire.VarintType:
			var ms uint64
			ms, n = protowire.ConsumeVarint(data)
			if n >= 0 {
				w.Head = time.UnixMilli(int64(ms))
			}
		default:
			n = protowire.ConsumeFieldValue(number, kind, data)
		}
		if n < 0 {
			return Word{}, fmt.Errorf("decode a backlog message: %w", protowire.ParseError(n))
		}
		data = data[n:]
	}
	return w, nil
}
