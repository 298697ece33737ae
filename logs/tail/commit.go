package tail

import "time"

// saveNewPositions saves the positions of files whose first lines are in the batch. If the process
// is killed before the commit, the next one gives these lines the same Origin.ID.
func (r *batchReader) saveNewPositions() {
	isNew := false
	for _, part := range r.batch.parts {
		if f := part.f; f.pos.off == 0 {
			if f.compressed == nil && f.pos.extendHead(f.src, f.off) {
				r.store.markChanged(f.pos)
			}
			isNew = isNew || f.pos.unsaved
		}
	}

	if isNew {
		r.reportSave(r.store.save())
	}
}

// commitBatch moves the positions past the delivered lines.
func (r *batchReader) commitBatch(now time.Time) {
	b := r.batch
	for _, part := range b.parts {
		f := part.f
		f.inBatch = false
		f.sent = f.off
		f.size = max(f.size, f.off)
		f.origin.Lag(part.more)

		f.pos.at = max(f.pos.at, part.at)
		if !r.store.updatePosition(f) {
			r.held[f] = true
		}

		f.log.state.lines.Add(int64(part.lines))
		f.log.updateProgress(now)
	}

	r.reportSave(r.store.save())

	clear(b.entries)
	b.entries = b.entries[:0]
	b.parts = b.parts[:0]
	b.text = b.text[:0]
}

// releaseHeldFiles saves the positions of files with held lines, and reports whether any remain.
func (r *batchReader) releaseHeldFiles() bool {
	held := r.held
	for f := range held {
		if f.closed || f.pos == nil || r.store.updatePosition(f) {
			delete(held, f)
			if !f.closed {
				r.logs.enqueue(f.log)
			}
		}
	}

	r.reportSave(r.store.save())
	return len(held) > 0
}

// reportSave records the result of writing positions, and logs the first error.
func (r *batchReader) reportSave(err error) {
	if err == nil {
		r.saveError.Store(nil)
		return
	}

	previous := r.saveError.Swap(new(err.Error()))
	if previous == nil {
		r.logger.Error("cannot write positions of files", "err", err)
	}
}
