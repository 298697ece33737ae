package queue

import "time"

// A diskOp is a class of disk operations whose failures are tracked together.
type diskOp int

const (
	opDir    diskOp = iota // create, lock and list the directory
	opAppend               // write records
	opSync                 // fsync
	opCursor               // write the cursor
	opRemove               // delete or quarantine segments
	numDiskOps
)

// diskFaults holds the current error of each diskOp.
type diskFaults struct {
	errs  [numDiskOps]error
	since time.Time // start of the current period with errors
}

// setResult records the result of op and reports whether op changed between success and failure.
func (f *diskFaults) setResult(op diskOp, err error, now time.Time) bool {
	changed := (err == nil) != (f.errs[op] == nil)
	if err != nil && f.firstError() == nil {
		f.since = now
	}
	f.errs[op] = err
	return changed
}

// firstError returns the error to show, or nil.
func (f *diskFaults) firstError() error {
	for _, err := range f.errs {
		if err != nil {
			return err
		}
	}
	return nil
}

// report notes the outcome of something that the disk was to do, and logs it
// when it changes.
func (l *Log) report(op diskOp, err error) {
	l.mu.Lock()
	changed := l.faults.setResult(op, err, time.Now())
	l.mu.Unlock()
	switch {
	case changed && err != nil:
		l.cfg.Log.Warn("cannot write the queue to disk; new data is buffered in memory", "dir", l.cfg.Dir, "err", err)
	case changed:
		l.cfg.Log.Info("the queue is written to disk again", "dir", l.cfg.Dir)
	}
}

// Stats is a snapshot of a Log. The loss and damage counters start at Open.
type Stats struct {
	Records, Items, Bytes int64     // accepted and not acked; Bytes are payloads
	InFlight              int       // Records that Next has returned
	OldestTime            int64     // estimated MinTime of the oldest unacked record, Unix ms, erring on the old side; 0: none
	Watermark             uint64    // every record with a lower Seq was acked
	DiskBytes             int64     // in segments
	MemoryBytes           int64     // buffered in memory because writes fail
	Segments              int       // files on disk
	DroppedRecords        int64     // lost to MaxBytes
	DroppedItems          int64     // items in DroppedRecords
	RefusedItems          int64     // rejected with ErrFull
	DamagedRecords        int64     // damaged, or in externally deleted files; a range without a readable header counts as one
	DamagedBytes          int64     // size of the damaged data
	SetAside              int       // files in the directory that Open could not read as a segment
	Degraded              error     // the current disk error; nil: healthy
	DegradedSince         time.Time // start of the disk errors
}

// Stats returns a snapshot.
func (l *Log) Stats() Stats {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := l.lost
	s.Records, s.Items, s.Bytes = l.backlog.records, l.backlog.items, l.backlog.bytes
	s.InFlight = l.flights.unacked
	s.OldestTime = l.oldestLocked()
	s.Watermark = l.watermarkLocked()
	s.DiskBytes = l.diskBytesLocked()
	s.MemoryBytes = l.waitingBytes
	s.Segments = len(l.segs)
	if s.Degraded = l.faults.firstError(); s.Degraded != nil {
		s.DegradedSince = l.faults.since
	}
	return s
}

// watermarkLocked returns the lowest sequence number that was not acked.
func (l *Log) watermarkLocked() uint64 {
	if live := l.flights.records(); len(live) > 0 {
		return live[0].h.seq
	}
	return l.next
}

// oldestLocked looks where the oldest record can be: in flight, in the first
// segment that has any left, in the first group of the tail.
func (l *Log) oldestLocked() int64 {
	if live := l.flights.records(); len(live) > 0 {
		return live[0].h.minTime
	}
	if l.backlog.records == 0 {
		return 0
	}
	for _, s := range l.segs {
		if s.unacked.records > 0 {
			return max(s.oldest, l.handedTime)
		}
	}
	if len(l.tail) > 0 {
		return parseHeader(l.tail[0].buf).minTime
	}
	return 0
}

func (l *Log) diskBytesLocked() (sum int64) {
	for _, s := range l.segs {
		sum += s.size
	}
	return sum
}
