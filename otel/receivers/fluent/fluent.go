// Package fluent reads the Forward protocol of Fluentd and Fluent Bit, as OpenTelemetry logs.
// A message is a MessagePack array in one of three modes:
//
//	[tag, time, record, options?]
//	[tag, [[time, record], …], options?]
//	[tag, bytes of [time, record]…, options?]     gzipped if options has "compressed": "gzip"
//
// Invariant: no memory is allocated by a length or count that a message only announces.
package fluent

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/tinylib/msgp/msgp"
	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/base/memory"
)

// maxBytes is the limit of a message, also after decompression. Fluentd's chunks have 8 MiB in
// memory by default, and Fluent Bit's 2 MB.
const maxBytes = 256 << 20

var errTooLarge = fmt.Errorf("the message has more than %d MiB", maxBytes>>20)

// A Message is a decoded message.
type Message struct {
	Logs  plog.Logs
	Chunk string // the ID to acknowledge; empty: the sender expects no acknowledgement
}

// EncodeAck returns the response to a message with a Chunk.
func (m Message) EncodeAck() []byte {
	return msgp.AppendString(msgp.AppendString(msgp.AppendMapHeader(nil, 1), "ack"), m.Chunk)
}

// A Reader reads the messages of one connection.
type Reader struct{ in *msgp.Reader }

// NewReader returns a Reader of in.
func NewReader(in io.Reader) *Reader { return &Reader{msgp.NewReaderSize(in, 8<<10)} }

// WaitForMessage returns nil when the first byte of a message has arrived.
func (r *Reader) WaitForMessage() error {
	_, err := r.in.R.Peek(1)
	return err
}

// Read returns the next message, and reserves its memory. After an error the Reader is unusable.
func (r *Reader) Read(reserved *memory.Reservation) (Message, error) {
	out := limitedBuffer{reserved: reserved}
	if err := copyObject(&out, r.in); err != nil {
		return Message{}, err
	}

	d := decoder{rest: out.bytes, reserved: reserved}
	return d.decodeMessage()
}

// A limitedBuffer is an io.Writer with a limit, whose memory is reserved.
type limitedBuffer struct {
	bytes    []byte
	reserved *memory.Reservation
}

func (b *limitedBuffer) Write(p []byte) (n int, err error) {
	size := len(b.bytes) + len(p)
	if size > maxBytes {
		return 0, errTooLarge
	}

	if size > cap(b.bytes) {
		b.bytes, err = b.reserved.Enlarge(b.bytes, min(max(2*size, 512), maxBytes))
		if err != nil {
			return 0, err
		}
	}

	b.bytes = append(b.bytes, p...)
	return len(p), nil
}

// copyObject copies one object, including its nested objects, without recursion.
func copyObject(out io.Writer, in *msgp.Reader) error {
	var header [5]byte
	for pending := int64(1); pending > 0; pending-- {
		first, err := in.R.Peek(1)
		if err != nil {
			return err
		}

		var n uint32
		switch b := first[0]; {
		case b&0xf0 == 0x90 || b == 0xdc || b == 0xdd: // fixarray, array 16, array 32
			n, err = in.ReadArrayHeader()
			if err == nil {
				_, err = out.Write(msgp.AppendArrayHeader(header[:0], n))
			}
			pending += int64(n)
		case b&0xf0 == 0x80 || b == 0xde || b == 0xdf: // fixmap, map 16, map 32
			n, err = in.ReadMapHeader()
			if err == nil {
				_, err = out.Write(msgp.AppendMapHeader(header[:0], n))
			}
			pending += 2 * int64(n)
		default:
			_, err = in.CopyNext(out)
		}
		if err != nil {
			return err
		}

		if pending > maxBytes {
			return errTooLarge
		}
	}
	return nil
}

// decodeMessage decodes a whole message.
func (d *decoder) decodeMessage() (Message, error) {
	m := Message{Logs: plog.NewLogs()}
	elements := d.readArrayHeader()
	tag := d.readText()
	records := m.Logs.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()

	// The type of the second element selects the mode.
	used := 2
	var packed []byte
	switch msgp.NextType(d.rest) {
	case msgp.ArrayType:
		for n := d.readArrayHeader(); n > 0 && d.err == nil; n-- {
			d.decodeEntry(tag, records)
		}
	case msgp.StrType, msgp.BinType:
		packed = d.readBytes()
	default:
		used = 3
		record := records.AppendEmpty()
		record.Attributes().PutStr(tagAttribute, tag)
		d.decodeRecord(record)
	}

	if elements != used && elements != used+1 {
		d.fail(fmt.Errorf("it has %d elements", elements))
	}
	var compression string
	if elements > used {
		m.Chunk, compression = d.decodeOptions()
	}

	// Packed entries are decoded last, because the options name their compression.
	d.rest = packed
	if compression == "gzip" && packed != nil && d.err == nil {
		d.rest, d.err = decompress(packed, d.reserved)
	}
	for len(d.rest) > 0 && d.err == nil {
		d.decodeEntry(tag, records)
	}

	if d.err != nil {
		return Message{}, fmt.Errorf("decode a message: %w", d.err)
	}
	return m, nil
}

func decompress(packed []byte, reserved *memory.Reservation) ([]byte, error) {
	in, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}

	out := limitedBuffer{reserved: reserved}
	_, err = io.Copy(&out, in)
	return out.bytes, errors.Join(err, in.Close())
}
