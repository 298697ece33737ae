package queue

import (
	"cmp"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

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

	// A disk that is nearly full fails only at times.
	recent    condition.Condition
	failingAt time.Time
}

// setResult records the result of op and reports whether op changed between success and failure.
func (f *diskFaults) setResult(op diskOp, err error, now time.Time) bool {
	changed := (err == nil) != (f.errs[op] == nil)
	if err != nil && f.firstError() == nil {
		f.since = now
	}

	if err != nil {
		since := cmp.Or(f.findRecent(now).Since, now.Round(0))
		f.recent = condition.Condition{Code: condition.DiskFailing, Since: since, Detail: "the disk fails: " + err.Error()}
	}
	if err != nil || changed {
		f.failingAt = now
	}

	f.errs[op] = err
	return changed
}

// findRecent returns the latest error, if it lasts or has ended within condition.EventPeriod.
func (f *diskFaults) findRecent(now time.Time) condition.Condition {
	if f.firstError() == nil && now.Sub(f.failingAt) >= condition.EventPeriod {
		return condition.Condition{}
	}
	return f.recent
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

// Stats is a snapshot of a Queue. The loss and damage counters start at Open.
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

	DiskFault condition.Condition // like Degraded, and stays for two minutes after the last error
}
