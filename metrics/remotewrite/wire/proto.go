package wire

import (
	"encoding/binary"
	"math"
)

// The parts of the protocol buffers encoding that the messages of remote write
// need. A field begins with its tag, which is number<<3 | wire type.
const (
	wireVarint = 0 // an integer in groups of seven bits
	wireFixed  = 1 // eight bytes, little-endian
	wireBytes  = 2 // a length and that many bytes: strings, messages, packed numbers
)

// makeTag returns the one-byte tag of field numbers 1 to 15.
func makeTag(field, wire byte) byte { return field<<3 | wire }

// appendVarint appends v in groups of seven bits, the lowest first.
func appendVarint(b []byte, v uint64) []byte { return binary.AppendUvarint(b, v) }

// appendSigned appends v in zigzag form, as fields of type sint32 and sint64 are.
func appendSigned(b []byte, v int64) []byte {
	return binary.AppendUvarint(b, uint64(v)<<1^uint64(v>>63))
}

// appendDouble appends the exact bits of v, which preserves staleness markers.
func appendDouble(b []byte, v float64) []byte {
	return binary.LittleEndian.AppendUint64(b, math.Float64bits(v))
}

// appendString appends a field of type string.
func appendString(b []byte, field byte, s string) []byte {
	b = appendVarint(append(b, makeTag(field, wireBytes)), uint64(len(s)))
	return append(b, s...)
}

// varintLen is the length of v as a varint.
func varintLen(v uint64) int {
	n := 1
	for ; v >= 0x80; v >>= 7 {
		n++
	}
	return n
}

// A message is encoded in place: beginField reserves space for its length, and endField fills it
// in, moving the body only if the reserved size was wrong.
//
//	b, at := beginField(b, tag, 2)
//	b = append(b, …)
//	b = endField(b, at, 2)

// beginField appends tag and reserves size bytes for a length, whose offset it returns.
func beginField(b []byte, tag byte, size int) (_ []byte, at int) {
	b = append(b, tag)
	at = len(b)
	return append(b, "\x00\x00\x00\x00"[:size]...), at
}

// endField writes the length of the field's body into the size bytes reserved at offset at.
func endField(b []byte, at, size int) []byte {
	body := len(b) - at - size
	if size == 2 && body >= 1<<7 && body < 1<<14 {
		b[at], b[at+1] = byte(body)|0x80, byte(body>>7)
		return b
	}

	want := varintLen(uint64(body))
	if want > size {
		b = append(b, "\x00\x00\x00\x00\x00\x00\x00\x00\x00\x00"[:want-size]...)
	}
	if want != size {
		copy(b[at+want:], b[at+size:at+size+body])
		b = b[:at+want+body]
	}
	binary.PutUvarint(b[at:at+want], uint64(body))
	return b
}
