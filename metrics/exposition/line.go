package exposition

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"unicode/utf8"

	"github.com/prometheus/common/model"
)

// Kind is the type of a line.
type Kind uint8

// Kinds of lines.
const (
	Blank   Kind = iota // only whitespace
	Comment             // a comment other than TYPE and HELP
	Type                // the type of a family
	Help                // the help text of a family
	Series              // a sample of a series
)

// A Line is one line of a body. Its slices point into the body. The zero Line is ready for Parse,
// and reusing a Line avoids allocations.
type Line struct {
	Kind Kind
	Size int // bytes, with the newline

	// Set for Series:
	Text  []byte // series text: from the start of the line up to the tail
	Value float64
	T     int64 // Unix ms; only with HasT
	HasT  bool

	// Set for Type and Help:
	Family  []byte
	Meaning []byte           // raw help text, or the name of the type
	Metric  model.MetricType // of Type

	name  span
	pairs []labelSpans
}

// A span is a part of the series text.
type span struct{ from, to int }

// A labelSpans locates the raw name and value of a label, without quotes.
type labelSpans struct{ name, value span }

var errTruncated = errors.New("line ends early")

// Parse reads the line at the start of b, which must end in a newline and contain no NUL byte.
// After an error, l is invalid. MeasureLine bounds its cost.
func (l *Line) Parse(b []byte) error {
	*l = Line{pairs: l.pairs[:0]}

	i := skipBlanks(b, 0)
	if i >= len(b) {
		return errTruncated
	}

	switch b[i] {
	case '\n':
		l.Size = i + 1
		return nil
	case '#':
		return l.parseMeta(b, i+1)
	}
	return l.parseSeries(b, i)
}

// parseSeries reads a series line whose first non-blank byte is at i.
//
// The series text begins at the start of the line: blanks before a name belong
// to the name, as textparse has it, and make it invalid later.
func (l *Line) parseSeries(b []byte, i int) error {
	l.Kind = Series

	named := false
	if b[i] != '{' {
		end := skipName(b, i, true)
		if end == i {
			return newSyntaxError("a metric name", b[i:])
		}
		l.name = span{0, end}
		named = true
		l.Text = b[:end]
		i = skipBlanks(b, end)
	}

	if i < len(b) && b[i] == '{' {
		end, err := l.parseLabels(b, i+1, named)
		if err != nil {
			return err
		}
		l.Text = b[:end]
	}

	v, t, n, err := Tail(b[len(l.Text):])
	if err != nil {
		return err
	}
	l.Value = v
	l.Size = len(l.Text) + n
	if t != NoTime {
		l.T = t
		l.HasT = true
	}
	return nil
}

// parseLabels reads labels from i, after the opening brace, and returns the index after the closing
// brace. A lone quoted string among them is the metric name, which is required unless named is set.
func (l *Line) parseLabels(b []byte, i int, named bool) (int, error) {
	for {
		i = skipBlanks(b, i)
		if i < len(b) && b[i] == '}' {
			break
		}

		name, end, err := parseLabelName(b, i)
		if err != nil {
			return 0, err
		}

		next := skipBlanks(b, end)
		hasNoValue := next < len(b) && (b[next] == ',' || b[next] == '}')
		if b[i] == '"' && hasNoValue {
			if named {
				return 0, errors.New("metric name is given twice")
			}
			l.name = name
			named = true

			i = next
			if b[i] == ',' {
				i++
			}
			continue
		}

		val, end, err := parseLabelValue(b, next)
		if err != nil {
			return 0, err
		}
		l.pairs = append(l.pairs, labelSpans{name, val})

		i = skipBlanks(b, end)
		if i < len(b) && b[i] == ',' {
			i++
		}
	}

	if !named {
		return 0, errors.New("metric name is missing")
	}
	return i + 1, nil
}

// parseLabelName reads a label's name, quoted or not, at i.
func parseLabelName(b []byte, i int) (name span, end int, err error) {
	if i < len(b) && b[i] == '"' {
		end, err = skipQuoted(b, i)
		return span{i + 1, end - 1}, end, err
	}

	end = skipName(b, i, false)
	if end == i {
		return span{}, 0, newSyntaxError("a label name", b[i:])
	}
	return span{i, end}, end, nil
}

// parseLabelValue reads the equals sign at i and the value after it.
func parseLabelValue(b []byte, i int) (val span, end int, err error) {
	if i >= len(b) || b[i] != '=' {
		return span{}, 0, newSyntaxError("an equals sign", b[min(i, len(b)):])
	}

	i = skipBlanks(b, i+1)
	if i >= len(b) || b[i] != '"' {
		return span{}, 0, newSyntaxError("a quoted label value", b[min(i, len(b)):])
	}

	end, err = skipQuoted(b, i)
	if err != nil {
		return span{}, 0, err
	}
	if !utf8.Valid(b[i:end]) {
		return span{}, 0, fmt.Errorf("label value %.200q is not valid UTF-8", b[i:end])
	}
	return span{i + 1, end - 1}, end, nil
}

// skipQuoted returns the index after the string that opens at i. A string may contain newlines, but
// not directly after a backslash.
func skipQuoted(b []byte, i int) (int, error) {
	for j := i + 1; j < len(b); j++ {
		switch b[j] {
		case '"':
			return j + 1, nil
		case '\\':
			j++
			if j < len(b) && b[j] == '\n' {
				return 0, errors.New("a newline is escaped in a quoted string")
			}
		}
	}
	return 0, errTruncated
}

// NoTime is the timestamp that Tail returns for a line without one.
const NoTime = -1 << 63

// Tail parses the part of a line after the series text: a value, an optional timestamp in Unix ms
// (otherwise NoTime), and a newline. n is the number of bytes consumed.
func Tail(b []byte) (v float64, t int64, n int, err error) {
	b = b[:min(len(b), MaxLineBytes)] // an error copies the value
	i := skipBlanks(b, 0)
	v, size := parseDecimal(b[i:])
	end := i + size
	if size == 0 || end >= len(b) || b[end] > ' ' {
		// The value is not a plain decimal number.
		end = i
		for end < len(b) && !isValueEnd(b[end]) {
			end++
		}
		v, err = Number(b[i:end])
		if err != nil {
			return 0, 0, 0, err
		}
	}

	if end < len(b) && b[end] == '\n' {
		return v, NoTime, end + 1, nil
	}
	t, n, err = parseTimestamp(b, end)
	return v, t, n, err
}

// isValueEnd reports whether c ends the value of a sample.
func isValueEnd(c byte) bool { return c == ' ' || c == '\t' || c == '\n' || c == '{' }

// parseTimestamp reads the rest of a line from i, where the value ends.
func parseTimestamp(b []byte, i int) (t int64, n int, err error) {
	i = skipBlanks(b, i)
	start := i
	for i < len(b) && b[i]-'0' <= 9 {
		i++
	}

	t = NoTime
	if i > start {
		t, err = strconv.ParseInt(unsafeString(b[start:i]), 10, 64)
		if err != nil {
			return 0, 0, fmt.Errorf("parse timestamp: %w", err)
		}
	}

	i = skipBlanks(b, i)
	if i >= len(b) || b[i] != '\n' {
		return 0, 0, newSyntaxError("a timestamp or a newline", b[i:])
	}
	return t, i + 1, nil
}

// skipBlanks returns the index of the first byte at or after i that is neither a
// space nor a tab.
func skipBlanks(b []byte, i int) int {
	for i < len(b) && (b[i] == ' ' || b[i] == '\t') {
		i++
	}
	return i
}

// skipName returns the index after the name at i, or i if there is none. A name consists of
// letters, underscores, optionally colons, and non-leading digits.
func skipName(b []byte, i int, colons bool) int {
	start := i
	for i < len(b) {
		c := b[i]
		switch {
		case c|0x20 >= 'a' && c|0x20 <= 'z', c == '_', c == ':' && colons:
		case c >= '0' && c <= '9' && i > start:
		default:
			return i
		}
		i++
	}
	return i
}

// newSyntaxError returns the error for unexpected input at the start of rest.
func newSyntaxError(expected string, rest []byte) error {
	if end := bytes.IndexByte(rest, '\n'); end >= 0 {
		rest = rest[:end+1]
	}

	if bytes.HasPrefix(rest, []byte("\r\n")) {
		return fmt.Errorf("expected %s, got CR LF: lines must end in LF", expected)
	}
	return fmt.Errorf("expected %s, got %.40q", expected, rest)
}
