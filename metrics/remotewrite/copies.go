package remotewrite

import (
	"slices"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/telemetry"
)

// A batchCopy is a batch that a scraper holds, encoded for one endpoint. Each commit writes the
// current copies to the held file of the endpoint.
type batchCopy struct {
	records   []queue.Record
	discarded bool // guarded by endpoint.mu
}

// SaveCopy implements telemetry.Saver.
func (w *Writer) SaveCopy(b *telemetry.Batch) (discard func()) {
	st := w.state.Load()
	st.rlock()
	defer st.runlock()

	copies := make([]*batchCopy, len(st.endpoints))
	for i, e := range st.endpoints {
		copies[i] = e.addCopy(st, b)
	}

	return func() {
		for i, e := range st.endpoints {
			e.discardCopy(copies[i])
		}
	}
}

// addCopy encodes b for the held file. The caller must hold the read locks of st.
func (e *endpoint) addCopy(st *state, b *telemetry.Batch) *batchCopy {
	enc := newEncoder(e, st, e.config.Load(), 0)
	enc.blocks = e.newCopyBlocks()
	enc.uncounted = true
	if !st.hasTenantsLocked() {
		enc.addLocked(b)
		return e.storeCopy(enc.blocks)
	}

	blocks := e.newCopyBlocks()
	blocks.tenants = newTenantBlocks()
	e.encodeByTenant(&enc, b, blocks)

	return e.storeCopy(enc.blocks, blocks)
}

func (e *endpoint) newCopyBlocks() *blockSet {
	if e.auditFailed.Load() {
		return new(newBlockSet(1, 1))
	}
	return new(newBlockSet(1, 0))
}

// storeCopy makes the next commit write blocks to the held file.
func (e *endpoint) storeCopy(sets ...*blockSet) *batchCopy {
	var w commitBuffer
	for _, blocks := range sets {
		for _, block := range blocks.removeAll(nil) {
			w.addBlock(block)
		}
	}
	c := &batchCopy{records: w.records}

	e.mu.Lock()
	defer e.mu.Unlock()
	if !e.stopped && e.countPendingLocked() <= maxPending {
		e.copies = append(e.copies, c)
		syncs.Notify(e.dataPending)
	}
	return c
}

func (e *endpoint) discardCopy(c *batchCopy) {
	e.mu.Lock()
	defer e.mu.Unlock()
	c.discarded = true
	syncs.Notify(e.dataPending)
}

// listCopiesLocked removes the discarded copies and returns the records of the others. The caller
// must hold e.mu.
func (e *endpoint) listCopiesLocked() (recs []queue.Record) {
	e.copies = slices.DeleteFunc(e.copies, func(c *batchCopy) bool { return c.discarded })
	for _, c := range e.copies {
		recs = append(recs, c.records...)
	}
	return recs
}

// saveCopies writes recs to the held file. An error is only logged, since the samples are still
// in memory.
func (c *commitBuffer) saveCopies(e *endpoint, recs []queue.Record) {
	if len(recs) == 0 && !c.hasCopies {
		return
	}

	err := e.SaveHeld(recs)
	if err != nil && !c.copiesFail {
		e.Logger().Warn("cannot save the first samples of moved targets; a crash in the next seconds would lose them",
			"err", err)
	}

	c.hasCopies = len(recs) > 0
	c.copiesFail = err != nil
}
