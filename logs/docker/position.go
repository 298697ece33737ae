package docker

import (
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
}

// A position records how far the log of a container has been read. The zero position is the start
// of the log.
type position struct {
	// From is the start time for the next request. Every line before it has been read.
	From    int64
	Streams [numStreams]streamPosition
}

// addLine records a line that was read.
func (p *position) addLine(stream int, at int64) {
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

// lineNumber returns the number of the next line of a stream, given its timestamp. The number is
// stable, because timestamps are in nanoseconds and lines with equal timestamps keep their order.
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

// skipPastLastLine moves From past the last line of a stopped container with a terminal. If that
// line is unterminated, it would otherwise run into the timestamp of the next line.
func (p *position) skipPastLastLine() {
	if m := p.Streams[stdout]; m.Lines > 0 {
		p.From = max(p.From, m.Time+1)
	}
}

// A duplicateFilter skips the lines at the start of a response that have already been read. They
// come first in each stream, because a stream is ordered by time.
type duplicateFilter struct {
	read     position
	caughtUp [numStreams]bool // the stream has had a new line
}

// isNew reports whether the next line is new.
func (f *duplicateFilter) isNew(stream int, at int64) bool {
	m := &f.read.Streams[stream]
	switch {
	case f.caughtUp[stream]:
		return true
	case at < max(f.read.From, m.Time):
		return false
	case at == m.Time && m.Lines > 0:
		m.Lines--
		return false
	}
	f.caughtUp[stream] = true
	return true
}
