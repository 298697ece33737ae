package queue

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/vfs"
)

// This file has the index's accounting for disk errors, damaged data and deleted files.

// setFault records the result of op and reports whether op changed between success and failure.
func (x *index) setFault(op diskOp, err error) (changed bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.faults.setResult(op, err, time.Now())
}

// needsProbe reports whether the last append failed and no pending group is left to retry.
func (x *index) needsProbe() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.faults.errs[opAppend] != nil && x.tail.pendingBytes == 0
}

// markDamaged counts damaged bytes of s and stops acks from moving the cursor. It returns the name
// of the file, and whether this is its first damage.
func (x *index) markDamaged(s *segment, bytes int64) (name string, isFirst bool) {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.lost.DamagedBytes += bytes
	isFirst = !s.damaged
	s.damaged = true
	x.cursor.blocked = true
	return s.fileName(), isFirst
}

// skipRecord counts the record h of s as damaged. See countLateLocked for uncounted.
func (x *index) skipRecord(h recordHeader, s, uncounted *segment) {
	x.mu.Lock()
	defer x.mu.Unlock()

	x.countLateLocked(h, uncounted)
	x.next = max(x.next, h.seq+1)
	x.backlog.removeRecord(h)
	s.unacked.removeRecord(h)
	x.lost.DamagedRecords++
}

// skipSegment counts the unread records of s as damaged, so that its file is kept. The reader has
// searched the first size bytes for them.
func (x *index) skipSegment(s *segment, size int64) {
	x.mu.Lock()
	defer x.mu.Unlock()

	if s.size > size { // the segment has grown, so the reader must retry
		return
	}

	s.damaged = true
	x.cursor.blocked = true
	x.lost.DamagedRecords += x.dropUnreadLocked(s).records
	x.next = max(x.next, s.last+1)
}

func (x *index) markQuarantined(s *segment) {
	x.mu.Lock()
	defer x.mu.Unlock()
	s.quarantined = true
}

// markDeleted records that the file of s was deleted, and returns the records lost with it. f is
// the writer's handle, or nil. No record is lost while the writer or the reader has the file open.
// Otherwise only the records in memory survive.
func (x *index) markDeleted(s *segment, f vfs.File) recordTotals {
	x.mu.Lock()
	defer x.mu.Unlock()

	s.deleted = true
	switch {
	case f != nil:
		s.retained = f
		return recordTotals{}
	case s.open:
		return recordTotals{}
	}

	lost := s.unacked
	lost.subtractTotals(x.inflight.sumUnacked(s.first, s.last))
	s.unacked = x.tail.salvageSegment(s, x.next) // may raise s.first
	lost.subtractTotals(s.unacked)
	s.unacked.addTotals(x.inflight.sumUnacked(s.first, s.last))

	x.backlog.subtractTotals(lost)
	x.lost.DamagedRecords += lost.records
	if s.retained == nil {
		x.segs.remove(s)
	}
	return lost
}

// borrowSource marks s as open by the reader. It returns the retained data of s, if any, and the
// first readable offset. The reader must call returnSource when it is done.
func (x *index) borrowSource(s *segment) (f segmentSource, start int64) {
	x.mu.Lock()
	defer x.mu.Unlock()

	f = s.retained
	s.retained = nil
	s.open = true
	return f, s.start
}

// returnSource marks s as no longer open. It reports whether it has retained f because the file
// cannot be reopened. Otherwise the caller must close f.
func (x *index) returnSource(s *segment, f segmentSource) bool {
	x.mu.Lock()
	defer x.mu.Unlock()

	s.open = false
	needsSource := s.deleted && s.retained == nil
	if f == nil || !needsSource || !slices.Contains(x.segs, s) {
		return false
	}

	s.retained = f
	return true
}

// detachSource removes and returns the retained data of s, or nil. The caller must close it.
func (x *index) detachSource(s *segment) (f segmentSource) {
	x.mu.Lock()
	defer x.mu.Unlock()

	f = s.retained
	s.retained = nil
	return f
}

var errFileDeleted = errors.New("their file was deleted")

// checkAllOnDisk returns an error if the next Open will miss unacked records, because they are
// pending or their file was deleted.
func (x *index) checkAllOnDisk() error {
	x.mu.Lock()
	defer x.mu.Unlock()

	lost := x.backlog
	for _, s := range x.segs {
		if !s.deleted {
			lost.subtractTotals(s.unacked)
		}
	}
	if lost.records == 0 {
		return nil
	}

	cause := cmp.Or(x.faults.firstError(), errFileDeleted)
	return fmt.Errorf("%d records with %d items are lost: %w", lost.records, lost.items, cause)
}
