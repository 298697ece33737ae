// Package decodesize estimates the memory that decoding a message takes, without decoding it.
// Two bytes on the wire can become hundreds in memory, and the decoders of libraries recurse
// without a limit. The package is pure.
package decodesize

import (
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
)

// MaxDepth is the limit of nested messages, objects and arrays. It allows attribute values with
// more than 100 levels.
const MaxDepth = 512

// ErrTooDeep is the error for a message beyond MaxDepth.
var ErrTooDeep = fmt.Errorf("the message is nested more than %d levels deep", MaxDepth)

// A Message describes the length-delimited fields of a protobuf message, by their numbers.
type Message [16]Field

// A Field describes the memory of one occurrence of a field. The zero Field is a string, whose
// bytes the caller counts with the length of the whole message.
type Field struct {
	Bytes   int      // of the decoded value when it is empty
	PerByte int      // for each byte of packed varints, or for one that is not packed
	Inner   *Message // nil: the content is not examined
}

// legacyField is the number at which OTLP had the scopes of a resource, which are now at 2.
// Its decoder still reads it.
const legacyField = 1000

// Estimate returns the memory for the decoded elements of a message, in bytes. It returns
// ErrTooDeep, or a parse error if the encoding is invalid.
func (m *Message) Estimate(b []byte) (bytes int, err error) { return m.estimate(b, MaxDepth) }

func (m *Message) estimate(b []byte, depth int) (bytes int, err error) {
	if depth == 0 {
		return 0, ErrTooDeep
	}

	for len(b) > 0 {
		number, content, n := consumeField(b)
		if n < 0 {
			return 0, protowire.ParseError(n)
		}
		b = b[n:]

		if number == legacyField {
			number = 2
		}
		if int(number) >= len(m) {
			continue
		}

		f := &m[number]
		bytes += f.Bytes + f.PerByte*max(len(content), 1)
		if f.Inner != nil && len(content) > 0 {
			inner, err := f.Inner.estimate(content, depth-1)
			if err != nil {
				return 0, err
			}
			bytes += inner
		}
	}
	return bytes, nil
}

// consumeField returns the first field of b and its length, which is negative after an error.
// The content is nil unless the field is length-delimited.
func consumeField(b []byte) (number protowire.Number, content []byte, n int) {
	// Most fields are short: they have a tag and a length of one byte each.
	hasShortHeader := len(b) >= 2 && b[0]&0x87 == byte(protowire.BytesType) && b[1] < 0x80
	if hasShortHeader && int(b[1]) <= len(b)-2 {
		return protowire.Number(b[0] >> 3), b[2 : 2+b[1]], 2 + int(b[1])
	}

	number, kind, tag := protowire.ConsumeTag(b)
	if tag < 0 {
		return 0, nil, tag
	}

	if kind == protowire.BytesType {
		content, n = protowire.ConsumeBytes(b[tag:])
	} else {
		n = protowire.ConsumeFieldValue(number, kind, b[tag:])
	}
	if n < 0 {
		return 0, nil, n
	}
	return number, content, tag + n
}

// The memory of the elements of JSON, on average.
const (
	objectBytes = 128
	valueBytes  = 16
)

// EstimateJSON is like Message.Estimate for JSON text. It does not check the syntax.
func EstimateJSON(text []byte) (bytes int, err error) {
	depth := 0
	inString := false
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case inString && c == '\\':
			i++
		case c == '"':
			inString = !inString
		case inString:
		case c == '{' || c == '[':
			depth++
			if depth > MaxDepth {
				return 0, ErrTooDeep
			}
			if c == '{' {
				bytes += objectBytes
			}
		case c == '}' || c == ']':
			depth = max(depth-1, 0)
		case c == ',':
			bytes += valueBytes
		}
	}
	return bytes, nil
}
