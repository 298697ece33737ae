package extract

import (
	"bytes"
	"strconv"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Unescape appends the decoded text of an escaped String to dst. Invalid UTF-8 is preserved.
func Unescape(dst, text []byte) []byte {
	for {
		i := bytes.IndexByte(text, '\\')
		if i < 0 || i+1 >= len(text) {
			return append(dst, text...)
		}

		dst = append(dst, text[:i]...)
		c := text[i+1]
		text = text[i+2:]

		switch c {
		case 'b':
			c = '\b'
		case 'f':
			c = '\f'
		case 'n':
			c = '\n'
		case 'r':
			c = '\r'
		case 't':
			c = '\t'
		case 'u':
			var r rune
			r, text = decodeUnicodeEscape(text)
			dst = utf8.AppendRune(dst, r)
			continue
		}
		dst = append(dst, c)
	}
}

// decodeUnicodeEscape decodes the digits after \u, including the second half of a surrogate pair.
func decodeUnicodeEscape(text []byte) (rune, []byte) {
	r, _ := parseHex4(text)
	text = text[min(4, len(text)):]
	if !utf16.IsSurrogate(r) {
		return r, text
	}

	if len(text) >= 6 && text[0] == '\\' && text[1] == 'u' {
		if low, ok := parseHex4(text[2:]); ok {
			if both := utf16.DecodeRune(r, low); both != utf8.RuneError {
				return both, text[6:]
			}
		}
	}
	return utf8.RuneError, text
}

// parseHex4 reads four hexadecimal digits.
func parseHex4(text []byte) (rune, bool) {
	if len(text) < 4 {
		return utf8.RuneError, false
	}

	var r rune
	for _, c := range text[:4] {
		switch {
		case c-'0' < 10:
			c -= '0'
		case c|0x20-'a' < 6:
			c = c | 0x20 - 'a' + 10
		default:
			return utf8.RuneError, false
		}
		r = r<<4 | rune(c)
	}
	return r, true
}

// isPlain has the ASCII characters that Quote copies.
var isPlain = func() (table [256]bool) {
	for c := byte(' '); c < utf8.RuneSelf; c++ {
		table[c] = !strings.ContainsRune(`"\<>&`, rune(c))
	}
	return table
}()

// Quote appends text as a JSON string, with <, > and & escaped as encoding/json does. An invalid byte
// becomes \ufffd. jsontext.AppendQuote writes none of these escapes.
func Quote(dst, text []byte) []byte {
	const digits = "0123456789abcdef"
	dst = append(dst, '"')

	for i := 0; i < len(text); {
		begin := i
		for i < len(text) && isPlain[text[i]] {
			i++
		}
		dst = append(dst, text[begin:i]...)
		if i == len(text) {
			break
		}

		c := text[i]
		if c >= utf8.RuneSelf {
			r, n := utf8.DecodeRune(text[i:])
			switch {
			case r == utf8.RuneError && n == 1:
				dst = append(dst, `\ufffd`...)
			case r == '\u2028' || r == '\u2029':
				dst = append(dst, `\u202`...)
				dst = append(dst, digits[r&0xf])
			default:
				dst = append(dst, text[i:i+n]...)
			}
			i += n
			continue
		}

		i++
		switch {
		case c == '"' || c == '\\':
			dst = append(dst, '\\', c)
		case c == '\n':
			dst = append(dst, `\n`...)
		case c == '\r':
			dst = append(dst, `\r`...)
		case c == '\t':
			dst = append(dst, `\t`...)
		case c == '\b':
			dst = append(dst, `\b`...)
		case c == '\f':
			dst = append(dst, `\f`...)
		default:
			dst = append(dst, `\u00`...)
			dst = append(dst, digits[c>>4], digits[c&0xf])
		}
	}
	return append(dst, '"')
}

// Compact appends a JSON value without insignificant white space.
func Compact(dst, text []byte) []byte {
	for i := 0; i < len(text); i++ {
		switch c := text[i]; c {
		case ' ', '\t', '\n', '\r':
		case '"':
			r := reader{text: text, pos: i}
			_, _ = r.readString()
			dst = append(dst, text[i:r.pos]...)
			i = r.pos - 1
		default:
			dst = append(dst, c)
		}
	}
	return dst
}

// Decimal appends a JSON number without an exponent or trailing zeros in the fraction. Integers of
// any length stay exact.
func Decimal(dst, text []byte) []byte {
	if bytes.ContainsAny(text, "eE") {
		f, err := strconv.ParseFloat(string(text), 64)
		if err != nil {
			return append(dst, text...)
		}
		return strconv.AppendFloat(dst, f, 'f', -1, 64)
	}
	if bytes.IndexByte(text, '.') >= 0 {
		text = bytes.TrimSuffix(bytes.TrimRight(text, "0"), []byte("."))
	}
	return append(dst, text...)
}

// A Member is a name with its value.
type Member struct{ Name, Value Value }

// Members appends the members of an object to dst, or returns false if text is not one.
func Members(dst []Member, text []byte) ([]Member, bool) {
	var all Paths
	if !all.Find(text, nil) {
		return dst, false
	}

	r := reader{text: text}
	if r.skipSpace() != '{' {
		return dst, true // null
	}

	for r.pos++; r.skipSpace() == '"'; {
		name, _ := r.readString()
		r.skipSpace()
		r.pos++
		value, _ := r.readValue(nil, 1)
		dst = append(dst, Member{name, value})
		r.skipSpace()
		r.pos++
	}
	return dst, true
}

// Elements appends the elements of an array to dst verbatim, or returns false if text is not an
// array.
func Elements(dst [][]byte, text []byte) ([][]byte, bool) {
	r := reader{text: text}
	if r.skipSpace() != '[' {
		return dst, false
	}

	begin := r.pos
	if !r.readArray(1) {
		return dst, false
	}
	r.skipSpace()
	if r.pos != len(text) {
		return dst, false
	}

	for r.pos = begin + 1; r.skipSpace() != ']'; {
		from := r.pos
		_, _ = r.readValue(nil, 1)
		dst = append(dst, text[from:r.pos])
		if r.skipSpace() == ',' {
			r.pos++
		}
	}
	return dst, true
}
