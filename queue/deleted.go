package queue

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"slices"

	"github.com/divvy-collector/divvy/vfs"
)

// Somebody may delete the files of a log while it is used, for instance to clean
// up a data directory. The kernel does not tell: writes go on without an error,
// into a file that no other process can open. So every few seconds the
// keeper looks whether the files still have their names.
//
//	lock       locked anew; if another process was faster, the directory is
//	           its own, and this Log goes on in memory alone
//	cursor     made anew
//	segments   the next record begins a new one. Those that the writer has open
//	           are copied to new files of their names. Of the others, what Next
//	           has open or memory holds is delivered, but not after a restart

// segmentSource is what Next reads a segment from.
type segmentSource interface {
	io.ReaderAt
	io.Closer
}

// cachedSuffix is the end of a deleted file, as far as it is in memory.
type cachedSuffix struct {
	off  int64 // of data in the file
	data []byte
}

func (r cachedSuffix) ReadAt(p []byte, off int64) (int, error) {
	return bytes.NewReader(r.data).ReadAt(p, off-r.off)
}

func (cachedSuffix) Close() error { return nil }

// replaceDeleted notices deleted files and goes on without them. The caller has
// the turn to write.
func (l *Log) replaceDeleted() {
	if l.w.lock == nil {
		return
	}
	names, err := l.cfg.FS.List(l.cfg.Dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return // nothing is known
	}
	gone := slices.DeleteFunc(l.segments(func(s *segment) bool { return !s.deleted }), func(s *segment) bool {
		_, there := slices.BinarySearch(names, s.fileName())
		return there && !(s == l.w.seg && l.lostName(l.w.file, s.fileName()))
	})
	files := len(gone)
	if l.lostName(l.w.lock, "lock") {
		files++
		l.lockAnew()
	}
	if l.cursor.file != nil && l.lostName(l.cursor.file, "cursor") {
		files++
		_ = l.closeCursor() // persist makes another
	}
	if files == 0 {
		return
	}
	var lost recordTotals
	for _, s := range gone {
		if f := l.takeFile(s); f == nil || l.restore(s, f) != nil {
			lost.addTotals(l.orphan(s, f))
		}
	}
	l.w.renamed = true
	l.cfg.Log.Error("queue files were deleted while in use",
		"dir", l.cfg.Dir, "files", files, "lost_records", lost.records, "lost_items", lost.items)
}

// lostName reports whether name, in the log's directory, no longer leads to f.
func (l *Log) lostName(f vfs.Handle, name string) bool {
	there, err := f.Named(l.path(name))
	return err == nil && !there
}

// lockAnew takes the lock again after its file was deleted. Until then another
// process could take it. That one has read what is in the directory and numbers
// its records on from there, so this Log must not write there any more.
func (l *Log) lockAnew() {
	_ = l.w.lock.Close() // nobody can ask for it
	l.w.lock = nil
	if err := l.claim(); errors.Is(err, ErrLocked) {
		l.w.blind = fmt.Errorf("lock file was deleted (using only memory until the queue is reopened): %w", err)
		l.report(opDir, l.w.blind)
		_ = l.closeCursor()
	}
}

// takeFile returns the writer's file of s, which is written no more, or nil.
func (l *Log) takeFile(s *segment) vfs.File {
	if s == l.w.seg {
		f := l.w.file
		l.w.file, l.w.seg = nil, nil
		return f
	}
	for i, r := range l.w.rolled {
		if r.seg == s {
			l.w.rolled = slices.Delete(l.w.rolled, i, i+1)
			return r.File
		}
	}
	return nil
}

// restore copies f, the deleted file of s, to a new one of the same name. After an
// error, for instance because the disk is full, f is still open. Append waits
// meanwhile: a fraction of a second for a segment of 64 MiB.
func (l *Log) restore(s *segment, f vfs.File) error {
	if l.w.lock == nil {
		return errFileDeleted // the directory is not to be had
	}
	name := l.path(s.fileName())
	to, err := l.cfg.FS.Create(name, true)
	if err != nil {
		return err
	}
	if _, err := io.Copy(io.NewOffsetWriter(to, 0), io.NewSectionReader(f, 0, s.size)); err != nil {
		_ = to.Close() // it is not wanted
		_ = l.cfg.FS.Remove(name)
		return err
	}
	l.w.rolled = append(l.w.rolled, finishedFile{to, s})
	_ = f.Close() // its content is in the new file
	return nil
}

// orphan notes that the file of s is deleted and returns what is lost of it:
// nothing if Next has the file open or f is it, and else what is not in memory.
func (l *Log) orphan(s *segment, f vfs.File) recordTotals {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.deleted = true
	switch {
	case f != nil:
		s.retained = f
		return recordTotals{}
	case s.open:
		return recordTotals{}
	}
	lost := s.unacked
	lost.subtractTotals(l.flights.sumUnacked(s.first, s.last))
	s.unacked = l.remainsLocked(s) // from now on s may begin later
	lost.subtractTotals(s.unacked)
	s.unacked.addTotals(l.flights.sumUnacked(s.first, s.last))
	l.backlog.subtractTotals(lost)
	l.lost.DamagedRecords += lost.records
	if s.retained == nil {
		l.segs = slices.DeleteFunc(l.segs, func(o *segment) bool { return o == s })
	}
	return lost
}

// remainsLocked makes s readable from the newest records in memory, and returns
// what of them was not handed out.
func (l *Log) remainsLocked(s *segment) (sum recordTotals) {
	var r cachedSuffix
	for _, g := range l.tail {
		if g.seg != s || g.last < l.next {
			continue
		}
		if r.data == nil {
			r.off = g.off
			s.start, s.first = g.off, g.first
		}
		r.data = append(r.data, g.buf...)
		for buf := g.buf; len(buf) > 0; {
			h := parseHeader(buf)
			if h.seq >= l.next {
				sum.addRecord(h)
			}
			buf = buf[h.size():]
		}
	}
	if r.data != nil {
		s.retained = r
	}
	return sum
}

// borrow returns the file of s if s was deleted and its file is still open, and
// the offset from which on s can be read. Next gives the file back.
func (l *Log) borrow(s *segment) (f segmentSource, start int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	f, s.retained, s.open = s.retained, nil, true
	return f, s.start
}

// giveBack notes that Next does not read s any more. It reports whether f is
// kept, since it cannot be opened again.
func (l *Log) giveBack(s *segment, f segmentSource) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	s.open = false
	if f == nil || !s.deleted || s.retained != nil || !slices.Contains(l.segs, s) {
		return false
	}
	s.retained = f
	return true
}

// closeKept closes the file of s, which was deleted.
func (l *Log) closeKept(s *segment) error {
	l.mu.Lock()
	f := s.retained
	s.retained = nil
	l.mu.Unlock()
	if f == nil {
		return nil
	}
	return f.Close()
}
