package tail

import (
	"bytes"
	"time"

	"github.com/cespare/xxhash/v2"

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
	held    map[*file]bool // files with delivered lines that a stage still holds
}

// A batchPart describes the lines that a batch has from one file.
type batchPart struct {
	f     *file
	lines int
	at    int64 // Unix ns, before which the file had no further bytes; 0: unknown
	more  bool  // the file has further lines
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
			list[j].Stream, list[j].Time = s.Stream, at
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
			old.closed, old.src = true, bytes.NewReader(nil)
			b.parts[i].f, f.inBatch = old, false
		}
	}
}

// saveNewPositions saves the positions of files whose first lines are in the batch. If the process
// is killed before the commit, the next one gives these lines the same Origin.ID.
func (t *Tailer) saveNewPositions() {
	isNew := false
	for _, part := range t.batch.parts {
		if f := part.f; f.pos.off == 0 {
			if f.compressed == nil && f.pos.extendHead(f.src, f.off) {
				t.store.markChanged(f.pos)
			}
			isNew = isNew || f.pos.unsaved
		}
	}
	if isNew {
		t.reportSave(t.store.save())
	}
}

// commitBatch moves the positions past the delivered lines.
func (t *Tailer) commitBatch(now time.Time) {
	b := &t.batch
	for _, part := range b.parts {
		f, l := part.f, part.f.log
		f.inBatch, f.sent, f.size = false, f.off, max(f.size, f.off)
		f.origin.Lag(part.more)
		f.pos.at = max(f.pos.at, part.at)
		if !t.updatePosition(f) {
			b.held[f] = true
		}
		l.state.lines.Add(int64(part.lines))
		l.updateProgress(now)
	}
	t.reportSave(t.store.save())
	clear(b.entries)
	b.entries, b.parts, b.text = b.entries[:0], b.parts[:0], b.text[:0]
}

// updatePosition moves the position of f to its first line that is undelivered or held. It returns
// false if a stage holds one.
func (t *Tailer) updatePosition(f *file) bool {
	p, off := f.pos, f.origin.Position(f.sent)
	if off == p.off {
		return off == f.sent
	}
	before, err := f.before, error(nil)
	if off != f.off && f.compressed == nil {
		before, err = readBefore(f.src, off)
	}
	if err == nil { // otherwise the file has just been truncated
		if p.off, p.tail = off, xxhash.Sum64(before); f.compressed == nil {
			p.extendHead(f.src, off)
		}
		t.store.markChanged(p)
	}
	return off == f.sent
}

// releaseHeldFiles saves the positions of files with held lines, and reports whether any remain.
func (t *Tailer) releaseHeldFiles() bool {
	held := t.batch.held
	for f := range held {
		if f.closed || f.pos == nil || t.updatePosition(f) {
			if delete(held, f); !f.closed {
				t.enqueue(f.log)
			}
		}
	}
	t.reportSave(t.store.save())
	return len(held) > 0
}
