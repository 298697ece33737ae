package docker

import (
	"bytes"
	"math"
)

// maxLineBytes bounds a line. What is longer is cut there, and counted.
const maxLineBytes = 1 << 20

// A logLine is one whole line of a log.
type logLine struct {
	stream    int
	time      int64  // of its first piece, in Unix ns
	text      []byte // valid until the next piece is added
	truncated bool   // it was longer
}

// A lineJoiner makes lines of pieces. Those of stdout and stderr may alternate.
//
// A line that a container did not end before it stopped has no end in the log either: the
// next piece belongs to it only if it has the same time, as all pieces of a line have, or
// if the daemon has cut it.
type lineJoiner struct{ open [numStreams]partialLine }

// A partialLine is the beginning of a line whose end is still to come.
type partialLine struct {
	logLine
	begun bool
	bytes int // read, of which text may have fewer
}

// addFragment calls emit for each line that ends with p or before it.
func (j *lineJoiner) addFragment(p fragment, emit func(logLine)) {
	o := &j.open[p.stream]
	if o.begun && o.time != p.time && o.bytes%fragmentBytes != 0 {
		o.flush(emit)
	}
	if !o.begun && p.ends {
		emit(logLine{stream: p.stream, time: p.time, text: bytes.TrimSuffix(p.text, carriageReturn)})
		return
	}
	if !o.begun {
		*o = partialLine{begun: true, logLine: logLine{stream: p.stream, time: p.time}}
	}
	room := maxLineBytes - len(o.text)
	o.truncated = o.truncated || len(p.text) > room
	o.text = append(o.text, p.text[:min(len(p.text), room)]...)
	o.bytes += len(p.text)
	if p.ends {
		o.flush(emit)
	}
}

// carriageReturn ends the lines of terminals and of programs for Windows. It is no part of
// the text.
var carriageReturn = []byte("\r")

// flush emits the line as it is.
func (o *partialLine) flush(emit func(logLine)) {
	if !o.begun {
		return
	}
	whole := o.logLine
	*o = partialLine{}
	if !whole.truncated {
		whole.text = bytes.TrimSuffix(whole.text, carriageReturn)
	}
	emit(whole)
}

// flushAll emits the lines that have no end: no more pieces will come.
func (j *lineJoiner) flushAll(emit func(logLine)) {
	for i := range j.open {
		j.open[i].flush(emit)
	}
}

// oldestPartial returns the time of the first line whose end is still to come.
func (j *lineJoiner) oldestPartial() int64 {
	at := int64(math.MaxInt64)
	for i := range j.open {
		if o := &j.open[i]; o.begun {
			at = min(at, o.time)
		}
	}
	return at
}
