package queue

import (
	"errors"
	"io/fs"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
)

// A writer assigns sequence numbers and serialises all changes to segment files. While writes
// fail, it leaves groups pending in memory. It is safe for concurrent use.
type writer struct {
	dir             *directory
	index           *index
	maxPendingBytes int64

	// mu is held during I/O, so that groups reach the disk in sequence order. It must be held to
	// call the methods whose names end in Locked.
	mu          sync.Mutex
	lock        *dirLock
	segments    segmentWriter
	retention   retention
	nextSeq     uint64
	minSeq      uint64    // lower numbers may be on disk, in records of a failed write
	lastAttempt time.Time // of a write
	closed      bool
}

func newWriter(cfg Config, lock *dirLock, x *index, found *recovery) *writer {
	dir := lock.dir
	limits := sizeLimits{total: cfg.MaxBytes, segment: cfg.SegmentBytes}
	return &writer{
		dir:             dir,
		index:           x,
		maxPendingBytes: cfg.MaxMemoryBytes,
		lock:            lock,
		segments:        segmentWriter{dir: dir, index: x, nextID: found.nextID},
		retention:       retention{dir: dir, index: x, limits: limits, budget: cfg.Budget},
		nextSeq:         found.nextSeq,
	}
}

// endSeq returns the sequence number that follows the last accepted record.
func (w *writer) endSeq() uint64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.nextSeq
}

// appendGroup numbers the records of g and writes them. If that is impossible and mayBuffer is set,
// g is left pending. The index takes over the caller's reference, unless there is an error.
func (w *writer) appendGroup(g *recordGroup, mayBuffer bool) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	if w.closed {
		return ErrClosed
	}

	g.first = max(w.nextSeq, w.minSeq)
	next := assignSeqs(g.buf, g.first)
	g.last = next - 1

	// A group must not overtake the pending ones.
	isWritten := false
	if !w.index.hasPending() {
		err := w.writeGroupLocked(g)
		isWritten = err == nil
		if err != nil {
			w.minSeq = next // Open would skip later records with the same numbers as duplicates
		}
	}

	if !isWritten {
		if !mayBuffer {
			return ErrDisk
		}
		if err := w.index.admitPending(g, w.maxPendingBytes); err != nil {
			return err
		}
	}

	w.nextSeq = next
	w.index.pushGroup(g)
	return nil
}

// writeGroupLocked makes room for g, writes it and commits it to the index. Errors are also
// reported to the directory.
func (w *writer) writeGroupLocked(g *recordGroup) error {
	if err := w.lock.acquire(); err != nil {
		return err
	}

	n := int64(len(g.buf)) + segmentHeaderBytes
	limits := w.retention.reserveBytes(n)
	w.retention.dropOldest(w.segments.active, n, limits.total)

	err := w.segments.writeGroup(g, limits.segment)
	w.reportAttemptLocked(err)
	if err != nil {
		return err
	}

	w.index.commitGroup(g, w.segments.active)
	return nil
}

func (w *writer) reportAttemptLocked(err error) {
	w.lastAttempt = time.Now()
	w.dir.reportResult(opAppend, err)
}

// flush writes the pending groups, quarantines damaged segments, and returns the changes to sync.
// It returns an error only if the directory cannot be locked.
func (w *writer) flush() (syncBatch, error) {
	w.mu.Lock()
	defer w.mu.Unlock()

	if err := w.lock.acquire(); err != nil {
		return syncBatch{}, err
	}

	for g := w.index.acquirePending(); g != nil; g = w.index.acquirePending() {
		err := w.writeGroupLocked(g)
		w.index.releaseGroup(g)
		if err != nil {
			break
		}
	}

	w.probeDiskLocked()
	w.retention.quarantineDamaged()

	b := w.segments.collectUnsynced()
	if w.retention.collectDirChange() {
		b.dirChanged = true
	}
	return b, nil
}

// probeAfter is the idle time after a failed write before the disk is probed.
const probeAfter = 5 * time.Second

// probeDiskLocked starts a segment if the last write failed and the queue has been idle since. The
// records may have been delivered from memory, and then no other write would detect a recovery.
func (w *writer) probeDiskLocked() {
	if w.index.needsProbe() && time.Since(w.lastAttempt) >= probeAfter {
		w.reportAttemptLocked(w.segments.startSegment(w.nextSeq))
	}
}

// retireFile stops writing to f after a failed sync. The kernel may have discarded the unwritten
// data, and the next sync would not report that.
func (w *writer) retireFile(f vfs.File) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.segments.file == f {
		w.segments.finishSegment()
	}
}

// trimSegments deletes the acked segments, and frees space for the other Logs of the budget.
func (w *writer) trimSegments() {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.retention.discardAcked(w.segments.active)
	if w.retention.budget == nil {
		return
	}

	limits := w.retention.reserveBytes(0)
	if s := w.segments.active; limits.tight && s != nil && s.size > limits.segment {
		w.segments.finishSegment() // it was started when the budget had fewer Logs or a higher cap
	}
	w.retention.dropOldest(w.segments.active, 0, limits.total)
}

// replaceDeleted recovers from the deletion of files that are in use, for example by a clean-up of
// the data directory. It must be called periodically, because writes to a deleted file succeed
// although no other process can open it.
//
//	lock      is acquired again. If another process was faster, that process owns
//	          the directory, and this Queue uses only memory.
//	cursor    is recreated.
//	segments  are copied to new files if the writer has them open. Records of other
//	          segments are delivered if they are cached or the reader has the file
//	          open, but not after a restart. The next record starts a new segment.
func (w *writer) replaceDeleted(c *cursorFile) {
	// Reads have no timeout. If they stall, wait here, where Append is not blocked.
	_, _ = w.dir.fs.List(w.dir.name)

	w.mu.Lock()
	defer w.mu.Unlock()

	if !w.lock.isHeld() {
		return
	}

	names, err := w.dir.fs.List(w.dir.name)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return // the state of the files is unknown
	}

	deleted := w.segments.findDeleted(names)
	files := len(deleted)
	if w.lock.isDeleted() {
		files++
		takenOver := w.lock.replaceFile()
		if takenOver {
			_ = c.close()
		}
	}
	if c.isDeleted() {
		files++
		_ = c.close() // persistWatermark recreates it
	}
	if files == 0 {
		return
	}

	lost := w.segments.restoreDeleted(deleted, w.lock.isHeld())
	w.dir.log.Error("queue files were deleted while in use",
		"dir", w.dir.name, "files", files, "lost_records", lost.records, "lost_items", lost.items)
}

// close rejects further appends, closes the segment files, calls closeOthers, and finally unlocks
// the directory. The error includes any records that are not on disk.
func (w *writer) close(closeOthers func() error) error {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.closed = true
	w.retention.leaveBudget()
	return errors.Join(w.index.checkAllOnDisk(), w.segments.close(), closeOthers(), w.lock.close())
}
