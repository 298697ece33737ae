package docker

import (
	"bytes"
	"math"
)

// maxLineBytes limits the length of a line. Longer lines are truncated and counted.
const maxLineBytes = 1 << 20

// A logLine is one whole line of a log.
type logLine struct {
	stream    int
	time      int64  // of its first fragment, in Unix ns
	text      []byte // valid until the next fragment is added
	truncated bool   // exceeded maxLineBytes
	ending    lineEnding
}

// A lineEnding describes where and how a line ends in a response.
type lineEnding struct {
	offset       uint32 // total size of the stream's lines with this timestamp, including this one
	unterminated bool   // the log ended before the newline
	tty          bool   // the container has a TTY
}

// A lineJoiner assembles lines from fragments. Fragments of stdout and stderr may be interleaved.
//
// If a container stops in the middle of a line, the line stays unterminated in the log. The next
// fragment therefore continues a line only if it has the same timestamp, or if the line so far ends
// where the daemon splits lines.
type lineJoiner struct{ open [numStreams]partialLine }

// A partialLine is the start of an incomplete line. Between two lines, it keeps the time and
// offset of the previous one.
type partialLine struct {
	logLine
	begun bool
	bytes int // length before truncation
}

// addFragment calls emit for each line that ends with p or before it.
func (j *lineJoiner) addFragment(p fragment, emit func(logLine)) {
	o := &j.open[p.stream]
	if o.begun && o.time != p.time && o.bytes%fragmentBytes != 0 {
		o.flush(emit)
	}

	if !o.begun && o.time != p.time {
		o.time = p.time
		o.ending.offset = 0
	}
	o.ending.offset += uint32(p.size)

	if !o.begun && p.ends {
		emit(logLine{stream: p.stream, time: p.time, text: bytes.TrimSuffix(p.text, carriageReturn), ending: o.ending})
		return
	}

	o.begun = true
	o.stream = p.stream
	room := maxLineBytes - len(o.text)
	o.truncated = o.truncated || len(p.text) > room
	o.text = append(o.text, p.text[:min(len(p.text), room)]...)
	o.bytes += len(p.text)

	if p.ends {
		o.flush(emit)
	}
}

// carriageReturn ends the lines of terminals and Windows programs. It is not part of the text.
var carriageReturn = []byte("\r")

// flush emits the buffered line, if any, and resets l.
func (l *partialLine) flush(emit func(logLine)) {
	if !l.begun {
		return
	}

	whole := l.logLine
	l.discardText(l.ending.offset)
	if !whole.truncated {
		whole.text = bytes.TrimSuffix(whole.text, carriageReturn)
	}
	emit(whole)
}

// discardText drops the line. The next one starts at offset, if it has the same timestamp.
func (l *partialLine) discardText(offset uint32) {
	*l = partialLine{time: l.time, ending: lineEnding{offset: offset}}
}

// flushAll emits the unterminated lines at the end of the log.
func (j *lineJoiner) flushAll(emit func(logLine)) {
	for i := range j.open {
		j.open[i].ending.unterminated = true
		j.open[i].flush(emit)
	}
}

// oldestPartial returns the time of the oldest incomplete line, or math.MaxInt64 if there is
// none.
func (j *lineJoiner) oldestPartial() int64 {
	at := int64(math.MaxInt64)
	for i := range j.open {
		if o := &j.open[i]; o.begun {
			at = min(at, o.time)
		}
	}
	return at
}
