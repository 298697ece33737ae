// Package otlpjson prepares OTLP in JSON for the Collector's decoder, so that one bad item affects
// only itself.
package otlpjson

import "bytes"

var null = []byte("null")

// RemoveNulls returns text without its null fields and elements, or text itself if it has none.
//
// Protobuf's JSON allows null for any field, and JavaScript writes it for NaN and infinities. The
// Collector's decoder rejects the whole request for a null number.
func RemoveNulls(text []byte) []byte {
	if !bytes.Contains(text, null) {
		return text
	}

	out := make([]byte, 0, len(text))
	itemStart := 0 // in out: the comma before the current field or element, or else its first byte
	for len(text) > 0 {
		n := 1
		switch c := text[0]; {
		case c == '"':
			n = measureString(text)
		case c == ',':
			itemStart = len(out)
		case c == '{' || c == '[':
			itemStart = len(out) + 1
		case itemStart > 0 && itemStart <= len(out) && bytes.HasPrefix(text, null):
			text = text[len(null):]
			if isFirst := itemStart == len(out) || out[itemStart] != ','; isFirst {
				text = bytes.TrimPrefix(bytes.TrimLeft(text, " \t\r\n"), []byte(","))
			}
			out = out[:itemStart]
			continue
		}

		out = append(out, text[:n]...)
		text = text[n:]
	}
	return out
}

// measureString returns the length of the string at the start of text, with its quotes.
func measureString(text []byte) int {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return i + 1
		}
	}
	return len(text)
}
