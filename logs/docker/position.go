package docker

import (
	"math"
	"time"
)

// maxSkew is by how much a line may be older than one of the other stream that stands
// before it in the log: each is stamped when it is read from the container, and then waits
// for its turn to be written.
const maxSkew = int64(3 * time.Second)

// A streamPosition says how far a stream was read: up to the last of Lines lines that had this time.
type streamPosition struct {
	Time  int64 // Unix ns
	Lines uint32
}

// A position says how far the log of a container was read. The zero position is its
// beginning.
type position struct {
	// From is the time to ask the daemon for. Every line before it was read.
	From  int64
	Marks [numStreams]streamPosition
}

// addLine notes a line that was read.
func (p *position) addLine(stream int, at int64) {
	m := &p.Marks[stream]
	switch {
	case at == m.Time:
		m.Lines++
		return
	case at < m.Time: // the clock was set back: no line that comes now may look old
		p.From = min(p.From, at)
		for i := range p.Marks {
			if p.Marks[i].Time > at {
				p.Marks[i] = streamPosition{Time: at}
			}
		}
	}
	*m = streamPosition{Time: at, Lines: 1}
}

// lineNumber returns what names the next line of a stream, if it has that time: always the same,
// for daemons tell nanoseconds, and lines with one time come in one order.
func (p *position) lineNumber(stream int, at int64) int64 {
	if m := p.Marks[stream]; m.Time == at {
		return at + int64(m.Lines)
	}
	return at
}

// advanceFrom moves From to what need not be asked for again. Lines that begin at the time
// open, or later, were not read to their end.
func (p *position) advanceFrom(oldestPending int64) {
	newest := int64(math.MinInt64)
	for _, m := range p.Marks {
		if m.Lines > 0 {
			newest = max(newest, m.Time)
		}
	}
	if newest != math.MinInt64 {
		p.From = max(p.From, min(newest-maxSkew, oldestPending))
	}
}

// skipPastLastLine moves From behind the last line of a container with a terminal that has stopped. A
// line that it has not ended runs into the time of the next one in its log.
func (p *position) skipPastLastLine() {
	if m := p.Marks[stdout]; m.Lines > 0 {
		p.From = max(p.From, m.Time+1)
	}
}

// A duplicateFilter leaves out the lines at the beginning of an answer that were read already. In
// each stream these come first: its lines are in the order of their times.
type duplicateFilter struct {
	read     position
	caughtUp [numStreams]bool // a line of the stream was new
}

// isNew reports whether the next line is new.
func (s *duplicateFilter) isNew(stream int, at int64) bool {
	m := &s.read.Marks[stream]
	switch {
	case s.caughtUp[stream]:
		return true
	case at < max(s.read.From, m.Time):
		return false
	case at == m.Time && m.Lines > 0:
		m.Lines--
		return false
	}
	s.caughtUp[stream] = true
	return true
}
