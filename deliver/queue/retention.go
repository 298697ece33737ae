package queue

import (
	"errors"
	"io/fs"
)

// A retention deletes segments that are acked or exceed the size limits, and quarantines damaged
// ones. It is not safe for concurrent use.
//
// Invariant: neither a damaged segment nor the active one is deleted.
type retention struct {
	dir    *directory
	index  *index
	limits sizeLimits // from the Config
	budget *Budget    // nil: none

	failed     []*segment // removed from the index, but their files could not be deleted or renamed
	dirChanged bool       // the directory has unsynced entries
}

// reserveBytes charges the budget for the current size plus n bytes. It returns the configured
// limits, lowered to those that the budget allows.
func (r *retention) reserveBytes(n int64) sizeLimits {
	if r.budget == nil {
		return r.limits
	}

	shared := r.budget.reserveBytes(r, r.index.diskBytes()+n)
	return sizeLimits{
		total:   min(r.limits.total, shared.total),
		segment: min(r.limits.segment, shared.segment),
		tight:   shared.tight,
	}
}

func (r *retention) leaveBudget() {
	if r.budget != nil {
		r.budget.removeQueue(r)
	}
}

// dropOldest drops segments until n more bytes fit into maxBytes.
func (r *retention) dropOldest(active *segment, n, maxBytes int64) {
	for {
		s := r.index.popOverLimit(active, n, maxBytes)
		if s == nil {
			return
		}

		r.discardSegment(s)
		r.reserveBytes(n)
	}
}

// discardAcked discards the segments below the watermark, and retries earlier failures.
func (r *retention) discardAcked(active *segment) {
	r.retryFailed()
	for s := r.index.popAcked(active); s != nil; s = r.index.popAcked(active) {
		r.discardSegment(s)
	}
}

// discardSegment discards a segment that was removed from the index, or schedules a retry.
func (r *retention) discardSegment(s *segment) {
	r.dirChanged = true
	err := r.tryDiscard(s)
	if err != nil {
		r.failed = append(r.failed, s)
	}
	r.reportResult(err)
}

func (r *retention) retryFailed() {
	list := r.failed
	r.failed = nil

	var errs []error
	for _, s := range list {
		if err := r.tryDiscard(s); err != nil {
			r.failed = append(r.failed, s)
			errs = append(errs, err)
		}
	}

	if len(list) > 0 {
		r.dirChanged = true
		r.reportResult(errors.Join(errs...))
	}
}

// reportResult reports a deletion or rename. The fault is cleared only when no retry is left.
func (r *retention) reportResult(err error) {
	if err != nil || len(r.failed) == 0 {
		r.dir.reportResult(opRemove, err)
	}
}

// tryDiscard deletes the file of s, or quarantines it if it is damaged. A missing file is not an error.
func (r *retention) tryDiscard(s *segment) error {
	if s.deleted {
		if f := r.index.detachSource(s); f != nil {
			return f.Close()
		}
		return nil
	}
	if s.damaged {
		return r.tryQuarantine(s)
	}

	err := r.dir.fs.Remove(r.dir.filePath(s.fileName()))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// quarantineDamaged renames the damaged segments, and unblocks the cursor if none is left.
func (r *retention) quarantineDamaged() {
	for _, s := range r.index.filterSegments((*segment).needsQuarantine) {
		r.reportResult(r.tryQuarantine(s))
	}
	r.index.updateCursorBlock()
}

// tryQuarantine renames the file of s to end in damagedSuffix. A missing file is not an error.
func (r *retention) tryQuarantine(s *segment) error {
	if s.quarantined {
		return nil
	}

	err := r.dir.fs.Rename(r.dir.filePath(s.fileName()), r.dir.filePath(segmentName(s.id, true)))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}

	r.dirChanged = true
	r.index.markQuarantined(s)
	return nil
}

// collectDirChange reports whether files were deleted or renamed since the last call.
func (r *retention) collectDirChange() (changed bool) {
	changed = r.dirChanged
	r.dirChanged = false
	return changed
}
