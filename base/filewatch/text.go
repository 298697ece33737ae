package filewatch

import (
	"bytes"
	"encoding/binary"
	"unicode/utf16"
)

// Text decodes a file that may have been saved on Windows. It removes a leading byte-order mark,
// and converts from UTF-16 if the mark indicates that. Other content is returned unchanged.
func Text(content []byte) string {
	var order binary.ByteOrder
	switch {
	case bytes.HasPrefix(content, []byte("\xef\xbb\xbf")):
		return string(content[3:])
	case len(content)%2 != 0:
		return string(content)
	case bytes.HasPrefix(content, []byte("\xff\xfe")):
		order = binary.LittleEndian
	case bytes.HasPrefix(content, []byte("\xfe\xff")):
		order = binary.BigEndian
	default:
		return string(content)
	}

	units := make([]uint16, 0, len(content)/2)
	for at := 2; at < len(content); at += 2 {
		units = append(units, order.Uint16(content[at:]))
	}
	return string(utf16.Decode(units))
}
