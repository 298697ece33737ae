package syslog

import (
	"bytes"
	"math"
	"time"

	"github.com/divvy-collector/divvy/logs/timestamps"
)

// maxSkew is how far a sender's clock may be ahead.
const maxSkew = timestamps.MaxSkew

// unknownOffset is the offset of a zone whose name is unknown.
const unknownOffset time.Duration = math.MinInt64

// A wallClock is a date and time without a zone, stored as UTC. Year 0 means no year.
type wallClock struct{ time time.Time }

// inLocation returns the time at which clocks in loc show w.
func (w wallClock) inLocation(loc *time.Location, now time.Time) time.Time {
	t := w.time
	if t.Year() < 1970 {
		return timestamps.CompleteYear(t, loc, now)
	}
	return time.Date(t.Year(), t.Month(), t.Day(), t.Hour(), t.Minute(), t.Second(), t.Nanosecond(), loc)
}

// resolve returns w in Unix ns for a message that arrived at now, or noTime if that time is
// more than maxSkew in the future. It uses the UTC offset that brings w closest to now.
// Without offsets, w is in the location of now, as RFC 3164 specifies, unless it matches now
// only in UTC: many devices run on UTC in any location.
func (w wallClock) resolve(offsets []time.Duration, now time.Time) int64 {
	distance := func(t time.Time) time.Duration { return t.Sub(now).Abs() }

	// A device may call its zone anything. It is taken for the local one only if that yields the present.
	isUnknown := len(offsets) == 1 && offsets[0] == unknownOffset
	if isUnknown {
		offsets = nil
	}

	var best time.Time
	for i, offset := range offsets {
		t := w.inLocation(time.UTC, now.Add(offset)).Add(-offset)
		if i == 0 || distance(t) < distance(best) {
			best = t
		}
	}

	if len(offsets) == 0 {
		best = w.inLocation(now.Location(), now)
		if distance(best) > maxSkew {
			if utc := w.inLocation(time.UTC, now); distance(utc) <= maxSkew {
				best = utc
			}
		}
	}

	if best.Sub(now) > maxSkew || (isUnknown && distance(best) > maxSkew) {
		return noTime
	}
	return best.UnixNano()
}

// cutZone removes a space and a zone name from the start of b, and returns the UTC offsets
// of the name. A known name is a zone if a colon or a host name follows it. With cisco, an
// unknown name before a colon is removed, too. A numeric name is always a zone, because a
// host name cannot start with a sign.
func cutZone(b []byte, cisco bool) (offsets []time.Duration, rest []byte) {
	isNumeric := bytes.HasPrefix(b, []byte(" +")) || bytes.HasPrefix(b, []byte(" -"))
	if isNumeric {
		if offset, rest, ok := cutOffset(b[1:]); ok {
			return []time.Duration{offset}, rest
		}
		return nil, b
	}

	i := 1
	for i < len(b) && b[i] >= 'A' && b[i] <= 'Z' {
		i++
	}
	if i == 1 || i >= len(b) || b[0] != ' ' {
		return nil, b
	}

	offsets = timestamps.ZoneOffsets(string(b[1:i]))
	known := offsets != nil
	if b[i] == ':' && known {
		return offsets, b[i:]
	}
	if b[i] == ':' && cisco {
		return []time.Duration{unknownOffset}, b[i:]
	}
	if b[i] == ' ' && known {
		if host, _, ok := cutField(b[i+1:]); ok && host[len(host)-1] != ':' {
			return offsets, b[i:]
		}
	}
	return nil, b
}

// cutOffset removes a UTC offset such as +04, -0330 or +05:45 from b, which starts with the
// sign. A space or a colon must follow the offset.
func cutOffset(b []byte) (offset time.Duration, rest []byte, ok bool) {
	hours, rest, _ := cutNumber(b[1:], 2)
	if len(b)-len(rest) != len("+04") || hours > 14 {
		return 0, b, false
	}
	offset = time.Duration(hours) * time.Hour

	tail := bytes.TrimPrefix(rest, []byte{':'})
	if minutes, after, found := cutNumber(tail, 2); found {
		if len(tail)-len(after) != 2 || minutes > 59 {
			return 0, b, false
		}
		offset += time.Duration(minutes) * time.Minute
		rest = after
	}

	if len(rest) == 0 {
		return 0, b, false
	}
	if rest[0] != ' ' && rest[0] != ':' {
		return 0, b, false
	}

	if b[0] == '-' {
		offset = -offset
	}
	return offset, rest, true
}
