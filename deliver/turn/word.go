package turn

import (
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// A Word is what a node tells the others about one log.
type Word struct {
	Log  string    // its name, which is the same on all nodes
	Head time.Time // when the oldest came that waits in it; zero: nothing waits for long
}

// A word is in the protobuf wire format, so that what a newer version adds is skipped:
//
//	word = 1 log, 2 head (Unix ms; left out if zero)
const (
	fieldLog  = 1
	fieldHead = 2
)

// Encode returns w as a note.
func Encode(w Word) []byte {
	b := protowire.AppendString(protowire.AppendTag(nil, fieldLog, protowire.BytesType), w.Log)
	if !w.Head.IsZero() {
		b = protowire.AppendVarint(protowire.AppendTag(b, fieldHead, protowire.VarintType), uint64(w.Head.UnixMilli()))
	}
	return b
}

// Decode is the inverse of Encode.
func Decode(data []byte) (w Word, err error) {
	for len(data) > 0 {
		number, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return Word{}, fmt.Errorf("read a word: %w", protowire.ParseError(n))
		}
		data = data[n:]
		switch {
		case number == fieldLog && kind == protowire.BytesType:
			w.Log, n = protowire.ConsumeString(data)
		case number == fieldHead && kind == protowire.VarintType:
			var ms uint64
			if ms, n = protowire.ConsumeVarint(data); n >= 0 {
				w.Head = time.UnixMilli(int64(ms))
			}
		default:
			n = protowire.ConsumeFieldValue(number, kind, data)
		}
		if n < 0 {
			return Word{}, fmt.Errorf("read a word: %w", protowire.ParseError(n))
		}
		data = data[n:]
	}
	return w, nil
}
