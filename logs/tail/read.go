package tail

import (
	"bytes"
	"context"
	"errors"
	"io"
	"time"

	"github.com/divvy-collector/divvy/logs"
)

// forwardBatch reads one batch and forwards it. It returns true if there may be more. After an
// error the next call forwards the same batch.
func (t *Tailer) forwardBatch(ctx context.Context, stop <-chan struct{}) (more bool, err error) {
	t.filesMu.Lock()
	b := &t.batch
	if len(b.parts) == 0 {
		if t.store.log.IsLarge() { // not between an Append and the save of its positions
			t.reportSave(t.store.rewrite())
		}
		t.collectBatch(t.now())
		t.saveNewPositions()
	}
	entries, isEmpty, more := b.entries, len(b.parts) == 0, len(t.queue) > 0
	t.filesMu.Unlock()
	if isEmpty {
		return more, nil
	}
	if err := t.forwarder.ForwardUntil(ctx, stop, entries); err != nil {
		return false, err
	}
	t.filesMu.Lock()
	defer t.filesMu.Unlock()
	t.commitBatch(t.now())
	return true, nil
}

// collectBatch reads each queued log at most once, so that none delays the others.
func (t *Tailer) collectBatch(now time.Time) {
	b := &t.batch
	if cap(b.buf) != bufferBytes && !b.full || b.buf == nil {
		b.buf = make([]byte, bufferBytes) // a long line no longer needs the large one
	}
	b.used, b.full = 0, false
	for n := len(t.queue); n > 0 && !b.full; n-- {
		l := t.queue[0]
		if t.queue, l.queued = t.queue[1:], false; t.readLog(l, now) {
			t.enqueue(l)
		}
	}
}

// readLog adds lines of l to the batch, and reports whether there are more.
//
// A program writes to the older file of a log first. So a round takes the sizes from the newest
// file to the oldest, and then reads each up to its size, the oldest first.
func (t *Tailer) readLog(l *log, now time.Time) (more bool) {
	files := l.files
	for i := len(files) - 1; i >= 0 && !l.inRound; i-- {
		f := files[i]
		if f.until = f.limit; len(files) > 1 && f.compressed == nil {
			if info, err := statFile(f.fd); err == nil {
				f.until = min(f.limit, info.size)
			}
		}
	}
	l.inRound = true
	for _, f := range files {
		switch {
		case t.readFile(f, now):
			return true
		case f.closePolicy == keepOpen && (f.compressed == nil || !f.compressed.complete):
			if f.isMisplaced() { // later lines are written under its new name
				t.moveToTarget(f)
			}
		case f.inBatch || f.origin.Position(f.sent) != f.sent:
			t.batch.held[f] = true
		default:
			t.finishFile(f)
		}
	}
	l.inRound = false
	return false
}

func (t *Tailer) finishFile(f *file) {
	if f.pos.final = f.closePolicy != closeAtEOL; f.pos.final {
		t.store.markChanged(f.pos)
	}
	t.closeFile(f)
}

// readFile adds lines of f to the batch, and reports whether there are more. Each read begins with
// the bytes before the offset, so replaced content is noticed whatever its size.
func (t *Tailer) readFile(f *file, now time.Time) (more bool) {
	b := &t.batch
	if f.inBatch || len(b.buf)-b.used < minFreeBytes {
		b.full = true
		return true
	}
	k, buf := len(f.before), b.buf[b.used:]
	if left := f.until - f.off; left < int64(len(buf)-k) {
		buf = buf[:k+int(max(left, 0))]
	}
	n, err := f.src.ReadAt(buf, f.off-int64(k))
	switch {
	case errors.Is(err, errSeekPending):
		return true
	case err != nil && !errors.Is(err, io.EOF):
		if t.reportProblem(f.log, f.path, err); n <= k {
			return false
		}
	case n < k || !t.matchBefore(f, buf[:k]) || f.compressed == nil && f.off > 0 && (n == 0 || !f.pos.matchesHead(f.src)):
		t.restartFile(f, now)
		return true
	case f.off == 0 && n > 0 && t.verifyContent(f, now):
		return true
	case n > k && f.log.state.problem.Load() != nil:
		t.reportProblem(f.log, f.path, nil)
	}
	waited := f.hole.waits
	data, atHole := f.cutAtHole(buf[k:n], now)
	if atHole && !waited {
		t.watcher.Wake() // only a poll notices that the hole is filled
	}
	atEnd := atHole || n < len(buf) || int64(n-k) == f.until-f.off
	size, lines := t.splitLines(f, data, atEnd, now)
	f.origin.Lag(!atEnd || size > 0)
	if size == 0 {
		return !atEnd && b.growBuffer()
	}
	f.advance(buf[:k+size], size)
	b.used += k + size
	added := batchPart{f: f, lines: lines, more: !atEnd}
	if k+size == n && n < len(buf) {
		added.at = f.log.polled
	}
	b.parts = append(b.parts, added)
	f.inBatch, b.full = true, len(b.entries) >= maxEntries
	return !atEnd || b.full
}

// splitLines adds the lines of data, which begins at f.off, to the batch. It returns their bytes
// and their number.
func (t *Tailer) splitLines(f *file, data []byte, atEnd bool, now time.Time) (size, lines int) {
	b, c := &t.batch, &f.chars
	at := 0
	if f.off == 0 {
		at = min(c.bomBytes, len(data))
	} else if !bytes.HasSuffix(f.before, c.newline) { // the previous line was sent without its newline
		if rest := bytes.TrimPrefix(data, []byte("\r")); bytes.HasPrefix(rest, c.newline) {
			at = len(data) - len(rest) + len(c.newline)
		}
	}
	first := len(b.entries)
	e, most := logs.Entry{Origin: f.origin, At: f.off + int64(at)}, max(maxEntries-first, 1)
	if c.decoder == nil {
		b.entries, size = appendLines(b.entries, data[at:], e, most)
	} else {
		b.entries, size = c.appendLines(b.entries, data[at:], e, most, &b.text)
	}
	size += at
	rest := data[size:]
	isLast := atEnd && (f.closePolicy == closeAtEOF || f.compressed != nil && f.compressed.complete || now.Sub(f.changed) > lastLineTimeout)
	if len(rest) > 0 && (isLast || len(rest) > maxLine) && c.indexNewline(rest) < 0 {
		size += t.addFragment(f, rest[:c.findSplitPoint(rest, maxLine)], f.off+int64(size))
	}
	lines = len(b.entries) - first
	b.assignStreams(f.log, first, now)
	return size, lines
}

// addFragment adds a line without a newline: the last one, or a part of one that is too long. A
// fragment of zeros is skipped.
func (t *Tailer) addFragment(f *file, line []byte, at int64) int {
	b := &t.batch
	if text := f.chars.decodeLine(line, &b.text); len(text) > 0 {
		b.entries = append(b.entries, logs.Entry{Line: text, Origin: f.origin, At: at})
	}
	if len(line) >= maxLine-8 {
		t.metrics.cutLines.Inc()
	}
	return len(line)
}
