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
