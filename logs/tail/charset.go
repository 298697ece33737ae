package tail

import (
	"bytes"
	"fmt"
	"io"

	"golang.org/x/text/encoding"
	"golang.org/x/text/encoding/ianaindex"
	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

// A charset is the character encoding of a file. In every encoding used for logs, the bytes of a
// newline occur at an aligned offset only at the end of a line. So a file is split into lines
// first, and each line is then decoded.
type charset struct {
	decoder  *encoding.Decoder // nil for UTF-8, which is sent unchanged
	newline  []byte
	bomBytes int // length of the file's byte-order mark
}

var utf8Charset = charset{newline: []byte("\n")}

// newCharset returns the charset with an IANA name; empty: UTF-8.
func newCharset(name string) (charset, error) {
	if name == "" {
		return utf8Charset, nil
	}

	e, err := ianaindex.IANA.Encoding(name)
	if err != nil || e == nil {
		return utf8Charset, fmt.Errorf(
			"unknown encoding %q: use a name that IANA lists, for instance utf-16le or windows-1252", name)
	}
	switch canonical, _ := ianaindex.IANA.Name(e); canonical {
	case "UTF-8", "US-ASCII":
		return utf8Charset, nil
	case "UTF-16":
		e = newUTF16(unicode.BigEndian) // unless the file has a byte-order mark
	}

	newline, err := e.NewEncoder().Bytes([]byte("\n"))
	if err != nil || len(newline) == 0 {
		return utf8Charset, fmt.Errorf("encoding %q has no newline, so it cannot be used for log files", name)
	}
	return charset{decoder: e.NewDecoder(), newline: newline}, nil
}

func newUTF16(order unicode.Endianness) encoding.Encoding {
	return unicode.UTF16(order, unicode.IgnoreBOM)
}

// detectFrom returns the charset of a file, judging by its first bytes. A byte-order mark overrides
// c. Without one, UTF-16 gets the byte order in which the first character is Latin.
func (c charset) detectFrom(r io.ReaderAt) charset {
	var b [3]byte
	n, _ := r.ReadAt(b[:], 0)
	head := b[:n]
	mayBeUTF16 := len(c.newline) == 2 && n >= 2

	switch {
	case bytes.HasPrefix(head, []byte("\xef\xbb\xbf")):
		return charset{newline: utf8Charset.newline, bomBytes: 3}
	case bytes.HasPrefix(head, []byte("\xff\xfe")):
		return charset{decoder: newUTF16(unicode.LittleEndian).NewDecoder(), newline: []byte("\n\x00"), bomBytes: 2}
	case bytes.HasPrefix(head, []byte("\xfe\xff")):
		return charset{decoder: newUTF16(unicode.BigEndian).NewDecoder(), newline: []byte("\x00\n"), bomBytes: 2}
	case mayBeUTF16 && b[0] != 0 && b[1] == 0:
		return charset{decoder: newUTF16(unicode.LittleEndian).NewDecoder(), newline: []byte("\n\x00")}
	case mayBeUTF16 && b[0] == 0 && b[1] != 0:
		return charset{decoder: newUTF16(unicode.BigEndian).NewDecoder(), newline: []byte("\x00\n")}
	}
	return c
}

// indexNewline returns the index of the first newline in b, or -1. b must start at a character
// boundary.
func (c *charset) indexNewline(b []byte) int {
	for from := 0; ; {
		at := bytes.Index(b[from:], c.newline)
		if at < 0 {
			return -1
		}

		from += at
		if from%len(c.newline) == 0 {
			return from
		}
		from++
	}
}

// appendUTF8 decodes a line and appends it to text. Invalid sequences become U+FFFD.
func (c *charset) appendUTF8(text, line []byte) []byte {
	c.decoder.Reset()
	out, _, err := transform.Append(c.decoder, text, line)
	if err != nil {
		return append(text, line...)
	}
	return out
}
