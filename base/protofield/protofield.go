// Package protofield reads and regroups the fields of protobuf messages without decoding them. It is pure.
package protofield

import (
	"encoding/binary"
	"iter"
	"math"

	"google.golang.org/protobuf/encoding/protowire"
)

// The wire types. A tag is number<<3 | type.
const (
	Varint  = 0
	Fixed64 = 1
	Bytes   = 2
	Fixed32 = 5
)

// Next returns the first field of a message, and the fields after it. The content is that of a
// length-delimited field, or the encoded number. The tag is 0 if the field is malformed or a group.
func Next(b []byte) (tag uint64, content, rest []byte) {
	if len(b) > 2 && b[0]-8 < 0x78 { // most fields have a number below 16, and less than 16 KiB
		begin, end := 1, math.MaxInt
		switch kind := b[0] & 7; {
		case kind == Bytes && b[1] < 0x80:
			begin, end = 2, 2+int(b[1])
		case kind == Fixed64:
			end = 9
		case kind == Bytes && b[2] < 0x80:
			begin, end = 3, 3+int(b[1]&0x7f)+int(b[2])<<7
		}
		if end <= len(b) {
			return uint64(b[0]), b[begin:end], b[end:]
		}
	}

	tag, n := binary.Uvarint(b)
	if n <= 0 || tag>>3 == 0 || tag>>3 > uint64(protowire.MaxValidNumber) {
		return 0, nil, nil
	}
	b = b[n:]

	var size uint64
	switch tag & 7 {
	case Varint:
		_, n = binary.Uvarint(b)
		size = uint64(n)
	case Fixed64:
		size = 8
	case Fixed32:
		size = 4
	case Bytes:
		size, n = binary.Uvarint(b)
		b = b[max(n, 0):]
	default:
		n = 0
	}
	if n <= 0 || size > uint64(len(b)) {
		return 0, nil, nil
	}
	return tag, b[:size], b[size:]
}

// Find returns the content of the last field with a tag, or nil.
func Find(message []byte, tag uint64) (found []byte) {
	for t, content := range All(message) {
		if t == tag {
			found = content
		}
	}
	return found
}

// All yields the tag and the content of each field. It stops after a malformed field.
func All(message []byte) iter.Seq2[uint64, []byte] {
	return func(yield func(uint64, []byte) bool) {
		for rest := message; len(rest) > 0; {
			var tag uint64
			var content []byte
			tag, content, rest = Next(rest)
			if !yield(tag, content) {
				return
			}
		}
	}
}

// Uint returns the value of a varint field, or 0 for no content.
func Uint(content []byte) uint64 {
	v, _ := binary.Uvarint(content)
	return v
}

// Float returns the value of a double.
func Float(content []byte) float64 { return math.Float64frombits(binary.LittleEndian.Uint64(content)) }

// Append appends a length-delimited field.
func Append(message []byte, number protowire.Number, content []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(message, number, protowire.BytesType), content)
}
