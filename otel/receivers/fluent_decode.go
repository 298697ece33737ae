package receivers

import (
	"cmp"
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
	"github.com/divvy-collector/divvy/telemetry/otlpjson"
)

const (
	fluentTagAttribute = "fluent.tag"
	maxFluentDepth     = 100  // of a value
	maxFluentKeyDepth  = 2    // a list of scalars; each further level could double its text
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

	invalid otlpjson.PartialError // the entries that were skipped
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

// decodeEntry appends [time, record] to records. It skips an invalid entry.
func (d *fluentDecoder) decodeEntry(tag string, records plog.LogRecordSlice) {
	defer d.skipIfInvalid(d.rest, 1)

	d.reserve(fluentRecordBytes + len(tag)) // each record is encoded with the tag
	if d.readArrayHeader() != 2 {
		d.fail(errors.New("an entry is not [time, record]"))
	}
	d.decodeRecord(tag, records)
}

// skipIfInvalid recovers from an error in the values at start, and counts them as one invalid entry.
func (d *fluentDecoder) skipIfInvalid(start []byte, values int) {
	if d.err == nil || memory.IsExhausted(d.err) || memory.IsTooLarge(d.err) {
		return
	}

	d.invalid.Items++
	d.invalid.Cause = cmp.Or(d.invalid.Cause, d.err)
	d.err = nil

	d.rest = start
	for range values {
		var err error
		d.rest, err = msgp.Skip(d.rest)
		if err != nil { // the start of the next entry is unknown
			d.rest = nil
		}
	}
}

// decodeRecord reads a time and a record, and appends them to records if they are valid.
func (d *fluentDecoder) decodeRecord(tag string, records plog.LogRecordSlice) {
	record := plog.NewLogRecord()
	record.SetTimestamp(pcommon.NewTimestampFromTime(d.readTime()))

	fields := record.Attributes()
	d.decodeFields(fields, maxFluentDepth)
	putField(fields, fluentTagAttribute).SetStr(tag)

	for _, key := range []string{"message", "log"} {
		if body, ok := fields.Get(key); ok {
			body.MoveTo(record.Body())
			fields.RemoveIf(func(k string, _ pcommon.Value) bool { return k == key }) // Remove would reorder them
			break
		}
	}

	if d.err == nil {
		record.MoveTo(records.AppendEmpty())
	}
}

// decodeFields reads a map. Keys of other types become text.
func (d *fluentDecoder) decodeFields(to pcommon.Map, depth int) {
	for n := d.readMapHeader(); n > 0 && d.err == nil; n-- {
		d.decodeValue(putField(to, d.readKey()), depth)
	}
}

func (d *fluentDecoder) readKey() string {
	if msgp.NextType(d.rest) == msgp.StrType {
		return d.readText()
	}

	key := pcommon.NewValueEmpty()
	d.decodeValue(key, maxFluentKeyDepth)
	return key.AsString()
}

// putField adds an empty field. An earlier one with that key is renamed.
func putField(fields pcommon.Map, key string) pcommon.Value {
	if _, exists := fields.Get(key); exists {
		renamed := fields.PutEmpty("exported_" + key)
		earlier, _ := fields.Get(key) // PutEmpty may have moved it
		earlier.MoveTo(renamed)
	}
	return fields.PutEmpty(key)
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

	switch msgp.NextType(d.rest) {
	case msgp.Float32Type, msgp.Float64Type:
		return time.UnixMicro(int64(math.Round(1e6 * d.readValue(msgp.ReadFloat64Bytes)))) // a float has no more digits
	case msgp.NilType:
		d.readValue(skipFluentValue)
		return time.Unix(0, 0) // unknown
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
		d.fail(errors.New("a value is nested too deeply"))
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
		d.decodeFields(to.SetEmptyMap(), depth-1)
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
