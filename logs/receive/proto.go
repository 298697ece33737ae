package receive

import (
	"errors"
	"fmt"
	"math"
	"strconv"

	"github.com/prometheus/prometheus/model/labels"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/telemetry"
)

// parseProto reads a message of this form, and skips unknown fields.
//
//	PushRequest  1 streams, repeated
//	Stream       1 labels, text   2 entries, repeated
//	Entry        1 time   2 line   3 metadata: pairs, repeated
//	time         1 seconds   2 nanoseconds
//	pair         1 name   2 value
func parseProto(in *request, b []byte) error {
	for len(b) > 0 {
		f, rest, err := nextField(b)
		if err != nil {
			return fmt.Errorf("read streams: %w", err)
		}
		b = rest

		if f.tag != bytes1 {
			continue
		}
		if err := parseProtoStream(in, f.bytes); err != nil {
			return err
		}
	}
	return nil
}

// parseProtoStream reads a stream. Its labels may follow its lines, although no known sender does
// this.
func parseProtoStream(in *request, b []byte) error {
	var text []byte
	for rest := b; len(rest) > 0; {
		f, after, err := nextField(rest)
		if err != nil {
			in.rejectLine(fmt.Errorf("read a stream: %w", err))
			return nil
		}
		rest = after

		if f.tag == bytes1 {
			text = f.bytes
			break
		}
	}
	in.startStream(textLabels, text, parseLabels)

	for len(b) > 0 {
		f, rest, err := nextField(b)
		if err != nil {
			in.rejectLine(fmt.Errorf("read a stream: %w", err))
			return nil
		}
		b = rest
		if f.tag != bytes2 {
			continue
		}

		e, err := in.parseEntry(f.bytes)
		if err != nil {
			in.rejectLine(fmt.Errorf("read a line: %w", err))
			continue
		}
		if err := in.addLine(e); err != nil {
			return err
		}
	}
	return nil
}

// parseEntry decodes an Entry message. The line aliases b.
func (in *request) parseEntry(b []byte) (e logs.Entry, err error) {
	var at protoTimestamp
	hasMeta := false
	for len(b) > 0 {
		f, rest, err := nextField(b)
		if err != nil {
			return e, err
		}
		b = rest

		switch f.tag {
		case bytes1:
			if err := at.merge(f.bytes); err != nil {
				return e, err
			}
		case bytes2:
			e.Line = f.bytes
		case bytes3:
			hasMeta = true
			name, value, err := parseLabelPair(f.bytes)
			if err != nil {
				return e, err
			}
			in.addMeta(name, value)
		}
	}

	if hasMeta {
		e.Meta = in.finishMeta()
	}
	e.Time = at.unixNano()
	return e, nil
}

// A protoTimestamp is a google.protobuf.Timestamp.
type protoTimestamp struct{ sec, nano int64 }

// merge decodes b into t. As protobuf requires, a repeated message is merged with the earlier one.
func (t *protoTimestamp) merge(b []byte) error {
	for len(b) > 0 {
		f, rest, err := nextField(b)
		if err != nil {
			return err
		}
		b = rest

		switch f.tag {
		case varint1:
			t.sec = int64(f.value)
		case varint2:
			t.nano = int64(int32(f.value))
		}
	}
	return nil
}

// unixNano returns the time in Unix ns, or noTimestamp if it is zero or out of range.
func (t protoTimestamp) unixNano() int64 {
	const maxSeconds = math.MaxInt64/1_000_000_000 - 1
	if t == (protoTimestamp{}) || t.sec > maxSeconds || t.sec < -maxSeconds {
		return noTimestamp
	}
	return t.sec*1e9 + t.nano
}

func parseLabelPair(b []byte) (name, value []byte, err error) {
	for len(b) > 0 {
		f, rest, err := nextField(b)
		if err != nil {
			return nil, nil, err
		}
		b = rest

		switch f.tag {
		case bytes1:
			name = f.bytes
		case bytes2:
			value = f.bytes
		}
	}
	return name, value, nil
}

// The tags of the known fields, by wire type and number. A field with another wire type is unknown.
const (
	varint1 = 1<<3 | uint64(protowire.VarintType)
	varint2 = 2<<3 | uint64(protowire.VarintType)
	bytes1  = 1<<3 | uint64(protowire.BytesType)
	bytes2  = 2<<3 | uint64(protowire.BytesType)
	bytes3  = 3<<3 | uint64(protowire.BytesType)
)

// A protoField is a decoded field. Its wire type determines whether bytes or value is set.
type protoField struct {
	tag   uint64
	bytes []byte
	value uint64
}

// nextField returns the first field of a message and the remaining bytes.
func nextField(b []byte) (f protoField, rest []byte, err error) {
	number, kind, n := protowire.ConsumeTag(b)
	if n < 0 {
		return f, nil, protowire.ParseError(n)
	}
	f.tag = protowire.EncodeTag(number, kind)
	b = b[n:]

	switch kind {
	case protowire.BytesType:
		f.bytes, n = protowire.ConsumeBytes(b)
	case protowire.VarintType:
		f.value, n = protowire.ConsumeVarint(b)
	default:
		n = protowire.ConsumeFieldValue(number, kind, b)
	}
	if n < 0 {
		return f, nil, protowire.ParseError(n)
	}
	return f, b[n:], nil
}

var (
	errLabelSyntax   = errors.New(`want {name="value", …}`)
	errDuplicateName = errors.New("duplicate label name")
)

// parseLabels reads {a="b", c="d"}. Values are quoted as in Go, names may be.
func parseLabels(text []byte) (telemetry.Labels, error) {
	none := labels.EmptyLabels()
	s := skipSpace(string(text))
	if s == "" || s[0] != '{' {
		return none, errLabelSyntax
	}

	var b labels.ScratchBuilder
	for s = skipSpace(s[1:]); ; s = skipSpace(s[1:]) {
		if s != "" && s[0] == '}' && skipSpace(s[1:]) == "" {
			break // {} or {a="b",}
		}

		name, rest, err := cutLabelName(s)
		if err != nil {
			return none, err
		}
		rest = skipSpace(rest)
		if rest == "" || rest[0] != '=' {
			return none, errLabelSyntax
		}

		value, rest, err := cutQuoted(skipSpace(rest[1:]))
		if err != nil {
			return none, err
		}
		if value != "" {
			b.Add(telemetry.Text(name), telemetry.Text(value))
		}

		s = skipSpace(rest)
		if s != "" && s[0] == '}' {
			if skipSpace(s[1:]) != "" {
				return none, errLabelSyntax
			}
			break
		}
		if s == "" || s[0] != ',' {
			return none, errLabelSyntax
		}
	}

	b.Sort()
	lset := b.Labels()
	if lset.Len() > maxLabels {
		return none, errManyLabels
	}
	if _, twice := lset.HasDuplicateLabelNames(); twice {
		return none, errDuplicateName
	}
	return lset, nil
}

func skipSpace(s string) string {
	for s != "" && isSpace(s[0]) {
		s = s[1:]
	}
	return s
}

func isSpace(c byte) bool {
	switch c {
	case ' ', '\t', '\n', '\r':
		return true
	}
	return false
}

func isQuote(c byte) bool { return c == '"' || c == '`' || c == '\'' }

// cutLabelName cuts a name off the start of s. An unquoted name ends at the next syntax character.
// Names are validated later, after relabelling.
func cutLabelName(s string) (name, rest string, err error) {
	if s != "" && isQuote(s[0]) {
		return cutQuoted(s)
	}

	for i := range len(s) {
		switch s[i] {
		case ' ', '\t', '\n', '\r', '=', ',', '{', '}', '"', '`', '\'', '!', '~':
			if i > 0 {
				return s[:i], s[i:], nil
			}
			return "", "", errLabelSyntax
		}
	}
	return "", "", errLabelSyntax
}

// cutQuoted cuts a quoted string off the start of s. It allows raw newlines, which some senders do
// not escape.
func cutQuoted(s string) (text, rest string, err error) {
	if s == "" || !isQuote(s[0]) {
		return "", "", errLabelSyntax
	}

	quote := s[0]
	escaped := false
	for i := 1; i < len(s); i++ {
		switch {
		case s[i] == quote && !escaped:
			return s[1:i], s[i+1:], nil
		case s[i] == quote:
			text, err := unescape(s[1:i], quote)
			return text, s[i+1:], err
		case s[i] == '\\' && quote != '`':
			escaped = true
			i++
		}
	}
	return "", "", errLabelSyntax
}

// unescape decodes the escape sequences in s, which was enclosed in quote.
func unescape(s string, quote byte) (string, error) {
	out := make([]byte, 0, len(s))
	for s != "" {
		if s[0] != '\\' {
			out = append(out, s[0])
			s = s[1:]
			continue
		}

		r, multibyte, tail, err := strconv.UnquoteChar(s, quote)
		if err != nil {
			return "", fmt.Errorf("decode escape sequence in %q: %w", truncateText([]byte(s)), err)
		}
		s = tail
		if multibyte {
			out = append(out, string(r)...)
		} else {
			out = append(out, byte(r))
		}
	}
	return string(out), nil
}
