package tail

import (
	"errors"
	"io"
	"log/slog"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/divvy-collector/divvy/logs"
	"github.com/divvy-collector/divvy/logs/filematch"
)

// A batchReader fills the batch from the queued logs, and saves the positions after its delivery.
type batchReader struct {
	logger  *slog.Logger
	now     func() time.Time
	watcher *filematch.Watcher
	store   *positionStore
	logs    *logSet
	files   *fileTable
	tracker *contentTracker

	batch     *batch
	held      map[*file]bool         // files with delivered lines that a stage still holds
	saveError atomic.Pointer[string] // why positions cannot be written; read without a lock
}

// prepareBatch returns the entries of the uncommitted batch, or else of a new one. A batch without
// entries is not empty if it has skipped bytes.
func (r *batchReader) prepareBatch() (entries []logs.Entry, isEmpty bool) {
	b := r.batch
	if len(b.parts) == 0 {
		if r.store.log.IsLarge() { // not between an Append and the save of its positions
			r.reportSave(r.store.rewrite())
		}
		r.collectBatch(r.now())
		r.saveNewPositions()
	}
	return b.entries, len(b.parts) == 0
}

// collectBatch reads each queued log at most once, so that none delays the others.
func (r *batchReader) collectBatch(now time.Time) {
	b := r.batch
	b.resetBuffer()

	for n := len(r.logs.queue); n > 0 && !b.full; n-- {
		l := r.logs.dequeue()
		if r.readLog(l, now) {
			r.logs.enqueue(l)
		}
	}
}

// readLog adds lines of l to the batch, and reports whether there are more.
//
// A program writes to the older file of a log first. So a round takes the sizes from the newest
// file to the oldest, and then reads each up to its size, the oldest first.
func (r *batchReader) readLog(l *log, now time.Time) (more bool) {
	files := l.files
	if !l.inRound {
		for _, f := range slices.Backward(files) {
			f.until = f.limit
			if len(files) > 1 && f.compressed == nil {
				if info, err := statFile(f.fd); err == nil {
					f.until = min(f.limit, info.size)
				}
			}
		}
		l.inRound = true
	}

	for _, f := range files {
		switch {
		case r.readFile(f, now):
			return true
		case f.closePolicy == keepOpen && !f.isDecompressed():
			if f.isMisplaced() { // later lines are written under its new name
				r.tracker.moveToTarget(f)
			}
		case f.inBatch || f.origin.Position(f.sent) != f.sent:
			r.held[f] = true
		default:
			r.finishFile(f)
		}
	}

	l.inRound = false
	return false
}

func (r *batchReader) finishFile(f *file) {
	f.pos.final = f.closePolicy != closeAtEOL
	if f.pos.final {
		r.store.markChanged(f.pos)
	}
	r.files.closeFile(f)
}

// readFile adds lines of f to the batch, and reports whether there are more. Each read begins with
// the bytes before the offset, so replaced content is noticed at any size.
func (r *batchReader) readFile(f *file, now time.Time) (more bool) {
	b := r.batch
	if f.inBatch || len(b.buf)-b.used < minFreeBytes {
		b.full = true
		return true
	}

	k := len(f.before)
	buf := b.buf[b.used:]
	if left := f.until - f.off; left < int64(len(buf)-k) {
		buf = buf[:k+int(max(left, 0))]
	}

	n, err := f.src.ReadAt(buf, f.off-int64(k))
	switch {
	case errors.Is(err, errSeekPending):
		return true
	case errors.Is(err, syscall.ESTALE):
		r.tracker.closeStale(f, now)
		return true
	case err != nil && !errors.Is(err, io.EOF):
		r.logs.reportProblem(f.log, f.path, err)
		if n <= k {
			return false
		}
	case r.isReplaced(f, buf[:n]):
		r.tracker.restartFile(f, now)
		return true
	case f.off == 0 && n > 0 && r.tracker.verifyContent(f, now):
		return true
	case n > k && f.log.state.problem.Load() != nil:
		r.logs.reportProblem(f.log, f.path, nil)
	}

	waited := f.hole.waits
	data, atHole := f.cutAtHole(buf[k:n], now)
	if atHole && !waited {
		r.watcher.Wake() // only a poll notices that the hole is filled
	}

	atEnd := atHole || n < len(buf) || int64(n-k) == f.until-f.off
	size, lines := r.batch.splitLines(f, data, atEnd, now)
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

	f.inBatch = true
	b.full = len(b.entries) >= maxEntries
	return !atEnd || b.full
}

// isReplaced reports whether f no longer has the content that has been read from it. current has
// the bytes that are now at the offset of f.before, and those that follow.
func (r *batchReader) isReplaced(f *file, current []byte) bool {
	k := len(f.before)
	if len(current) < k || !r.tracker.matchBefore(f, current[:k]) {
		return true
	}

	if f.compressed != nil || f.off <= 0 {
		return false
	}
	return len(current) == 0 || !f.pos.matchesHead(f.src)
}
