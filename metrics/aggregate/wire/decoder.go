// Package wire identifies the series of prometheus.aggregate, and encodes their samples and the
// messages that carry them between nodes.
//
//	labels ─► Identity ─► Series ─► Encoder ─► Segment ─► Part ─► request, or file
//
// Fixed-size numbers are little-endian. A "string" is a uvarint length and that many bytes.
//
// Invariant: a decoder allocates at most a constant multiple of the size of its input.
package wire

import (
	"encoding/binary"
	"errors"
	"math"
	"math/bits"
)

// ErrMalformed is the error of data that is truncated or invalid.
var ErrMalformed = errors.New("the data is truncated or invalid")

// A Decoder reads values from a buffer. After the first error, all values are zero.
type Decoder struct {
	data      []byte
	pos       int
	hasFailed bool
}

// NewDecoder returns a Decoder at the start of data.
func NewDecoder(data []byte) Decoder { return Decoder{data: data} }

// Len returns the number of unread bytes.
func (d *Decoder) Len() int { return len(d.data) - d.pos }

// Fail marks the data as malformed.
func (d *Decoder) Fail() {
	d.hasFailed = true
	d.pos = len(d.data)
}

// Err returns ErrMalformed if a read has failed.
func (d *Decoder) Err() error {
	if d.hasFailed {
		return ErrMalformed
	}
	return nil
}

// Finish is like Err, and also rejects unread bytes.
func (d *Decoder) Finish() error {
	if d.Len() > 0 {
		d.Fail()
	}
	return d.Err()
}

// Byte reads one byte.
func (d *Decoder) Byte() byte {
	if d.Len() < 1 {
		d.Fail()
		return 0
	}
	d.pos++
	return d.data[d.pos-1]
}

// Uint64 reads eight bytes.
func (d *Decoder) Uint64() uint64 {
	if d.Len() < 8 {
		d.Fail()
		return 0
	}
	d.pos += 8
	return binary.LittleEndian.Uint64(d.data[d.pos-8:])
}

// Uvarint reads an unsigned integer of variable length.
func (d *Decoder) Uvarint() uint64 {
	v, n := binary.Uvarint(d.data[d.pos:])
	if n <= 0 {
		d.Fail()
		return 0
	}
	d.pos += n
	return v
}

// Varint reads a signed integer of variable length.
func (d *Decoder) Varint() int64 {
	v := d.Uvarint()
	return int64(v>>1) ^ -int64(v&1)
}

// Count reads the length of a list whose elements have at least minBytes each. It rejects a length that the
// remaining data cannot hold, so a corrupt length causes no large allocation.
func (d *Decoder) Count(minBytes int) int {
	n := d.Uvarint()
	if n > uint64(d.Len()/minBytes) {
		d.Fail()
		return 0
	}
	return int(n)
}

// Bytes reads a string. The result points into the buffer.
func (d *Decoder) Bytes() []byte {
	n := d.Count(1)
	d.pos += n
	return d.data[d.pos-n : d.pos : d.pos]
}

// Text reads a string.
func (d *Decoder) Text() string { return string(d.Bytes()) }

// Number reads the result of AppendNumber.
func (d *Decoder) Number() float64 {
	if v := d.Uvarint(); v&1 == 0 {
		return float64(int64(v >> 1))
	}
	return math.Float64frombits(d.Uint64())
}

// AppendNumber appends a float without loss. A small whole number, as most counters have, is a
// uvarint of twice its value. Any other number is the byte 1 and its eight bytes.
func AppendNumber(b []byte, v float64) []byte {
	// Below 2^53 the uvarint has at most eight bytes. Comparing the bits preserves negative zero and the NaN
	// of a staleness marker.
	whole := int64(v)
	if uint64(whole) < 1<<53 && math.Float64bits(float64(whole)) == math.Float64bits(v) {
		return binary.AppendUvarint(b, uint64(whole)<<1)
	}
	return binary.LittleEndian.AppendUint64(append(b, 1), math.Float64bits(v))
}

// FloatSizeMask covers the results of AppendFloat, which formats store among their flags.
const FloatSizeMask = 0x0f

// AppendFloat appends the bytes of a float, big-endian and without the zeros at their end, and
// returns their number. Unlike AppendNumber, it has no branch that depends on the value.
func AppendFloat(b []byte, v float64) (result []byte, size byte) {
	raw := math.Float64bits(v)
	zeros := bits.TrailingZeros64(raw) / 8
	b = binary.BigEndian.AppendUint64(b, raw)
	return b[:len(b)-zeros], byte(8 - zeros)
}

// Float reads the result of AppendFloat.
func (d *Decoder) Float(size byte) float64 {
	if size > 8 || d.Len() < 8 {
		return d.readLastFloat(int(size))
	}

	raw := binary.BigEndian.Uint64(d.data[d.pos:])
	d.pos += int(size)
	return math.Float64frombits(raw &^ (math.MaxUint64 >> (8 * size)))
}

// readLastFloat is like Float, and reads no byte after the float.
func (d *Decoder) readLastFloat(size int) float64 {
	if size > min(8, d.Len()) {
		d.Fail()
		return 0
	}

	var raw [8]byte
	d.pos += copy(raw[:size], d.data[d.pos:])
	return math.Float64frombits(binary.BigEndian.Uint64(raw[:]))
}

// AppendString appends a string.
func AppendString[T string | []byte](b []byte, s T) []byte {
	return append(binary.AppendUvarint(b, uint64(len(s))), s...)
}
