// Package charset reads the text files of users.
//
//	file ─► ReadFile, ReadStream ─► Text ─► UTF-8 without a byte-order mark ─► Lines ─► lines that end in \n
//
// Windows saves files with a byte-order mark, in UTF-16 and with CR LF; these are converted. A code
// page such as Windows-1252 cannot be detected: the same bytes are different letters in another one.
// Decode therefore rejects it, with the line number and a suggested fix.
//
// Invariant: only a byte-order mark selects an encoding; none is guessed.
package charset

import (
	"bytes"
	"fmt"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// Text removes a leading byte-order mark, and converts from UTF-16 if the mark indicates that. Other
// content is returned unchanged, because a password need not be UTF-8.
func Text[T ~string | ~[]byte](content T) T {
	// The decoders replace invalid input, so they do not fail.
	text, _, _ := transform.Bytes(unicode.BOMOverride(transform.Nop), []byte(content))
	return T(text)
}

// Decode is like Text, but rejects a result that is not UTF-8.
func Decode(b []byte) ([]byte, error) {
	b = Text(b)
	return b, checkUTF8(b)
}

// Odd returns the reason why a strict parser would reject a text file, or "".
func Odd(b []byte) string {
	switch {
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
