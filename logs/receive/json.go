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

// pushJSON reads
//
//	{"streams": [{"stream": {"a": "b"}, "values": [["NANOSECONDS", "line", {"meta": "x"}]]}]}
//
// or several of them behind each other. Texts are unescaped where they stand, so that lines
// are parts of b. What is no text where one belongs is taken as it is written.
func pushJSON(in *request, b []byte) error {
	c := &cursor{b: b}
	for first := true; first || c.peek() != end; first = false {
		streams := false
		err := c.object(func(key []byte) error {
			if string(key) != "streams" {
				return c.skip()
			}
			streams = true
			return c.array(func() error { return jsonStream(in, c) })
		})
		if err == nil && !streams {
			err = errors.New(`an object without "streams"`)
		}
		if err != nil {
			return fmt.Errorf("read JSON at byte %d: %w", c.i, err)
		}
	}
	return nil
}

// jsonStream reads a stream. Its labels may stand behind its lines, which then wait.
func jsonStream(in *request, c *cursor) error {
	begun, waiting := false, []int(nil)
	err := c.object(func(key []byte) error {
		switch string(key) {
		case "stream":
			c.peek()
			from := c.i
			if err := c.skip(); err != nil {
				return err
			}
			begun = true
			in.begin(jsonLabels, c.b[from:c.i], parseJSONLabels)
			return nil
		case "values":
			if begun {
				return jsonValues(in, c)
			}
			waiting = append(waiting, c.i)
		}
		return c.skip()
	})
	if err != nil {
		return err
	}
	if !begun {
		in.begin(jsonLabels, []byte("{}"), parseJSONLabels)
	}
	for _, at := range waiting {
		if err := jsonValues(in, &cursor{b: c.b, i: at}); err != nil {
			return err
		}
	}
	return nil
}

// jsonValues reads the lines of a stream.
func jsonValues(in *request, c *cursor) error {
	return c.array(func() error {
		e, n := logs.Entry{Time: unsaid}, 0
		var at []byte
		err := c.array(func() (err error) {
			switch n++; n {
			case 1:
				at, err = c.value()
			case 2:
				e.Line, err = c.value()
			case 3:
				e.Meta, err = jsonMeta(in, c)
			default:
				err = c.skip()
			}
			return err
		})
		if err != nil {
			return err
		}
		if n < 2 {
			in.wrong(errors.New(`a line is not ["NANOSECONDS", "text"]`))
			return nil
		}
		if in.state.IncomingTime && len(at) > 0 {
			if e.Time, err = strconv.ParseInt(view(at), 10, 64); err != nil {
				in.wrong(fmt.Errorf("the time %q is not in nanoseconds", short(at)))
				return nil
			}
		}
		return in.line(e)
	})
}

// jsonMeta reads metadata; what is no object has none.
func jsonMeta(in *request, c *cursor) (telemetry.Labels, error) {
	if c.peek() != '{' {
		return labels.EmptyLabels(), c.skip()
	}
	err := c.object(func(key []byte) error {
		value, err := c.value()
		in.meta(key, value)
		return err
	})
	return in.metaDone(), err
}

// parseJSONLabels reads {"a": "b"}, without changing text. Of equal names the last counts.
func parseJSONLabels(text []byte) (telemetry.Labels, error) {
	c := &cursor{b: bytes.Clone(text)}
	b := labels.NewBuilder(labels.EmptyLabels())
	count := 0
	err := c.object(func(key []byte) error {
		if count++; count > maxLabels {
			return errManyLabels
		}
		kind := c.peek()
		value, err := c.value()
		if err == nil && (kind == '{' || kind == '[') {
			err = fmt.Errorf("the value of %q is no text", short(key))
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
	c := &cursor{b: b}
	if c.peek() != '{' {
		return false
	}
	c.i++
	next := c.peek()
	return next == '"' || next == '}'
}

// A cursor reads JSON. It checks what it needs, not all that the standard forbids.
type cursor struct {
	b []byte
	i int
}

// end is what peek returns at the end. No value begins with it.
const end = 0

var (
	errShort  = errors.New("the text ends too early")
	errSyntax = errors.New("this is no JSON")
)

// peek returns the next byte that is no space, without stepping over it.
func (c *cursor) peek() byte {
	for ; c.i < len(c.b); c.i++ {
		switch ch := c.b[c.i]; ch {
		case ' ', '\t', '\n', '\r':
		case end:
			return '?' // what is no end
		default:
			return ch
		}
	}
	return end
}

// take steps over one byte, which must be want.
func (c *cursor) take(want byte) error {
	switch c.peek() {
	case want:
		c.i++
		return nil
	case end:
		return errShort
	}
	return errSyntax
}

// object calls f at each value of an object. f steps over it.
func (c *cursor) object(f func(key []byte) error) error {
	return c.list('{', '}', func() error {
		if c.peek() != '"' {
			return errSyntax
		}
		key, err := c.text()
		if err != nil {
			return err
		}
		if err := c.take(':'); err != nil {
			return err
		}
		return f(key)
	})
}

// array calls f at each element of an array, or not at all if there is null. f steps over
// the element.
func (c *cursor) array(f func() error) error {
	if c.peek() == 'n' {
		return c.skip()
	}
	return c.list('[', ']', f)
}

// list calls f at each of the things between open and shut, which commas part.
func (c *cursor) list(open, shut byte, f func() error) error {
	if err := c.take(open); err != nil {
		return err
	}
	if c.peek() == shut {
		c.i++
		return nil
	}
	for {
		if err := f(); err != nil {
			return err
		}
		if c.peek() == shut {
			c.i++
			return nil
		}
		if err := c.take(','); err != nil {
			return err
		}
	}
}

// value returns a text without its quotes, or anything else as it is written.
func (c *cursor) value() ([]byte, error) {
	if c.peek() == '"' {
		return c.text()
	}
	from := c.i
	err := c.skip()
	return c.b[from:c.i], err
}

// skip steps over a value.
func (c *cursor) skip() error {
	for depth := 0; ; {
		switch c.peek() {
		case end:
			return errShort
		case '"':
			if err := c.skipText(); err != nil {
				return err
			}
		case '{', '[':
			depth++
			c.i++
		case '}', ']':
			depth--
			c.i++
		case ',', ':':
			if depth <= 0 {
				return errSyntax
			}
			c.i++
			continue
		default:
			c.skipWord()
		}
		if depth < 0 {
			return errSyntax
		}
		if depth == 0 {
			return nil
		}
	}
}

// skipWord steps over a number, true, false or null.
func (c *cursor) skipWord() {
	for ; c.i < len(c.b); c.i++ {
		switch c.b[c.i] {
		case ' ', '\t', '\n', '\r', ',', ':', '{', '}', '[', ']', '"':
			return
		}
	}
}

// skipText steps over a text, which begins here.
func (c *cursor) skipText() error {
	for i := c.i + 1; ; i++ {
		n := bytes.IndexByte(c.b[i:], '"')
		if n < 0 {
			c.i = len(c.b)
			return errShort
		}
		i += n
		back := i
		for c.b[back-1] == '\\' {
			back--
		}
		if (i-back)%2 == 0 {
			c.i = i + 1
			return nil
		}
	}
}

// text returns the text that begins here, unescaped where it stands: it never gets longer.
func (c *cursor) text() ([]byte, error) {
	from := c.i + 1
	if err := c.skipText(); err != nil {
		return nil, err
	}
	s := c.b[from : c.i-1]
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
		r, n := escaped(s[at:])
		if n == 0 {
			return nil, errSyntax
		}
		at += n
		to = len(utf8.AppendRune(s[:to], r))
	}
	return s[:to], nil
}

// escapes are what follows a backslash, but for u.
var escapes = [256]byte{'"': '"', '\\': '\\', '/': '/', 'b': '\b', 'f': '\f', 'n': '\n', 'r': '\r', 't': '\t'}

// escaped returns the character that s begins with, and its length in s; 0 if it is none.
// Half a pair of surrogates is U+FFFD.
func escaped(s []byte) (rune, int) {
	if len(s) < 2 {
		return 0, 0
	}
	if ch := escapes[s[1]]; ch != 0 {
		return rune(ch), 2
	}
	r, ok := fourHex(s)
	if !ok {
		return 0, 0
	}
	if !utf16.IsSurrogate(r) {
		return r, 6
	}
	if second, ok := fourHex(s[6:]); ok {
		if both := utf16.DecodeRune(r, second); both != utf8.RuneError {
			return both, 12
		}
	}
	return utf8.RuneError, 6
}

// fourHex reads \uXXXX.
func fourHex(s []byte) (rune, bool) {
	if len(s) < 6 || s[0] != '\\' || s[1] != 'u' {
		return 0, false
	}
	n, err := strconv.ParseUint(view(s[2:6]), 16, 16)
	return rune(n), err == nil
}
