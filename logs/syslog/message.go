package syslog

import (
	"bytes"
	"math"
	"time"
	"unsafe"
)

// A Message is a parsed syslog message. Its fields are slices of the input, and absent fields are
// empty.
type Message struct {
	Priority int    // 8 × facility + severity, or -1
	Time     int64  // Unix ns, or math.MinInt64 if absent
	Host     []byte // the original sender, not a relay
	App      []byte
	Proc     []byte
	ID       []byte
	Data     []byte // structured data, as in [id name="value"]
	Text     []byte

	Counter, Sequence []byte // Cisco's numbers
}

// noTime is the time of a message without one.
const noTime = math.MinInt64

// Names by RFC 5427.
var (
	severities = [8]string{"emergency", "alert", "critical", "error", "warning", "notice", "informational", "debug"}
	facilities = [24]string{
		"kern", "user", "mail", "daemon", "auth", "syslog", "lpr", "news", "uucp", "cron", "authpriv", "ftp",
		"ntp", "security", "console", "cron2",
		"local0", "local1", "local2", "local3", "local4", "local5", "local6", "local7",
	}
)

// Severity returns the name of the severity, or "" if there is no priority.
func (m *Message) Severity() string {
	if m.Priority < 0 {
		return ""
	}
	return severities[m.Priority%8]
}

// Facility returns the name of the facility, or "" if there is no priority.
func (m *Message) Facility() string {
	if m.Priority < 0 {
		return ""
	}
	return facilities[m.Priority/8]
}

// A Format describes the syntax of messages.
type Format struct {
	Kind  Kind
	Null  bool  // of Raw: messages end with a zero byte, not with a newline
	Cisco Cisco // of RFC3164: the fields that Cisco devices put before the time
}

// A Kind is a standard.
type Kind string

// Kinds of messages.
const (
	RFC5424 Kind = "rfc5424" // <PRI>1 TIME HOST APP PROC ID [DATA] TEXT
	RFC3164 Kind = "rfc3164" // <PRI>Jan  2 15:04:05 HOST APP[PROC]: TEXT
	Raw     Kind = "raw"     // <PRI>TEXT, or just TEXT
)

// Parse parses a message that arrived at now. If b has another format, it returns false, and m
// holds the priority, if any, and the rest as text. A time without a zone is in the location of
// now; see wallClock.resolve.
func (f Format) Parse(b []byte, now time.Time, m *Message) bool {
	*m = Message{Priority: -1, Time: noTime}
	rest, found := m.parsePriority(b)
	if f.Kind == Raw {
		m.Text = rest
		return true
	}

	ok := false
	if found && f.Kind == RFC5424 {
		ok = m.parse5424(rest)
	} else if found {
		ok = m.parse3164(rest, now, f.Cisco)
	}
	if !ok {
		*m = Message{Priority: m.Priority, Time: noTime, Text: rest}
	}
	return ok
}

// parsePriority parses <PRI> and returns the remaining bytes.
func (m *Message) parsePriority(b []byte) ([]byte, bool) {
	if len(b) < 3 || b[0] != '<' {
		return b, false
	}

	n := 0
	for i := 1; i < min(len(b), 5); i++ {
		switch ch := b[i]; {
		case ch == '>' && i > 1 && n < 8*len(facilities):
			m.Priority = n
			return b[i+1:], true
		case ch < '0' || ch > '9':
			return b, false
		default:
			n = 10*n + int(ch-'0')
		}
	}
	return b, false
}

// parse5424 parses the part of a message after the priority.
func (m *Message) parse5424(b []byte) bool {
	version, b, ok := cutField(b)
	if !ok || !isDigits(version) {
		return false
	}
	if len(version) > 3 || version[0] == '0' {
		return false
	}

	at, b, ok := cutField(b)
	if !ok {
		return false
	}
	if string(at) != "-" {
		m.Time, ok = parseRFC3339(at)
		if !ok {
			return false
		}
	}

	for _, to := range []*[]byte{&m.Host, &m.App, &m.Proc, &m.ID} {
		var value []byte
		value, b, ok = cutField(b)
		if !ok {
			return false
		}
		if string(value) != "-" {
			*to = value
		}
	}

	m.Data, b, ok = cutData(b)
	if !ok {
		return false
	}
	if len(b) == 0 {
		return true
	}
	if b[0] != ' ' {
		return false
	}

	m.Text = bytes.TrimPrefix(b[1:], []byte("\xef\xbb\xbf"))
	return true
}

// cutField splits b at the first space. It fails if there is none or the field is empty.
func cutField(b []byte) (value, rest []byte, ok bool) {
	i := bytes.IndexByte(b, ' ')
	if i <= 0 {
		return nil, nil, false
	}
	return b[:i], b[i+1:], true
}

func isDigit(c byte) bool { return c >= '0' && c <= '9' }

func isDigits(b []byte) bool {
	for _, ch := range b {
		if ch < '0' || ch > '9' {
			return false
		}
	}
	return len(b) > 0
}

func parseRFC3339(b []byte) (int64, bool) {
	t, err := time.Parse(time.RFC3339Nano, unsafeString(b))
	if err != nil || t.Year() < 1970 || t.Year() > 2261 {
		return noTime, false
	}
	return t.UnixNano(), true
}

// unsafeString returns b as a string that is valid until b is modified.
func unsafeString(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }

// cutData cuts structured data off b: - or any number of [ … ].
func cutData(b []byte) (data, rest []byte, ok bool) {
	if len(b) > 0 && b[0] == '-' {
		return nil, b[1:], true
	}

	i := 0
	for i < len(b) && b[i] == '[' {
		n := elementLen(b[i:])
		if n == 0 {
			return nil, nil, false
		}
		i += n
	}
	return b[:i], b[i:], i > 0
}

// elementLen returns the length of the [ … ] at the start of b, or 0 if it is unterminated. Within
// quotes, a backslash escapes the next byte.
func elementLen(b []byte) int {
	quoted := false
	for i := 1; i < len(b); i++ {
		switch ch := b[i]; {
		case ch == '"':
			quoted = !quoted
		case ch == '\\' && quoted:
			i++
		case ch == ']' && !quoted:
			return i + 1
		}
	}
	return 0
}

// isStructured reports whether each element of data has the form [ID name="value" …]. Some
// devices put a whole event in brackets in another syntax.
func isStructured(data []byte) bool {
	for len(data) > 0 {
		n := elementLen(data)
		if n == 0 {
			return false
		}

		id, params, _ := bytes.Cut(data[1:n-1], []byte{' '})
		if bytes.IndexByte(id, '"') >= 0 || !areParams(params) {
			return false
		}
		data = data[n:]
	}
	return true
}

// areParams reports whether b consists of name="value" pairs and spaces.
func areParams(b []byte) bool {
	for b = bytes.TrimSpace(b); len(b) > 0; b = bytes.TrimSpace(b) {
		quote := bytes.IndexByte(b, '"')
		if quote < 2 || b[quote-1] != '=' || bytes.IndexByte(bytes.TrimSpace(b[:quote-1]), ' ') >= 0 {
			return false
		}

		i := quote + 1
		for ; i < len(b) && b[i] != '"'; i++ {
			if b[i] == '\\' {
				i++
			}
		}
		if i >= len(b) {
			return false
		}
		b = b[i+1:]
	}
	return true
}

// forEachParam calls f with each value in structured data.
func forEachParam(data []byte, f func(id, name string, value string)) {
	for len(data) > 0 && data[0] == '[' {
		n := elementLen(data)
		if n == 0 {
			return
		}

		id, rest, _ := bytes.Cut(data[1:n-1], []byte{' '})
		for data = data[n:]; ; {
			name, after, found := bytes.Cut(rest, []byte(`="`))
			if !found {
				break
			}

			var value []byte
			for i := 0; ; i++ {
				if i == len(after) || after[i] == '"' {
					rest = after[min(i+1, len(after)):]
					break
				}
				if after[i] == '\\' && i+1 < len(after) && bytes.IndexByte([]byte(`"\]`), after[i+1]) >= 0 {
					i++
				}
				value = append(value, after[i])
			}
			f(string(id), string(bytes.TrimSpace(name)), string(value))
		}
	}
}
