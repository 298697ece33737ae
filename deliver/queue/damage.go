package queue

import (
	"context"
	"slices"

	"github.com/divvy-collector/divvy/base/accounting"
	"github.com/divvy-collector/divvy/base/condition"
)

// A damageReporter reports lost records to the component that runs the queue. Only Run uses it.
type damageReporter struct {
	dir       string
	isPending bool  // Open has found a loss, which is not reported yet
	counted   int64 // Stats.DamagedRecords at the last check
}

// reportLosses records a condition in the ledger of ctx if records were lost since the last call.
func (d *damageReporter) reportLosses(ctx context.Context, s Stats) {
	if d.isPending || s.DamagedRecords > d.counted {
		accounting.FromContext(ctx).Conditions().Record(condition.Condition{
			Code:     condition.StorageDamaged,
			Endpoint: d.dir,
			Detail: "undelivered records are corrupt, unreadable or deleted, and were skipped; " +
				"check the disk, and that no other program changes this directory",
		})
	}

	d.isPending = false
	d.counted = s.DamagedRecords
}

// mayHaveLostRecords reports whether an inspected file lacks records that were not delivered.
// later has the files that follow it.
func (f foundSegment) mayHaveLostRecords(later []foundSegment, watermark uint64) bool {
	s := f.seg
	if s.quarantined || f.status == headerOtherVersion { // reported by an earlier process, or intact
		return false
	}
	if s.hasUnackedGap {
		return true
	}

	// An empty file counts too. A kill leaves one only in the instant before its header is written.
	isUnreadable := f.status != headerValid && s.last < s.first
	endsInGap := s.inGap(s.size - 1)
	if !isUnreadable && !endsInGap {
		return false
	}

	// Only the next segment shows where this one has ended.
	next := slices.IndexFunc(later, func(f foundSegment) bool { return f.status == headerValid })
	return next < 0 || later[next].first > max(s.last+1, watermark)
}
