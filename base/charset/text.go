// Package charset decodes text files with various encodings and line endings.
//
//	file ─► Decode ─► UTF-8 without a byte-order mark ─► Lines ─► lines that end in \n
//
// Windows saves files with a byte-order mark, in UTF-16 and with CR LF. These can all be detected,
// so they are converted. A code page such as Windows-1252 cannot: the same bytes are different
// letters in another one. Any other file that is not UTF-8 is therefore rejected, with the line
// number and a suggested fix.
//
// Invariant: the decoded text is valid UTF-8, and no character of it was guessed.
package charset

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// unsupportedFormats lists the magic numbers of files that Decode rejects.
var unsupportedFormats = []struct{ magic, reason string }{
	{"\x1f\x8b", "is compressed with gzip: unpack it first"},
	{"PK\x03\x04", "is a spreadsheet or a zip archive: export it as plain text"},
	{"\x00\x00\xfe\xff", "is encoded in UTF-32: save it as UTF-8"},
	{"\xff\xfe\x00\x00", "is encoded in UTF-32: save it as UTF-8"},
}

// Decode returns the text of a file in UTF-8, without a byte-order mark. It returns b itself if no
// conversion is needed.
func Decode(b []byte) ([]byte, error) {
	for _, f := range unsupportedFormats {
		if bytes.HasPrefix(b, []byte(f.magic)) {
			return nil, errors.New("file " + f.reason)
		}
	}

	switch {
	case bytes.HasPrefix(b, []byte("\xff\xfe")):
		return decodeUTF16(b[2:], binary.LittleEndian)
	case bytes.HasPrefix(b, []byte("\xfe\xff")):
		return decodeUTF16(b[2:], binary.BigEndian)
	case len(b) >= 4 && isNarrowUnit(b[1], b[0]) && isNarrowUnit(b[3], b[2]):
		return decodeUTF16(b, binary.LittleEndian)
	case len(b) >= 4 && isNarrowUnit(b[0], b[1]) && isNarrowUnit(b[2], b[3]):
		return decodeUTF16(b, binary.BigEndian)
	}

	b = bytes.TrimPrefix(b, []byte("\xef\xbb\xbf"))
	return b, checkUTF8(b)
}

// isNarrowUnit reports whether two bytes are a UTF-16 code unit from U+0001 to U+00FF.
func isNarrowUnit(high, low byte) bool { return high == 0 && low != 0 }

// Odd returns the reason why a strict parser would reject a text file, or "".
func Odd(b []byte) string {
	switch {
	case bytes.HasPrefix(b, []byte("\xef\xbb\xbf")):
		return "it has a byte-order mark"
	case bytes.IndexByte(b, 0) >= 0:
		return "it is encoded in UTF-16"
	case bytes.IndexByte(b, '\r') >= 0:
		return "its lines end as on Windows, in CR LF"
	case len(b) > 0 && b[len(b)-1] != '\n':
		return "it has no newline at the end of the last line"
	}
	return ""
}

// checkUTF8 returns an error with the line of the first invalid byte, if there is one.
func checkUTF8(b []byte) error {
	if utf8.Valid(b) {
		return nil
	}

	at := 0
	for {
		r, size := utf8.DecodeRune(b[at:])
		if r == utf8.RuneError && size == 1 {
			break
		}
		at += size
	}

	line := 1 + bytes.Count(b[:at], []byte("\n"))
	return fmt.Errorf("line %d has the byte 0x%02X, which is not UTF-8: save the file with the encoding UTF-8",
		line, b[at])
}

// decodeUTF16 converts b from UTF-16 to UTF-8.
func decodeUTF16(b []byte, order binary.ByteOrder) ([]byte, error) {
	if len(b)%2 != 0 {
		return nil, errors.New("file is encoded in UTF-16 and ends in the middle of a character: save it as UTF-8")
	}

	out := make([]byte, 0, len(b)/2)
	for i := 0; i < len(b); i += 2 {
		r := rune(order.Uint16(b[i:]))
		if utf16.IsSurrogate(r) {
			low := rune(0)
			if i+4 <= len(b) {
				low = rune(order.Uint16(b[i+2:]))
			}
			r = utf16.DecodeRune(r, low)
			if r == utf8.RuneError {
				line := 1 + bytes.Count(out, []byte("\n"))
				return nil, fmt.Errorf("line %d is not valid UTF-16: save the file as UTF-8", line)
			}
			i += 2
		}
		out = utf8.AppendRune(out, r)
	}
	return out, nil
}

// Lines converts CR LF line endings to LF, and also CR if the text contains no LF. It adds a final
// newline if that is missing.
func Lines(text []byte) []byte {
	if bytes.IndexByte(text, '\r') >= 0 {
		if bytes.IndexByte(text, '\n') < 0 {
			text = bytes.ReplaceAll(text, []byte("\r"), []byte("\n"))
		}
		text = bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n"))
	}

	if n := len(text); n > 0 && text[n-1] != '\n' {
		return append(text[:n:n], '\n')
	}
	return text
}

// Printable returns a name, such as a file name, as valid UTF-8. Invalid bytes are escaped as \xNN,
// so that names that differ in them remain distinct.
func Printable(name string) string {
	if utf8.ValidString(name) {
		return name
	}

	var out strings.Builder
	for len(name) > 0 {
		r, size := utf8.DecodeRuneInString(name)
		if r == utf8.RuneError && size == 1 {
			fmt.Fprintf(&out, `\x%02x`, name[0])
		} else {
			out.WriteString(name[:size])
		}
		name = name[size:]
	}
	return out.String()
}
