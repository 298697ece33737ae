package receivers

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/tinylib/msgp/msgp"
	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

// In the Forward protocol of Fluentd and Fluent Bit, a message is a MessagePack array in one of
// three modes:
//
//	[tag, time, record, options?]
//	[tag, [[time, record], …], options?]
//	[tag, bytes of [time, record]…, options?]     gzipped if options has "compressed": "gzip"
//
// Invariant: no memory is allocated by a length or count that a message only announces.

// maxFluentBytes is the limit of a message, also after decompression. Fluentd's chunks have 8 MiB in
// memory by default, and Fluent Bit's 2 MB.
const maxFluentBytes = 256 << 20

var errFluentTooLarge = fmt.Errorf("the message has more than %d MiB", maxFluentBytes>>20)

// A fluentMessage is a decoded message.
type fluentMessage struct {
	logs  plog.Logs
	chunk string // the ID to acknowledge; empty: the sender expects no acknowledgement

	invalid otlpjson.PartialError // the entries that logs lacks
}

// encodeAck returns the response to a message with a chunk.
func (m fluentMessage) encodeAck() []byte {
	return msgp.AppendString(msgp.AppendString(msgp.AppendMapHeader(nil, 1), "ack"), m.chunk)
}

// A fluentReader reads the messages of one connection.
type fluentReader struct{ in *msgp.Reader }

// newFluentReader returns a fluentReader of in.
func newFluentReader(in io.Reader) *fluentReader { return &fluentReader{msgp.NewReaderSize(in, 8<<10)} }

// waitForMessage returns nil when the first byte of a message has arrived.
func (r *fluentReader) waitForMessage() error {
	_, err := r.in.R.Peek(1)
	return err
}

// readMessage returns the next message, and reserves its memory. After an error r is unusable.
func (r *fluentReader) readMessage(reserved *memory.Reservation) (fluentMessage, error) {
	out := limitedBuffer{reserved: reserved}
	if err := copyFluentObject(&out, r.in); err != nil {
		return fluentMessage{}, err
	}

	d := fluentDecoder{rest: out.bytes, reserved: reserved}
	return d.decodeMessage()
}

// A limitedBuffer is an io.Writer with a limit, whose memory is reserved.
type limitedBuffer struct {
	bytes    []byte
	reserved *memory.Reservation
}

func (b *limitedBuffer) Write(p []byte) (n int, err error) {
	size := len(b.bytes) + len(p)
	if size > maxFluentBytes {
		return 0, errFluentTooLarge
	}

	if size > cap(b.bytes) {
		b.bytes, err = b.reserved.Enlarge(b.bytes, min(max(2*size, 512), maxFluentBytes))
		if err != nil {
			return 0, err
		}
	}

	b.bytes = append(b.bytes, p...)
	return len(p), nil
}

// copyFluentObject copies one object, including its nested objects, without recursion.
func copyFluentObject(out io.Writer, in *msgp.Reader) error {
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

		if pending > maxFluentBytes {
			return errFluentTooLarge
		}
	}
	return nil
}

// decodeMessage decodes a whole message.
func (d *fluentDecoder) decodeMessage() (fluentMessage, error) {
	m := fluentMessage{logs: plog.NewLogs()}
	if msgp.IsNil(d.rest) { // a heartbeat
		return m, nil
	}

	elements := d.readArrayHeader()
	tag := d.readText()
	if d.err != nil || elements < 2 {
		return fluentMessage{}, errors.New("decode a message: it does not begin with a tag and data")
	}
	records := m.logs.ResourceLogs().AppendEmpty().ScopeLogs().AppendEmpty().LogRecords()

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
		start := d.rest
		d.decodeRecord(tag, records)
		d.skipIfInvalid(start, 2)
	}

	if elements != used && elements != used+1 {
		d.fail(fmt.Errorf("it has %d elements", elements))
	}
	var compression string
	if elements > used {
		m.chunk, compression = d.decodeOptions()
	}

	// Packed entries are decoded last, because the options name their compression.
	d.rest = packed
	if compression == "gzip" && packed != nil && d.err == nil {
		d.rest, d.err = decompressFluent(packed, d.reserved)
	}
	for len(d.rest) > 0 && d.err == nil {
		d.decodeEntry(tag, records)
	}

	if d.err != nil {
		return fluentMessage{}, fmt.Errorf("decode a message: %w", d.err)
	}

	m.invalid = d.invalid
	return m, nil
}

func decompressFluent(packed []byte, reserved *memory.Reservation) ([]byte, error) {
	in, err := gzip.NewReader(bytes.NewReader(packed))
	if err != nil {
		return nil, err
	}

	out := limitedBuffer{reserved: reserved}
	_, err = io.Copy(&out, in)
	return out.bytes, errors.Join(err, in.Close())
}
