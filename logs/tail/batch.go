package tail

import (
	"bytes"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/divvy-collector/divvy/logs"
)

// A batch has the lines of one Append, from many files, as slices of one buffer.
type batch struct {
	buf     []byte
	used    int
	text    []byte // lines that were decoded from another encoding
	entries []logs.Entry
	parts   []batchPart
	full    bool

	cutLines prometheus.Counter
}

// A batchPart describes the lines that a batch has from one file.
type batchPart struct {
	f     *file
	lines int
	at    int64 // Unix ns, before which the file had no further bytes; 0: unknown
	more  bool  // the file has further lines
}

// resetBuffer prepares the buffer for the next batch.
func (b *batch) resetBuffer() {
	// The large buffer is kept only while a long line needs it.
	isOversized := cap(b.buf) != bufferBytes && !b.full
	if b.buf == nil || isOversized {
		b.buf = make([]byte, bufferBytes)
	}

	b.used = 0
	b.full = false
}

// growBuffer makes room for a line that is longer than the rest of the buffer. It returns true.
func (b *batch) growBuffer() bool {
	if b.used == 0 {
		b.buf = make([]byte, maxLine+tailBytes+minFreeBytes)
	}
	b.full = true
	return true
}

// assignStreams gives the entries from first on the streams of l and the time of reading. Each
// line of a stream is at least a nanosecond later than the previous one.
func (b *batch) assignStreams(l *log, first int, now time.Time) {
	last := len(b.entries)
	if first == last || len(l.streams) == 0 {
		return
	}

	for range l.streams[1:] {
		b.entries = append(b.entries, b.entries[first:last]...)
	}

	n := last - first
	for i, s := range l.streams {
		at := now.UnixNano()
		if s.last < at+int64(time.Hour) { // otherwise the clock was wrong
			at = max(at, s.last+1)
		}

		list := b.entries[first+i*n:][:n]
		for j := range list {
			list[j].Stream = s.Stream
			list[j].Time = at
			at++
		}
		s.last = at - 1
	}
}

// detachFile lets the lines of a truncated file move its old position, while f gets a new one.
func (b *batch) detachFile(f *file) {
	for i := range b.parts {
		if b.parts[i].f == f {
			old := new(*f)
			old.closed = true
			old.src = bytes.NewReader(nil)

			b.parts[i].f = old
			f.inBatch = false
		}
	}
}

// splitLines adds the lines of data, which begins at f.off, to the batch. It returns their bytes
// and their number.
func (b *batch) splitLines(f *file, data []byte, atEnd bool, now time.Time) (size, lines int) {
	c := &f.chars
	at := 0
	if f.off == 0 {
		at = min(c.bomBytes, len(data))
	} else if !bytes.HasSuffix(f.before, c.newline) { // the previous line was sent without its newline
		if rest := bytes.TrimPrefix(data, []byte("\r")); bytes.HasPrefix(rest, c.newline) {
			at = len(data) - len(rest) + len(c.newline)
		}
	}

	first := len(b.entries)
	e := logs.Entry{Origin: f.origin, At: f.off + int64(at)}
	limit := max(maxEntries-first, 1)
	if c.decoder == nil {
		b.entries, size = appendLines(b.entries, data[at:], e, limit)
	} else {
		b.entries, size = c.appendLines(b.entries, data[at:], e, limit, &b.text)
	}
	size += at

	// Bytes without a newline wait for it, unless none will follow or they are too many.
	rest := data[size:]
	isLast := atEnd && f.isComplete(now)
	cannotWait := isLast || len(rest) > maxLine
	if len(rest) > 0 && cannotWait && c.indexNewline(rest) < 0 {
		size += b.addFragment(f, rest[:c.findSplitPoint(rest, maxLine)], f.off+int64(size))
	}

	lines = len(b.entries) - first
	b.assignStreams(f.log, first, now)
	return size, lines
}

// isComplete reports whether no further bytes are expected in f.
func (f *file) isComplete(now time.Time) bool {
	return f.closePolicy == closeAtEOF || f.isDecompressed() || now.Sub(f.changed) > lastLineTimeout
}

// addFragment adds a line without a newline: the last one, or a part of one that is too long. A
// fragment of zeros is skipped.
func (b *batch) addFragment(f *file, line []byte, at int64) int {
	if text := f.chars.decodeLine(line, &b.text); len(text) > 0 {
		b.entries = append(b.entries, logs.Entry{Line: text, Origin: f.origin, At: at})
	}
	if len(line) >= maxLine-8 {
		b.cutLines.Inc()
	}
	return len(line)
}
