package docker

import (
	"cmp"
	"math"
	"time"
)

// maxSkew is how much older a line may be than a preceding line of the other stream. Each line is
// timestamped when it is read from the container, and may then wait before it is written.
const maxSkew = int64(3 * time.Second)

// A streamPosition is the last timestamp read from a stream, and the number of lines read with that
// timestamp.
type streamPosition struct {
	Time  int64 // Unix ns
	Lines uint32

	// Offset is the size of these lines in a response if one of them is unterminated, and otherwise
	// zero. Such a line runs into the first line of the container's next run, so a count of lines
	// would skip too much.
	Offset uint32

	// AfterOffset is true if the previous timestamp had an Offset.
	AfterOffset bool
}

// A position records how far the log of a container has been read. The zero position is the start
// of the log.
type position struct {
	// From is the start time for the next request, unless TTYFrom is set. Every line before it has
	// been read.
	From    int64
	Streams [numStreams]streamPosition

	// TTYFrom replaces From for a container with a terminal. Its response has no frames, so the start
	// time decides where lines begin. TTYFrom is chosen so that the lines with the last timestamp
	// begin where they did when they were counted.
	TTYFrom int64
}

// advancePast records a line that was read. From an unterminated line on, it also records the
// Offset, until the timestamp changes.
func (p *position) advancePast(stream int, at int64, ending lineEnding) {
	m := &p.Streams[stream]
	previous := *m
	p.countLine(stream, at)

	if at != previous.Time {
		m.AfterOffset = previous.Offset > 0
	}
	if at != previous.Time && ending.tty {
		p.TTYFrom = min(previous.Time, at)
		if p.From > previous.Time { // the previous line may be unterminated, and would absorb this one
			p.TTYFrom = at
		}
	}

	if ending.unterminated || m.Offset > 0 {
		p.setOffset(stream, ending)
	}
}

// setOffset records where the last line of a stream ends.
func (p *position) setOffset(stream int, ending lineEnding) {
	m := &p.Streams[stream]
	m.Offset = ending.offset
	if ending.tty {
		p.TTYFrom = cmp.Or(p.TTYFrom, m.Time)
		p.From = m.Time + 1 // earlier builds ignore Offset, and must resume after the line
	}
}

// countLine updates the time and the number of lines of a stream.
func (p *position) countLine(stream int, at int64) {
	m := &p.Streams[stream]
	switch {
	case at == m.Time:
		m.Lines++
		return
	case at < m.Time: // the clock was set back: new lines must not be mistaken for duplicates
		p.From = min(p.From, at)
		for i := range p.Streams {
			if p.Streams[i].Time > at {
				p.Streams[i] = streamPosition{Time: at}
			}
		}
	}

	*m = streamPosition{Time: at, Lines: 1}
}

// lineNumber returns the next line's timestamp plus the number of earlier lines with that timestamp.
// The result is stable, because lines with equal timestamps keep their order.
func (p *position) lineNumber(stream int, at int64) int64 {
	if m := p.Streams[stream]; m.Time == at {
		return at + int64(m.Lines)
	}
	return at
}

// advanceFrom moves From past the lines that need not be requested again. Lines that start at or
// after oldestPending may be incomplete.
func (p *position) advanceFrom(oldestPending int64) {
	newest := int64(math.MinInt64)
	for _, m := range p.Streams {
		if m.Lines > 0 {
			newest = max(newest, m.Time)
		}
	}

	if newest != math.MinInt64 {
		p.From = max(p.From, min(newest-maxSkew, oldestPending))
	}
}

// startTime returns the time from which the log is requested.
func (p position) startTime() int64 { return cmp.Or(p.TTYFrom, p.From) }

// A duplicateFilter skips the lines at the start of a response that have already been read. They
// come first in each stream, because a stream is ordered by time.
type duplicateFilter struct {
	since    int64
	read     [numStreams]streamPosition
	caughtUp [numStreams]bool // the stream has had a new line
}

func newDuplicateFilter(read position) *duplicateFilter {
	return &duplicateFilter{since: read.startTime(), read: read.Streams}
}

// skipsFragment reports whether p may belong to an unterminated line with an earlier timestamp than
// the position. Such a line could absorb the next one, which isNew has to count.
func (f *duplicateFilter) skipsFragment(p fragment) bool {
	m := &f.read[p.stream]
	return m.AfterOffset && !f.caughtUp[p.stream] && p.time < m.Time
}

// breakAtOffset must be called after each fragment, with the line that it belongs to. If the
// fragment has reached the stream's Offset, it starts a new line there.
func (f *duplicateFilter) breakAtOffset(stream int, l *partialLine, in decoder) {
	m := &f.read[stream]
	hasPendingOffset := m.Offset != 0 && !f.caughtUp[stream]
	reachedOffset := l.time == m.Time && l.ending.offset >= m.Offset
	if !hasPendingOffset || !reachedOffset {
		return
	}

	in.breakLine(int(l.ending.offset - m.Offset))
	l.discardText(m.Offset)
	m.Lines = 0
	m.Offset = 0
}

// isNew reports whether the next line is new. It updates the filter, so call it once per line.
func (f *duplicateFilter) isNew(stream int, at int64) bool {
	m := &f.read[stream]
	switch {
	case f.caughtUp[stream]:
		return true
	case at < max(f.since, m.Time), at == m.Time && m.Offset > 0:
		return false
	case at == m.Time && m.Lines > 0:
		m.Lines--
		return false
	}

	f.caughtUp[stream] = true
	return true
}
