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

// A charset says how the bytes of a file are text. In every charset that has been used
// for logs, the bytes of a newline are found at the end of a line, and nowhere else if
// one looks at multiples of their number. So a file is cut into lines first, and each is
// decoded then.
type charset struct {
	decoder  *encoding.Decoder // nil: the bytes are sent as they are, which UTF-8 wants
	newline  []byte
	bomBytes int // bytes of the byte-order mark that the file begins with
}

// utf8Charset is UTF-8.
var utf8Charset = charset{newline: []byte("\n")}

// newCharset returns the charset with an IANA name; empty: UTF-8.
func newCharset(name string) (charset, error) {
	if name == "" {
		return utf8Charset, nil
	}
	e, err := ianaindex.IANA.Encoding(name)
	if err != nil || e == nil {
		return utf8Charset, fmt.Errorf("unknown encoding %q: use a name that IANA lists, for instance utf-16le or windows-1252", name)
	}
	switch canonical, _ := ianaindex.IANA.Name(e); canonical {
	case "UTF-8", "US-ASCII":
		return utf8Charset, nil
	case "UTF-16":
		e = newUTF16(unicode.BigEndian) // unless the file says otherwise
	}
	newline, err := e.NewEncoder().Bytes([]byte("\n"))
	if err != nil || len(newline) == 0 {
		return utf8Charset, fmt.Errorf("encoding %q has no newline: no file of lines can have it", name)
	}
	return charset{decoder: e.NewDecoder(), newline: newline}, nil
}

func newUTF16(order unicode.Endianness) encoding.Encoding {
	return unicode.UTF16(order, unicode.IgnoreBOM)
}

// detectFrom returns the charset of a file that begins so. A byte-order mark overrules the name;
// without one, UTF-16 is of the order in which its first character is a Latin one.
func (c charset) detectFrom(r io.ReaderAt) charset {
	var b [3]byte
	n, _ := r.ReadAt(b[:], 0)
	head, wide := b[:n], len(c.newline) == 2
	switch {
	case bytes.HasPrefix(head, []byte("\xef\xbb\xbf")):
		return charset{newline: utf8Charset.newline, bomBytes: 3}
	case bytes.HasPrefix(head, []byte("\xff\xfe")):
		return charset{decoder: newUTF16(unicode.LittleEndian).NewDecoder(), newline: []byte("\n\x00"), bomBytes: 2}
	case bytes.HasPrefix(head, []byte("\xfe\xff")):
		return charset{decoder: newUTF16(unicode.BigEndian).NewDecoder(), newline: []byte("\x00\n"), bomBytes: 2}
	case wide && n >= 2 && b[0] != 0 && b[1] == 0:
		return charset{decoder: newUTF16(unicode.LittleEndian).NewDecoder(), newline: []byte("\n\x00")}
	case wide && n >= 2 && b[0] == 0 && b[1] != 0:
		return charset{decoder: newUTF16(unicode.BigEndian).NewDecoder(), newline: []byte("\x00\n")}
	}
	return c
}

// indexNewline returns where the first newline in b is, or -1. b begins with a character.
func (c *charset) indexNewline(b []byte) int {
	for from := 0; ; {
		at := bytes.Index(b[from:], c.newline)
		if at < 0 {
			return -1
		}
		if from += at; from%len(c.newline) == 0 {
			return from
		}
		from++
	}
}

// appendUTF8 appends a line in UTF-8 to text. What is no character becomes U+FFFD.
func (c *charset) appendUTF8(text, line []byte) []byte {
	c.decoder.Reset()
	out, _, err := transform.Append(c.decoder, text, line)
	if err != nil {
		return append(text, line...)
	}
	return out
}
