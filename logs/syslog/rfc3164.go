package syslog

import (
	"bytes"
	"strings"
	"time"
)

// Cisco selects the fields that Cisco devices put before the time, in either order:
//
//	<PRI>COUNTER: HOST: SEQUENCE: *Jan  2 15:04:05.000: %SYS-5-CONFIG_I: TEXT
//	<PRI>COUNTER: SEQUENCE: HOST: *Jan  2 15:04:05.000: %SYS-5-CONFIG_I: TEXT
//
// A device may omit any field. A single number is the counter if Counter is set.
type Cisco struct{ Counter, Host, Sequence, Fraction bool }

// parse3164 parses the part of a message after the priority. The standard only describes existing
// practice, and nearly every field is optional, including host and program.
func (m *Message) parse3164(b []byte, now time.Time, cisco Cisco) bool {
	if cisco != (Cisco{}) {
		b = m.parseCiscoHeader(b, cisco)
	}
	if m.parseFromTime(b, now, cisco) {
		return true
	}

	m.Time = noTime
	return m.parseFirewallMessage(b, now)
}

// parseFromTime parses a message that begins with its time.
func (m *Message) parseFromTime(b []byte, now time.Time, cisco Cisco) bool {
	wall, rest, ok := parseWallClock(b)
	if ok {
		var offsets []time.Duration
		offsets, rest = cutZone(rest, cisco != (Cisco{}))
		m.Time = wall.resolve(offsets, now)
	} else {
		value, after, spaced := cutField(b)
		if !spaced {
			return false
		}

		stamp := bytes.TrimSuffix(value, []byte{':'}) // as Cisco FTD writes it
		m.Time, ok = parseRFC3339(stamp)
		if !ok {
			return false
		}

		rest = b[len(b)-len(after)-1-(len(value)-len(stamp)):]
		if cisco != (Cisco{}) {
			_, rest = cutZone(rest, true)
		}
	}

	if len(rest) > 0 && rest[0] == ':' { // no host and no program, as Cisco writes
		m.Text = bytes.TrimPrefix(rest[1:], []byte{' '})
		return true
	}
	if len(rest) == 0 || rest[0] != ' ' {
		return len(rest) == 0
	}
	rest = rest[1:]

	// A word that ends with a colon, or is the last one, is not a host.
	if host, after, more := cutField(rest); more && host[len(host)-1] != ':' {
		m.Host = host
		rest = after
	}

	if text, found := bytes.CutPrefix(rest, []byte(": ")); found { // no program, as Cisco ASA writes
		m.Text = text
		return true
	}

	m.parseTag(rest)
	return true
}

// parseTag parses APP[PROC]: TEXT. Without such a prefix, all of b is text.
func (m *Message) parseTag(b []byte) {
	if text := bytes.TrimLeft(b, " "); isFirewallText(text) {
		m.Text = text
		return
	}

	m.Text = b
	i := 0
	for i < len(b) && !endsAppName(b[i]) {
		i++
	}
	if i == 0 || i == len(b) || b[i] == ' ' {
		return
	}

	app := b[:i]
	var proc []byte
	rest := b[i:]
	if rest[0] == '[' {
		end := bytes.IndexByte(rest, ']')
		if end < 0 {
			return
		}
		proc = rest[1:end]
		rest = rest[end+1:]
	}

	rest = bytes.TrimPrefix(rest, []byte{':'})
	if len(rest) > 0 && rest[0] != ' ' {
		return // as in http://shop or a[1]=2
	}

	m.App = app
	m.Proc = proc
	m.Text = bytes.TrimPrefix(rest, []byte{' '})
}

func endsAppName(c byte) bool { return c == ' ' || c == ':' || c == '[' }

// parseCiscoHeader reads the fields before the time, and returns the remaining bytes.
func (m *Message) parseCiscoHeader(b []byte, cisco Cisco) []byte {
	if cisco.Counter {
		m.Counter, b = cutCiscoField(b, true)
	}
	if cisco.Sequence {
		m.Sequence, b = cutCiscoField(b, true)
	}
	if cisco.Host {
		m.Host, b = cutCiscoField(b, false)
		if cisco.Sequence && m.Sequence == nil {
			m.Sequence, b = cutCiscoField(b, true)
		}
	}

	// An asterisk or a period marks a clock that is not synchronized.
	if bytes.HasPrefix(b, []byte("*")) || bytes.HasPrefix(b, []byte(".")) {
		b = b[1:]
	}
	return b
}

// cutCiscoField removes "VALUE: " from the start of b if the value has no spaces and is
// numeric or not, as requested. Otherwise it returns nil and b.
func cutCiscoField(b []byte, numeric bool) (value, rest []byte) {
	value, rest, found := bytes.Cut(b, []byte(": "))
	if !found || isDigits(value) != numeric || bytes.IndexByte(value, ' ') >= 0 {
		return nil, b
	}
	return value, rest
}

const months = "JanFebMarAprMayJunJulAugSepOctNovDec"

// parseWallClock reads a time without a zone, and returns the bytes that follow it:
//
//	Jan  2 15:04:05
//	Jan 2 2006 15:04:05.000
func parseWallClock(b []byte) (wall wallClock, rest []byte, ok bool) {
	if len(b) < 14 || b[3] != ' ' {
		return wallClock{}, nil, false
	}

	month := strings.Index(months, unsafeString(b[:3]))
	if month < 0 || month%3 != 0 {
		return wallClock{}, nil, false
	}

	day, b, ok := cutNumber(bytes.TrimPrefix(b[4:], []byte{' '}), 2)
	if !ok || day < 1 || day > 31 {
		return wallClock{}, nil, false
	}
	if len(b) == 0 || b[0] != ' ' {
		return wallClock{}, nil, false
	}
	b = b[1:]

	year := 0
	value, after, found := cutNumber(b, 4)
	isYear := found && value >= 1970 && value < 2262
	if isYear && len(after) > 0 && after[0] == ' ' {
		year = value
		b = after[1:]
	}

	var clock [3]int
	for i, limit := range [3]int{23, 59, 60} {
		if i > 0 {
			if len(b) == 0 || b[0] != ':' {
				return wallClock{}, nil, false
			}
			b = b[1:]
		}
		clock[i], b, ok = cutNumber(b, 2)
		if !ok || clock[i] > limit {
			return wallClock{}, nil, false
		}
	}

	nano, b := cutFraction(b)
	t := time.Date(year, time.Month(month/3+1), day, clock[0], clock[1], clock[2], nano, time.UTC)
	return wallClock{t}, b, true
}

// cutNumber parses up to maxDigits leading digits.
func cutNumber(b []byte, maxDigits int) (n int, rest []byte, ok bool) {
	i := 0
	for ; i < len(b) && i < maxDigits && isDigit(b[i]); i++ {
		n = 10*n + int(b[i]-'0')
	}
	return n, b[i:], i > 0
}

// cutFraction parses optional fractional seconds, and returns nanoseconds.
func cutFraction(b []byte) (nano int, rest []byte) {
	if len(b) < 2 || b[0] != '.' || !isDigit(b[1]) {
		return 0, b
	}

	unit := int(time.Second)
	for b = b[1:]; len(b) > 0 && isDigit(b[0]); b = b[1:] {
		unit /= 10
		nano += int(b[0]-'0') * unit
	}
	return nano, b
}
