package turn

import (
	"errors"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/internal/base/protofield"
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
	for tag, content := range protofield.All(data) {
		switch tag {
		case 0:
			return Word{}, errors.New("decode a backlog message: a field is malformed")
		case fieldLog<<3 | protofield.Bytes:
			w.Log = string(content)
		case fieldHead<<3 | protofield.Varint:
			w.Head = time.UnixMilli(int64(protofield.Uint(content)))
		}
	}
	return w, nil
}
