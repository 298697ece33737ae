package wire

import (
	"encoding/binary"
	"unicode/utf8"

	"github.com/divvy-collector/divvy/base/protofield"
)

const (
	maxDepth     = 64
	legacyScopes = 1000 // the field in which resources once had their scopes

	// Upper bounds of the memory of decoded elements, without their text.
	attributeBytes = 96
	messageBytes   = 240
	scalarBytes    = 32
)

// Validate checks and counts a request in one pass. If ok is true, the collector's decoder accepts
// it with the same number of items and at most decodedBytes of memory besides its text, and all
// strings are valid UTF-8. Otherwise it is invalid or unusual, which only the decoder can distinguish.
func Validate(signal Signal, body []byte) (r Request, decodedBytes int, ok bool) {
	var v validator
	ok = v.checkMessage(signal.findRoot(), body, maxDepth)
	return Request{signal, v.items, body}, v.bytes, ok
}

type validator struct{ items, bytes int }

func (v *validator) checkMessage(t fieldType, b []byte, depth int) bool {
	fields := &schema[t]
	hasData := false
	for len(b) > 0 {
		// The fast path is for an attribute whose tag and length have one byte each.
		isShortField := len(b) > 2 && b[0]&0x87 == protofield.Bytes && b[1] < 0x80
		if isShortField && fields[b[0]>>3&15] == keyValue {
			if end := 2 + int(b[1]); end <= len(b) && isSimpleAttribute(b[2:end]) {
				b = b[end:]
				v.bytes += attributeBytes
				continue
			}
		}

		// Times and values are the next most frequent fields.
		if len(b) > 8 && b[0]&0x87 == protofield.Fixed64 && fields[b[0]>>3&15] == fixed64 {
			b = b[9:]
			continue
		}

		tag, content, rest := protofield.Next(b)
		b = rest
		number := tag >> 3
		if number >= uint64(len(fields)) || fields[number] == unknownField {
			if tag == 0 || number == legacyScopes {
				return false
			}
			continue
		}

		field := fields[number]
		if tag&7 != field.wireType() {
			return false
		}

		switch field {
		case varint, fixed32, fixed64, bytesField:
			continue
		case traceID, spanID, packedVarints, packedFixed64, stringField:
			if !v.checkScalar(field, content) {
				return false
			}
			continue
		case span, logRecord, numberPoint, histogramPoint, exponentialPoint, summaryPoint:
			v.items++
		case gaugeData, sumData, histogramData, exponentialData, summaryData:
			if hasData { // the decoder would keep only the last
				return false
			}
			hasData = true
		}

		v.bytes += messageBytes
		if depth == 0 || !v.checkMessage(field, content, depth-1) {
			return false
		}
	}
	return true
}

func (v *validator) checkScalar(t fieldType, b []byte) bool {
	switch t {
	case traceID:
		return len(b) == 0 || len(b) == 16
	case spanID:
		return len(b) == 0 || len(b) == 8
	case stringField:
		v.bytes += scalarBytes
		return utf8.Valid(b)
	case packedFixed64:
		v.bytes += scalarBytes
		return len(b)%8 == 0
	case packedVarints:
		v.bytes += scalarBytes + 16*len(b)
		for len(b) > 0 {
			_, n := binary.Uvarint(b)
			if n <= 0 {
				return false
			}
			b = b[n:]
		}
	}
	return true
}

// isSimpleAttribute reports whether b is a short key in ASCII with a short text in ASCII or with a
// number. Such attributes are most of a request.
func isSimpleAttribute(b []byte) bool {
	if len(b) < 2 {
		return false
	}

	second := 2 + int(b[1])
	if len(b) < second+2 || int(b[second+1]) != len(b)-second-2 || b[1]|b[second+1] >= 0x80 {
		return false
	}

	key, value := b[:second], b[second:]
	if b[0] == secondField { // the collector writes the last field first
		key, value = value, key
	}
	if key[0] != firstField || value[0] != secondField || len(value) < 4 {
		return false
	}

	switch content := value[3:]; value[2] {
	case firstField:
		return int(content[0]) == len(content)-1 && isASCII(b)
	case 2<<3 | protofield.Varint, 3<<3 | protofield.Varint:
		_, n := binary.Uvarint(content)
		return n == len(content) && isASCII(key)
	}
	return false
}

func isASCII(b []byte) bool {
	var all uint64
	if len(b) < 8 {
		for _, c := range b {
			all |= uint64(c)
		}
		return all < utf8.RuneSelf
	}

	for all = binary.LittleEndian.Uint64(b[len(b)-8:]); len(b) > 8; b = b[8:] {
		all |= binary.LittleEndian.Uint64(b)
	}
	return all&0x8080808080808080 == 0
}
