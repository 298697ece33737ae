package queue

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/divvy-collector/divvy/base/vfs"
)

// A segmentWriter creates segment files and appends to them. It is not safe for concurrent use.
//
// Invariant: a file is never appended to after a write to it has failed.
type segmentWriter struct {
	dir   *directory
	index *index

	active     *segment       // being written; nil: the next group starts a segment
	file       vfs.File       // of active
	finished   []finishedFile // not yet synced and closed
	nextID     uint64
	unsynced   bool // file has unsynced data
	dirChanged bool // the directory has unsynced entries
}

// A finishedFile is the open file of a segment that is no longer written.
type finishedFile struct {
	vfs.File
	seg *segment
}

// writeGroup writes g to the active segment, or to a new one if it would exceed maxSegmentBytes.
// The caller must then commit g to the index.
func (w *segmentWriter) writeGroup(g *recordGroup, maxSegmentBytes int64) error {
	if w.active == nil || w.active.size+int64(len(g.buf)) > maxSegmentBytes {
		if err := w.startSegment(g.first); err != nil {
			return fmt.Errorf("create segment: %w", err)
		}
	}

	writeChecksums(g.buf, w.active.id, w.active.size)
	if _, err := w.file.WriteAt(g.buf, w.active.size); err != nil {
		w.abandonSegment()
		return fmt.Errorf("append to segment: %w", err)
	}

	w.unsynced = true
	return nil
}

// startSegment creates a new active segment that starts at sequence number first.
func (w *segmentWriter) startSegment(first uint64) error {
	s := &segment{
		id:    w.nextID,
		start: segmentHeaderBytes,
		size:  segmentHeaderBytes,
		first: first,
		last:  first - 1,
	}

	name := w.dir.filePath(s.fileName())
	f, err := w.dir.fs.Create(name, true)
	if errors.Is(err, fs.ErrExist) { // a foreign file, or that of an attempt that timed out
		w.nextID++
		return w.startSegment(first)
	}
	if err != nil {
		return err
	}

	if _, err := f.WriteAt(encodeSegmentHeader(s.id, first), 0); err != nil {
		_ = f.Close() // it has no records
		_ = w.dir.fs.Remove(name)
		return err
	}

	w.finishSegment()
	w.file = f
	w.active = s
	w.dirChanged = true
	w.nextID++
	w.index.addSegment(s)
	return nil
}

// finishSegment stops writing to the active segment. The next sync closes its file.
func (w *segmentWriter) finishSegment() {
	if w.file != nil {
		w.finished = append(w.finished, finishedFile{w.file, w.active})
	}

	w.file = nil
	w.active = nil
}

// abandonSegment finishes the active segment after a failed write, because the bytes after its
// last record are unknown. It deletes a segment that has no records.
func (w *segmentWriter) abandonSegment() {
	s := w.active
	w.finishSegment()
	if s.size > s.start {
		return
	}

	w.index.removeSegment(s)
	_ = w.dir.fs.Remove(w.dir.filePath(s.fileName())) // retried after the next Open
}

// collectUnsynced returns the changes since the last call, which the caller must sync.
func (w *segmentWriter) collectUnsynced() syncBatch {
	b := syncBatch{finished: w.finished, dirChanged: w.dirChanged}
	if w.unsynced {
		b.active = w.file
	}

	w.finished = nil
	w.unsynced = false
	w.dirChanged = false
	return b
}

// findDeleted returns the newly deleted segments, given the sorted names in the directory.
func (w *segmentWriter) findDeleted(names []string) []*segment {
	list := w.index.filterSegments(func(s *segment) bool { return !s.deleted })
	return slices.DeleteFunc(list, func(s *segment) bool {
		if _, exists := slices.BinarySearch(names, s.fileName()); !exists {
			return false
		}

		isReplaced := s == w.active && w.dir.isUnlinked(w.file, s.fileName())
		return !isReplaced
	})
}

// restoreDeleted recreates the deleted segments whose files are still open, if mayWrite is set,
// and marks the others as deleted. It returns the lost records.
func (w *segmentWriter) restoreDeleted(deleted []*segment, mayWrite bool) (lost recordTotals) {
	for _, s := range deleted {
		f := w.detachFile(s)
		if f != nil && mayWrite {
			if err := w.restoreFile(s, f); err == nil {
				continue
			}
		}
		lost.addTotals(w.index.markDeleted(s, f))
	}

	w.dirChanged = true
	return lost
}

// detachFile stops writing to s and returns its open file, or nil.
func (w *segmentWriter) detachFile(s *segment) vfs.File {
	if s == w.active {
		f := w.file
		w.file = nil
		w.active = nil
		return f
	}

	for i, f := range w.finished {
		if f.seg == s {
			w.finished = slices.Delete(w.finished, i, i+1)
			return f.File
		}
	}
	return nil
}

// restoreFile copies f, the deleted file of s, to a new file of the same name. After an error, such
// as a full disk, f is still open. The copy blocks Append, for a fraction of a second per 64 MiB.
func (w *segmentWriter) restoreFile(s *segment, f vfs.File) error {
	name := w.dir.filePath(s.fileName())
	dst, err := w.dir.fs.Create(name, true)
	if err != nil {
		return err
	}

	if _, err := io.Copy(io.NewOffsetWriter(dst, 0), io.NewSectionReader(f, 0, s.size)); err != nil {
		_ = dst.Close() // the copy is discarded
		_ = w.dir.fs.Remove(name)
		return err
	}

	w.finished = append(w.finished, finishedFile{dst, s})
	_ = f.Close() // its content is in the new file
	return nil
}

// close closes all files without syncing them.
func (w *segmentWriter) close() error {
	var errs []error
	for _, f := range w.finished { // left by a failed sync in the last round
		errs = append(errs, f.Close())
	}
	w.finished = nil

	if w.file != nil {
		errs = append(errs, w.file.Close())
	}
	return errors.Join(errs...)
}
