package kube

import (
	"encoding/binary"
	"errors"
	"slices"
	"time"
)

// maxSkewSeconds is by how many seconds a line may be older than one that stands before it in
// the log: lines of stdout and stderr are stamped apart.
const maxSkewSeconds = 3

// A lineID names a line by its time and a hash of its text.
type lineID struct {
	Time int64 // Unix ns
	Hash uint32
}

// unixSecond returns the line's time in whole seconds, as the API takes them.
func (id lineID) unixSecond() int64 { return id.Time / int64(time.Second) }

// A Cursor says how far the log of one instance of a container was read. The zero Cursor
// is its beginning.
//
// The times in a log do not only rise, so the time of the last line is no position. But a
// kubelet that is asked for lines since a time leaves out the older ones one by one, in the
// order of its file. So an answer since Since begins with First, and its first Taken lines
// are those that were read; the last of them is Last.
type Cursor struct {
	Instance uint64 // names the container's ID; 0: not known
	Restarts int32  // of the container, before this instance

	Since int64  // Unix s
	Taken uint32 // 0: Last is to be looked for in the answer, if there is one
	First lineID
	Last  lineID
	Run   uint32 // how many lines in a row had the time of Last
}

// cursorAfter returns the cursor of a log of which nothing is known but the time of the last line,
// in whole microseconds. That has no hash; a line whose own is 0 is found by its time as well.
func cursorAfter(at int64) Cursor {
	return Cursor{Since: at/int64(time.Second) - maxSkewSeconds, Last: lineID{Time: at}}
}

// hasLastLine reports whether a line was read.
func (c *Cursor) hasLastLine() bool { return c.Last != lineID{} }

// A cursorTracker remembers enough of the last lines to say where the log goes on. The zero trail
// is that of a log that is read from its beginning.
type cursorTracker struct {
	seconds []secondBucket // in ascending order, of which each reaches up to the next
	newest  int64          // Unix s of the newest line
	last    lineID
	run     uint32

	// beforeRewind is the newest second from before the clock was set back. Some lines from then
	// are as new as those after it, and were not counted. 0: it was not.
	beforeRewind int64
}

// A secondBucket counts the lines that have its time or a later one, up to the next second.
type secondBucket struct {
	at    int64 // Unix s
	lines uint32
	first lineID // the first line of the log that is not older than at
}

// newCursorTracker returns the trail of who goes on from c. Its lines need not be told apart: they
// count as long as one of them does.
func newCursorTracker(c Cursor) cursorTracker {
	t := cursorTracker{last: c.Last, run: c.Run, newest: c.Last.unixSecond() + maxSkewSeconds}
	if c.Since > 0 || c.Taken > 0 {
		t.seconds = []secondBucket{{at: c.Since, lines: c.Taken, first: c.First}}
	}
	if c.hasLastLine() && c.Taken == 0 {
		t.beforeRewind = t.newest
	}
	return t
}

// add notes the next line.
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
		t.seconds, t.newest = append(t.seconds, secondBucket{at: at - maxSkewSeconds}), at
	}
	if at > t.newest {
		t.newest = at
		t.seconds = append(t.seconds, secondBucket{at: at})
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

// cursor returns where the log goes on, without the instance.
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

// A lineSequence numbers lines, so that who appends a line once more gives it the same number:
// by its time, and how many lines before it had the same one.
type lineSequence struct {
	time int64
	run  uint32
}

// next returns the number of the next line.
func (n *lineSequence) next(at int64) int64 {
	if at != n.time {
		*n = lineSequence{time: at}
	}
	n.run++
	return at + int64(n.run) - 1
}

// A duplicateFilter leaves out the lines at the beginning of an answer that were read already.
type duplicateFilter struct {
	cursor Cursor
	seen   uint32
}

// errCursorMismatch says that an answer does not begin with the lines that were read: the file was
// rotated, or it is that of another instance.
var errCursorMismatch = errors.New("the log does not go on where it was read")

// isNew reports whether the next line is new.
func (s *duplicateFilter) isNew(id lineID) (bool, error) {
	if s.seen == s.cursor.Taken {
		return true, nil
	}
	s.seen++
	if s.seen == 1 && id != s.cursor.First || s.seen == s.cursor.Taken && id != s.cursor.Last {
		return false, errCursorMismatch
	}
	return false, nil
}

// A cursorSearch looks for the last line that was read in an answer that was asked for since
// Since.
type cursorSearch struct {
	cursor Cursor
	seen   uint32
	first  lineID
	found  uint32 // lines up to the last one that was read; 0: it has not come
	last   lineID // the last of them

	// Of a cursor that has a time alone: found ends before the first line that is newer, and
	// the line itself has come.
	newer, exact bool
}

// add looks at the next line.
func (s *cursorSearch) add(id lineID) {
	if s.seen == 0 {
		s.first = id
	}
	s.seen++
	want, isMatch := s.cursor.Last, false
	if want.Hash == 0 {
		s.newer = s.newer || id.Time > want.Time
		equal := id.Time/int64(time.Microsecond) == want.Time/int64(time.Microsecond)
		s.exact = s.exact || equal
		isMatch = equal || !s.newer && !s.exact
	} else {
		isMatch = id == want && s.found == 0
	}
	if isMatch {
		s.found, s.last = s.seen, id
	}
}

// result returns the cursor with what was found. If the last line is not in the answer, all
// of it is new.
func (s *cursorSearch) result() (c Cursor, found bool) {
	c = s.cursor
	switch {
	case s.found == 0 && c.Last.Hash == 0: // the time alone says what is new
		return Cursor{Instance: c.Instance, Restarts: c.Restarts, Since: c.Since}, false
	case s.found == 0:
		return Cursor{Instance: c.Instance, Restarts: c.Restarts}, false
	}
	c.Taken, c.First, c.Last, c.Run = s.found, s.first, s.last, max(c.Run, 1)
	return c, true
}

// A cursor is stored and handed over as numbers:
//
//	| 1 | instance uint64 | restarts, since, taken, time and hash of First, of Last, run, all uvarint |
//
// What a later version adds follows them.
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

// decodeCursor is the inverse of encode, and returns false for what is none.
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
		list[i], b = n, b[size:]
	}
	c.Restarts, c.Since, c.Taken = int32(list[0]), int64(list[1]), uint32(list[2])
	c.First = lineID{Time: int64(list[3]), Hash: uint32(list[4])}
	c.Last = lineID{Time: int64(list[5]), Hash: uint32(list[6])}
	c.Run = uint32(list[7])
	return c, true
}
