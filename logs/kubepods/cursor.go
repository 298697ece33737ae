package kubepods

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"
)

// maxSkewSeconds is how much older a line may be than a line before it in the log. The runtime
// timestamps stdout and stderr independently.
const maxSkewSeconds = 3

// A lineID identifies a line by its timestamp and a hash of its text.
type lineID struct {
	Time int64 // Unix ns
	Hash uint32
}

// unixSecond returns the timestamp in whole seconds, the resolution of the API.
func (id lineID) unixSecond() int64 { return id.Time / int64(time.Second) }

// A Cursor is a position in the log of one container instance. The zero Cursor is the start of the
// log.
//
// Timestamps in a log are not monotonic, so the last timestamp does not define a position. However,
// the kubelet applies sinceTime to each line separately and keeps the order of the file. The
// response for Since therefore starts with First, and its first Taken lines, which end with Last,
// have already been read.
type Cursor struct {
	Instance uint64 // hash of the container ID; 0 if unknown
	Restarts int32  // restarts before this instance

	Since int64  // Unix s
	Taken uint32 // 0: search the response for Last, if Last is set
	First lineID
	Last  lineID
	Run   uint32 // consecutive lines with the timestamp of Last
}

// cursorAfter returns a cursor for a log of which only the last timestamp is known, in Unix ns with
// microsecond precision. The cursor has no hash. A line whose real hash is 0 is likewise matched by
// its timestamp.
func cursorAfter(at int64) Cursor {
	return Cursor{Since: at/int64(time.Second) - maxSkewSeconds, Last: lineID{Time: at}}
}

// hasLastLine reports whether any line has been read.
func (c *Cursor) hasLastLine() bool { return c.Last != lineID{} }

// A cursorTracker records enough about the latest lines to compute a Cursor. The zero value is at
// the start of a log.
type cursorTracker struct {
	seconds []secondBucket // ascending; each bucket extends to the next
	newest  int64          // Unix s of the newest line
	last    lineID
	run     uint32

	// beforeRewind is the newest second seen before the clock was set back, or 0 if it never was.
	// Lines from that period may overlap later ones in time, and are not counted.
	beforeRewind int64
}

// A secondBucket counts the lines with timestamps from at up to the next bucket.
type secondBucket struct {
	at    int64 // Unix s
	lines uint32
	first lineID // the first line of the log that is not older than at
}

// newCursorTracker returns a tracker that resumes from c. The lines of c share one bucket, so all
// of them are counted for as long as any is.
func newCursorTracker(c Cursor) cursorTracker {
	// An earlier line may have a later timestamp than Last, by at most the skew.
	t := cursorTracker{last: c.Last, run: c.Run, newest: c.Last.unixSecond() + maxSkewSeconds}
	if c.Since > 0 || c.Taken > 0 {
		t.seconds = []secondBucket{{at: c.Since, lines: c.Taken, first: c.First}}
	}
	if c.hasLastLine() && c.Taken == 0 {
		t.beforeRewind = t.newest
	}
	return t
}

// add records the next line.
func (t *cursorTracker) add(id lineID) {
	if id.Time != t.last.Time {
		t.run = 0
	}
	t.run++
	t.last = id

	at := id.unixSecond()
	if len(t.seconds) > 0 && at < t.seconds[0].at { // the clock was set back
		t.beforeRewind = max(t.beforeRewind, t.newest)
		t.seconds = t.seconds[:0]
	}
	if len(t.seconds) == 0 {
		t.seconds = append(t.seconds, secondBucket{at: at - maxSkewSeconds})
		t.newest = at
	}

	if at > t.newest {
		t.newest = at
		t.seconds = append(t.seconds, secondBucket{at: at})

		// The first bucket must reach back by the skew, or a request from its second could omit unread lines.
		for len(t.seconds) > 1 && t.seconds[1].at <= at-maxSkewSeconds {
			t.seconds = slices.Delete(t.seconds, 0, 1)
		}
	}

	i := len(t.seconds) - 1
	for t.seconds[i].at > at {
		i--
	}
	t.seconds[i].lines++
	for ; i >= 0 && t.seconds[i].first == (lineID{}); i-- {
		t.seconds[i].first = id
	}
}

// cursor returns the position after the last line, without the instance.
func (t *cursorTracker) cursor() Cursor {
	c := Cursor{Last: t.last, Run: t.run}
	if len(t.seconds) == 0 {
		return c
	}

	c.Since = t.seconds[0].at
	if t.beforeRewind > 0 && c.Since <= t.beforeRewind {
		return c
	}

	c.First = t.seconds[0].first
	for _, s := range t.seconds {
		c.Taken += s.lines
	}
	return c
}

// A lineSequence numbers lines so that a line that is read again gets the same number: its
// timestamp plus the count of directly preceding lines with that timestamp.
type lineSequence struct {
	time int64
	run  uint32
}

// next returns the number of the next line.
func (s *lineSequence) next(at int64) int64 {
	if at != s.time {
		*s = lineSequence{time: at}
	}
	s.run++
	return at + int64(s.run) - 1
}

// A duplicateFilter skips the lines at the start of a response that have already been read.
type duplicateFilter struct {
	cursor Cursor
	seen   uint32
}

// errCursorMismatch means that a response does not start with the lines already read: the file was
// rotated, or belongs to another instance.
var errCursorMismatch = errors.New("the log does not match the read position")

// isNew reports whether the next line is new.
func (f *duplicateFilter) isNew(id lineID) (bool, error) {
	if f.seen == f.cursor.Taken {
		return true, nil
	}

	f.seen++
	firstDiffers := f.seen == 1 && id != f.cursor.First
	lastDiffers := f.seen == f.cursor.Taken && id != f.cursor.Last
	if firstDiffers || lastDiffers {
		return false, errCursorMismatch
	}
	return false, nil
}

// A cursorSearch finds the last line read in a response that starts at cursor.Since.
type cursorSearch struct {
	cursor Cursor
	seen   uint32
	first  lineID
	found  uint32 // lines up to and including the match; 0 if there is none yet
	last   lineID // the matching line

	// For a cursor with only a timestamp, newer is set once a newer line has been seen, and exact
	// once a line with that timestamp has. Without an exact match, found ends before the first
	// newer line.
	newer, exact bool
}

// add examines the next line.
func (s *cursorSearch) add(id lineID) {
	if s.seen == 0 {
		s.first = id
	}
	s.seen++

	want := s.cursor.Last
	var isMatch bool
	if want.Hash == 0 {
		s.newer = s.newer || id.Time > want.Time
		equal := id.Time/int64(time.Microsecond) == want.Time/int64(time.Microsecond)
		s.exact = s.exact || equal
		isBeforeCursor := !s.newer && !s.exact
		isMatch = equal || isBeforeCursor
	} else {
		isMatch = id == want && s.found == 0
	}

	if isMatch {
		s.found = s.seen
		s.last = id
	}
}

// result returns the corrected cursor. If the last line read is not in the response, the whole
// response is new.
func (s *cursorSearch) result() (c Cursor, found bool) {
	c = s.cursor
	switch {
	case s.found == 0 && c.Last.Hash == 0: // only the timestamp determines which lines are new
		return Cursor{Instance: c.Instance, Restarts: c.Restarts, Since: c.Since}, false
	case s.found == 0:
		return Cursor{Instance: c.Instance, Restarts: c.Restarts}, false
	}

	c.Taken = s.found
	c.First = s.first
	c.Last = s.last
	c.Run = max(c.Run, 1)
	return c, true
}

// A cursor is stored and handed over in this format:
//
//	| 1 | instance uint64 | restarts, since, taken, time and hash of First, of Last, run, all uvarint |
//
// Later versions may append fields.
const cursorVersion = 1

// encode returns c for decodeCursor.
func (c Cursor) encode() []byte {
	b := binary.LittleEndian.AppendUint64([]byte{cursorVersion}, c.Instance)
	for _, n := range []uint64{
		uint64(c.Restarts), uint64(c.Since), uint64(c.Taken), uint64(c.First.Time), uint64(c.First.Hash),
		uint64(c.Last.Time), uint64(c.Last.Hash), uint64(c.Run),
	} {
		b = binary.AppendUvarint(b, n)
	}
	return b
}

// decodeCursor is the inverse of encode. It returns false if b is invalid.
func decodeCursor(b []byte) (c Cursor, ok bool) {
	if len(b) < 9 || b[0] != cursorVersion {
		return c, false
	}
	c.Instance = binary.LittleEndian.Uint64(b[1:])
	b = b[9:]

	var list [8]uint64
	for i := range list {
		n, size := binary.Uvarint(b)
		if size <= 0 {
			return Cursor{}, false
		}
		list[i] = n
		b = b[size:]
	}

	c.Restarts = int32(list[0])
	c.Since = int64(list[1])
	c.Taken = uint32(list[2])
	c.First = lineID{Time: int64(list[3]), Hash: uint32(list[4])}
	c.Last = lineID{Time: int64(list[5]), Hash: uint32(list[6])}
	c.Run = uint32(list[7])
	return c, true
}
