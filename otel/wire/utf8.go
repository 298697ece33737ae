package wire

import (
	"bytes"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"
)

// RepairUTF8 returns r with U+FFFD in place of each run of invalid UTF-8 in its strings. Protobuf
// requires valid strings, and most receivers reject a whole request for one invalid string.
// The original Body is not modified, and a valid one is not copied.
func (r Request) RepairUTF8() Request {
	if repaired := repairField(r.Signal.findRoot(), r.Body); repaired != nil {
		r.Body = repaired
	}
	return r
}

// repairField returns a repaired copy of the content of a field, or nil if it needs no repair.
// The malformed end of a message stays as it is.
func repairField(t fieldType, content []byte) (repaired []byte) {
	if t == stringField {
		if utf8.Valid(content) {
			return nil
		}
		return bytes.ToValidUTF8(content, []byte("\uFFFD"))
	}

	fields := &schema[t]
	copied := 0
	for offset := 0; offset < len(content); {
		n, typ, tagBytes := protowire.ConsumeTag(content[offset:])
		if tagBytes < 0 {
			break
		}
		offset += tagBytes

		var inner []byte
		var size int
		if typ == protowire.BytesType && int(n) < len(fields) && fields[n] >= stringField {
			inner, size = protowire.ConsumeBytes(content[offset:])
			inner = repairField(fields[n], inner)
		} else {
			size = protowire.ConsumeFieldValue(n, typ, content[offset:])
		}
		if size < 0 {
			break
		}

		if inner != nil {
			repaired = protowire.AppendBytes(append(repaired, content[copied:offset]...), inner)
			copied = offset + size
		}
		offset += size
	}

	if repaired == nil {
		return nil
	}
	return append(repaired, content[copied:]...)
}
