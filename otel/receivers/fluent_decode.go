package receivers

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"

	"github.com/tinylib/msgp/msgp"
	"go.opentelemetry.io/collector/pdata/pcommon"
	"go.opentelemetry.io/collector/pdata/plog"

	"github.com/divvy-collector/divvy/base/memory"
)

const (
	fluentTagAttribute = "fluent.tag"
	maxFluentDepth     = 100  // of a value
	maxFluentFields    = 4096 // of a map; adding one takes time in proportion to the others

	// The memory of decoded elements, and the step in which it is reserved.
	fluentRecordBytes  = 256
	fluentValueBytes   = 96
	fluentReserveBytes = 16 << 10
)

// A fluentDecoder reads MessagePack from memory. After its first error it returns zero values.
type fluentDecoder struct {
	rest     []byte
	err      error
	reserved *memory.Reservation
	spare    int // reserved bytes that are not used yet
}

func (d *fluentDecoder) fail(err error) {
	if d.err == nil && err != nil {
		d.err = err
		d.rest = nil
	}
}

// readValue applies a function of the library to the next bytes.
func (d *fluentDecoder) readValue[T any](f func([]byte) (T, []byte, error)) (value T) {
	if d.err != nil {
		return value
	}

	got, rest, err := f(d.rest)
	d.rest = rest
	if err != nil {
		d.fail(err)
		return value
	}
	return got
}

func (d *fluentDecoder) reserve(bytes int) {
	d.spare -= bytes
	if d.spare < 0 && d.err == nil {
		d.fail(d.reserved.Grow(fluentReserveBytes - d.spare))
		d.spare = fluentReserveBytes
	}
}

func (d *fluentDecoder) readArrayHeader() int { return int(d.readValue(msgp.ReadArrayHeaderBytes)) }

func (d *fluentDecoder) readMapHeader() int {
	n := int(d.readValue(msgp.ReadMapHeaderBytes))
	if n > maxFluentFields {
		d.fail(fmt.Errorf("a map has %d fields; the limit is %d", n, maxFluentFields))
	}
	return n
}

// readBytes returns a string or binary value, as a part of the message.
func (d *fluentDecoder) readBytes() []byte {
	if msgp.NextType(d.rest) == msgp.BinType {
		return d.readValue(msgp.ReadBytesZC)
	}
	return d.readValue(msgp.ReadStringZC)
}

func (d *fluentDecoder) readText() string {
	b := d.readBytes()
	d.reserve(len(b))
	if d.err != nil {
		return ""
	}
	return string(b)
}

// decodeEntry appends [time, record] to records.
func (d *fluentDecoder) decodeEntry(tag string, records plog.LogRecordSlice) {
	if d.readArrayHeader() != 2 {
		d.fail(errors.New("an entry is not [time, record]"))
	}

	record := records.AppendEmpty()
	d.decodeRecord(record)
	d.reserve(len(tag)) // each record is encoded with it
	record.Attributes().PutStr(fluentTagAttribute, tag)
}

// decodeRecord reads a time and a record.
func (d *fluentDecoder) decodeRecord(to plog.LogRecord) {
	d.reserve(fluentRecordBytes)
	to.SetTimestamp(pcommon.NewTimestampFromTime(d.readTime()))

	for n := d.readMapHeader(); n > 0 && d.err == nil; n-- {
		if key := d.readText(); key == "message" || key == "log" {
			d.decodeValue(to.Body(), maxFluentDepth)
		} else {
			d.decodeValue(to.Attributes().PutEmpty(key), maxFluentDepth)
		}
	}
}

// readTime reads Unix seconds or an EventTime. Fluent Bit sends [time, metadata] since version 2.1.
func (d *fluentDecoder) readTime() time.Time {
	if msgp.NextType(d.rest) == msgp.ArrayType {
		if d.readArrayHeader() != 2 || msgp.NextType(d.rest) == msgp.ArrayType {
			d.fail(errors.New("a time is not [time, metadata]"))
		}
		defer d.decodeValue(pcommon.NewValueEmpty(), maxFluentDepth)
	}

	if t, ok := d.readEventTime(); ok {
		return t
	}
	return time.Unix(d.readValue(msgp.ReadInt64Bytes), 0)
}

// readEventTime reads the extension 0, which has seconds and nanoseconds, if that is next.
func (d *fluentDecoder) readEventTime() (t time.Time, ok bool) {
	for _, header := range []string{"\xd7\x00", "\xc7\x08\x00"} {
		if n := len(header); len(d.rest) >= n+8 && string(d.rest[:n]) == header {
			b := d.rest[n:]
			d.rest = b[8:]
			return time.Unix(int64(binary.BigEndian.Uint32(b)), int64(binary.BigEndian.Uint32(b[4:]))), true
		}
	}
	return t, false
}

func (d *fluentDecoder) decodeValue(to pcommon.Value, depth int) {
	d.reserve(fluentValueBytes)
	if depth == 0 {
		d.fail(fmt.Errorf("a value is nested more than %d levels deep", maxFluentDepth))
	}

	switch msgp.NextType(d.rest) {
	case msgp.StrType, msgp.BinType:
		to.SetStr(d.readText())
	case msgp.BoolType:
		to.SetBool(d.readValue(msgp.ReadBoolBytes))
	case msgp.IntType:
		to.SetInt(d.readValue(msgp.ReadInt64Bytes))
	case msgp.UintType:
		if n := d.readValue(msgp.ReadUint64Bytes); n > math.MaxInt64 {
			to.SetStr(strconv.FormatUint(n, 10))
		} else {
			to.SetInt(int64(n))
		}
	case msgp.Float32Type, msgp.Float64Type:
		to.SetDouble(d.readValue(msgp.ReadFloat64Bytes))
	case msgp.ArrayType:
		n := d.readArrayHeader()
		list := to.SetEmptySlice()
		for ; n > 0 && d.err == nil; n-- {
			d.decodeValue(list.AppendEmpty(), depth-1)
		}
	case msgp.MapType:
		n := d.readMapHeader()
		fields := to.SetEmptyMap()
		for ; n > 0 && d.err == nil; n-- {
			d.decodeValue(fields.PutEmpty(d.readText()), depth-1)
		}
	default:
		if t, ok := d.readEventTime(); ok {
			to.SetStr(t.UTC().Format(time.RFC3339Nano))
			return
		}
		d.readValue(skipFluentValue) // nil, or an extension without a meaning in the protocol
	}
}

func skipFluentValue(b []byte) (_ struct{}, rest []byte, err error) {
	rest, err = msgp.Skip(b)
	return struct{}{}, rest, err
}

func (d *fluentDecoder) decodeOptions() (chunk, compression string) {
	options := pcommon.NewValueEmpty()
	d.decodeValue(options, maxFluentDepth)
	if options.Type() != pcommon.ValueTypeMap {
		return "", ""
	}

	if v, ok := options.Map().Get("chunk"); ok {
		chunk = v.Str()
	}
	if v, ok := options.Map().Get("compressed"); ok {
		compression = v.Str()
	}
	return chunk, compression
}
