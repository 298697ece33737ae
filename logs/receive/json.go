package receive

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// parseJSON reads
//
//	{"streams": [{"stream": {"a": "b"}, "values": [["NANOSECONDS", "line", {"meta": "x"}]]}]}
//
// or a sequence of such objects. Strings are unescaped in place, so lines alias b. If a value
// should be a string but is not, its JSON text is used.
func parseJSON(in *request, b []byte) error {
	sc := &jsonScanner{b: b}
	for first := true; first || sc.peek() != endOfInput; first = false {
		streams := false
		err := sc.readObject(func(key []byte) error {
			if string(key) != "streams" {
				return sc.skipValue()
			}
			streams = true
			return sc.readArray(func() error { return parseJSONStream(in, sc) })
		})
		if err == nil && !streams {
			err = errors.New(`an object without "streams"`)
		}
		if err != nil {
			return fmt.Errorf("read JSON at byte %d: %w", sc.i, err)
		}
	}
	return nil
}

// parseJSONStream reads a stream. Lines that precede the labels are parsed afterwards.
func parseJSONStream(in *request, sc *jsonScanner) error {
	if sc.peek() != '{' {
		return rejectJSONValue(in, sc, errors.New("a stream is not an object"))
	}

	hasLabels := false
	var deferred []int
	err := sc.readObject(func(key []byte) error {
		switch string(key) {
		case "stream":
			sc.peek()
			from := sc.i
			if err := sc.skipValue(); err != nil {
				return err
			}
			hasLabels = true
			in.startStream(jsonLabels, sc.b[from:sc.i], parseJSONLabels)
			return nil
		case "values":
			if hasLabels {
				return parseJSONValues(in, sc)
			}
			deferred = append(deferred, sc.i)
		}
		return sc.skipValue()
	})
	if err != nil {
		return err
	}

	if !hasLabels {
		in.startStream(jsonLabels, []byte("{}"), parseJSONLabels)
	}
	for _, at := range deferred {
		if err := parseJSONValues(in, &jsonScanner{b: sc.b, i: at}); err != nil {
			return err
		}
	}
	return nil
}

// parseJSONValues reads the lines of a stream.
func parseJSONValues(in *request, sc *jsonScanner) error {
	if kind := sc.peek(); kind != '[' && kind != 'n' {
		return rejectJSONValue(in, sc, errors.New(`"values" is not a list`))
	}

	return sc.readArray(func() error {
		if sc.peek() != '[' {
			return rejectJSONValue(in, sc, errLineSyntax)
		}

		e := logs.Entry{Time: noTimestamp}
		n := 0
		var at []byte
		err := sc.readArray(func() (err error) {
			n++
			switch n {
			case 1:
				at, err = sc.readValue()
			case 2:
				e.Line, err = sc.readValue()
			case 3:
				e.Meta, err = parseJSONMeta(in, sc)
			default:
				err = sc.skipValue()
			}
			return err
		})
		if err != nil {
			return err
		}

		if n < 2 {
			in.rejectLine(errLineSyntax)
			return nil
		}

		if sent, err := strconv.ParseInt(unsafeString(at), 10, 64); err == nil {
			e.Time = sent
		} else if in.config.IncomingTime && len(at) > 0 {
			in.rejectLine(fmt.Errorf("the time %q is not in nanoseconds", truncateText(at)))
			return nil
		}
		return in.addLine(e)
	})
}

var errLineSyntax = errors.New(`a line is not ["NANOSECONDS", "text"]`)

// rejectJSONValue skips the next value, and counts it as an invalid line.
func rejectJSONValue(in *request, sc *jsonScanner, cause error) error {
	err := sc.skipValue()
	if err == nil {
		in.rejectLine(cause)
	}
	return err
}

// parseJSONMeta reads structured metadata. A value that is not an object is ignored.
func parseJSONMeta(in *request, sc *jsonScanner) (telemetry.Labels, error) {
	if sc.peek() != '{' {
		return labels.EmptyLabels(), sc.skipValue()
	}

	err := sc.readObject(func(key []byte) error {
		value, err := sc.readValue()
		in.addMeta(key, value)
		return err
	})
	return in.finishMeta(), err
}

// parseJSONLabels parses {"a": "b"} without modifying text. For duplicate names the last value
// wins.
func parseJSONLabels(text []byte) (telemetry.Labels, error) {
	sc := &jsonScanner{b: bytes.Clone(text)}
	b := labels.NewBuilder(labels.EmptyLabels())
	count := 0
	err := sc.readObject(func(key []byte) error {
		count++
		if count > maxLabels {
			return errManyLabels
		}

		kind := sc.peek()
		value, err := sc.readValue()
		isNested := kind == '{' || kind == '['
		if err == nil && isNested {
			err = fmt.Errorf("the value of %q is not a string", truncateText(key))
		}
		if kind == 'n' {
			value = nil // null
		}

		b.Set(telemetry.Text(string(key)), telemetry.Text(string(value)))
		return err
	})
	return b.Labels(), err
}

// looksLikeJSON reports whether b begins as an object does. A Snappy block cannot.
func looksLikeJSON(b []byte) bool {
	sc := &jsonScanner{b: b}
	if sc.peek() != '{' {
		return false
	}

	sc.i++
	next := sc.peek()
	return next == '"' || next == '}'
}

// A jsonScanner reads JSON. It does not fully validate the input.
type jsonScanner struct {
	b []byte
	i int
}

// endOfInput is returned by peek at the end. No value starts with this byte.
const endOfInput = 0

var (
	errUnexpectedEnd = errors.New("the text ends too early")
	errSyntax        = errors.New("invalid JSON")
)

// peek skips whitespace and returns the next byte without consuming it.
func (sc *jsonScanner) peek() byte {
	for ; sc.i < len(sc.b); sc.i++ {
		switch ch := sc.b[sc.i]; ch {
		case ' ', '\t', '\n', '\r':
		case endOfInput:
			return '?' // a NUL byte must not look like the end
		default:
			return ch
		}
	}
	return endOfInput
}

// expectByte consumes one byte, which must be want.
func (sc *jsonScanner) expectByte(want byte) error {
	switch sc.peek() {
	case want:
		sc.i++
		return nil
	case endOfInput:
		return errUnexpectedEnd
	}
	return errSyntax
}

// readObject calls f for each member of an object. f must consume the value.
func (sc *jsonScanner) readObject(f func(key []byte) error) error {
	return sc.readList('{', '}', func() error {
		if sc.peek() != '"' {
			return errSyntax
		}
		key, err := sc.readString()
		if err != nil {
			return err
		}

		if err := sc.expectByte(':'); err != nil {
			return err
		}
		return f(key)
	})
}

// readArray calls f for each element of an array; null counts as empty. f must consume the element.
func (sc *jsonScanner) readArray(f func() error) error {
	if sc.peek() == 'n' {
		return sc.skipValue()
	}
	return sc.readList('[', ']', f)
}

// readList calls f for each comma-separated element between opening and closing.
func (sc *jsonScanner) readList(opening, closing byte, f func() error) error {
	if err := sc.expectByte(opening); err != nil {
		return err
	}

	if sc.peek() == closing {
		sc.i++
		return nil
	}

	for {
		if err := f(); err != nil {
			return err
		}

		if sc.peek() == closing {
			sc.i++
			return nil
		}
		if err := sc.expectByte(','); err != nil {
			return err
		}
	}
}

// readValue returns the content of a string, or the JSON text of any other value.
func (sc *jsonScanner) readValue() ([]byte, error) {
	if sc.peek() == '"' {
		return sc.readString()
	}

	from := sc.i
	err := sc.skipValue()
	return sc.b[from:sc.i], err
}

// skipValue skips a value, including nested values.
func (sc *jsonScanner) skipValue() error {
	for depth := 0; ; {
		switch sc.peek() {
		case endOfInput:
			return errUnexpectedEnd
		case '"':
			if err := sc.skipString(); err != nil {
				return err
			}
		case '{', '[':
			depth++
			sc.i++
		case '}', ']':
			depth--
			sc.i++
		case ',', ':':
			if depth <= 0 {
				return errSyntax
			}
			sc.i++
			continue
		default:
			sc.skipLiteral()
		}

		if depth < 0 {
			return errSyntax
		}
		if depth == 0 {
			return nil
		}
	}
}

// skipLiteral skips a number, true, false or null.
func (sc *jsonScanner) skipLiteral() {
	for ; sc.i < len(sc.b); sc.i++ {
		switch sc.b[sc.i] {
		case ' ', '\t', '\n', '\r', ',', ':', '{', '}', '[', ']', '"':
			return
		}
	}
}

// skipString skips the string at the current position.
func (sc *jsonScanner) skipString() error {
	for i := sc.i + 1; ; i++ {
		n := bytes.IndexByte(sc.b[i:], '"')
		if n < 0 {
			sc.i = len(sc.b)
			return errUnexpectedEnd
		}
		i += n

		// The quote is escaped if an odd number of backslashes precedes it.
		back := i
		for sc.b[back-1] == '\\' {
			back--
		}
		if (i-back)%2 == 0 {
			sc.i = i + 1
			return nil
		}
	}
}

// readString returns the string at the current position. It unescapes in place, which never makes a
// string longer.
func (sc *jsonScanner) readString() ([]byte, error) {
	from := sc.i + 1
	if err := sc.skipString(); err != nil {
		return nil, err
	}

	s := sc.b[from : sc.i-1]
	to := bytes.IndexByte(s, '\\')
	if to < 0 {
		return s, nil
	}

	for at := to; at < len(s); {
		if s[at] != '\\' {
			n := bytes.IndexByte(s[at:], '\\')
			if n < 0 {
				n = len(s) - at
			}
			to += copy(s[to:], s[at:at+n])
			at += n
			continue
		}

		r, n := decodeEscape(s[at:])
		if n == 0 { // an unknown escape stays as it is
			r, n = '\\', 1
		}
		at += n
		to = len(utf8.AppendRune(s[:to], r))
	}
	return s[:to], nil
}

// escapes maps the character after a backslash to its value, except for u.
var escapes = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// decodeEscape decodes the escape sequence at the start of s. It returns the character and the
// length of the sequence, or 0 if it is invalid. An unpaired surrogate becomes U+FFFD.
func decodeEscape(s []byte) (rune, int) {
	if len(s) < 2 {
		return 0, 0
	}
	if ch := escapes[s[1]]; ch != 0 {
		return rune(ch), 2
	}

	r, ok := decodeUnicodeEscape(s)
	if !ok {
		return 0, 0
	}
	if !utf16.IsSurrogate(r) {
		return r, 6
	}

	if second, ok := decodeUnicodeEscape(s[6:]); ok {
		if both := utf16.DecodeRune(r, second); both != utf8.RuneError {
			return both, 12
		}
	}
	return utf8.RuneError, 6
}

// decodeUnicodeEscape reads \uXXXX.
func decodeUnicodeEscape(s []byte) (rune, bool) {
	if len(s) < 6 || s[0] != '\\' || s[1] != 'u' {
		return 0, false
	}
	n, err := strconv.ParseUint(unsafeString(s[2:6]), 16, 16)
	return rune(n), err == nil
}
