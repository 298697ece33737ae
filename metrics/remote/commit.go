package remote

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/metrics/remote/wire"
	"github.com/divvy-collector/divvy/queue"
	"github.com/divvy-collector/divvy/telemetry"
)

// commitBuffer is the memory of a commit, used again by the next.
type commitBuffer struct {
	blocks  []*wire.Block
	records []queue.Record // to be appended; those of a commit that failed come first
	arena   []byte         // payloads of records

	hasCopies  bool // the held file may exist
	copiesFail bool // its last write has failed
}

// commit writes everything that was appended before to the log, with one
// Append. What the log refuses is kept for the next commit. The wait for the
// token is a wait for the disk, so it can be cancelled, unlike that for a lock.
func (e *endpoint) commit(ctx context.Context) error {
	select {
	case <-e.Opened():
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case e.commitToken <- struct{}{}:
		defer func() { <-e.commitToken }()
	case <-ctx.Done():
		return ctx.Err()
	}
	start := time.Now()
	if err := e.commitBuf.commit(e); err != nil {
		return err
	}
	e.commits.add(start, time.Now())
	return nil
}

// commit does it; the caller has the token.
func (w *commitBuffer) commit(e *endpoint) error {
	e.mu.Lock()
	w.blocks = e.blocks.removeAll(w.blocks[:0])
	copies := e.listCopiesLocked() // the batches of the discarded ones are in the blocks
	e.mu.Unlock()
	defer w.saveCopies(e, copies)
	var sum wire.Counts
	var verdict wire.Verdict
	for _, b := range w.blocks {
		w.addBlock(b)
		sum = sum.Plus(b.Counts)
		verdict = verdict.Plus(b.Verdict)
		if b.Kind != wire.KindMetadata1 {
			e.metrics.highest.observe(b.MaxTime)
		}
	}
	e.metrics.countCommitted(sum)
	e.reportAudit(verdict)
	e.mu.Lock()
	e.blocks.recycle(w.blocks)
	e.mu.Unlock()
	if len(w.records) == 0 {
		return nil
	}
	if err := e.Append(context.Background(), w.records...); err != nil {
		w.arena = nil
		e.updatePendingBytes(w.records)
		return err
	}
	e.metrics.committed.Add(float64(countItems(w.records)))
	clear(w.records)
	w.records, w.arena = w.records[:0], w.arena[:0]
	e.updatePendingBytes(nil)
	return nil
}

// reportAudit tells what audits have found. Damaged pieces were replaced already.
func (e *endpoint) reportAudit(v wire.Verdict) {
	e.metrics.checked.Add(float64(v.Checked))
	e.metrics.damaged.Add(float64(v.Damaged))
	e.metrics.torn.Add(float64(v.Torn))
	if v.Damaged+v.Torn > 0 && e.auditFailed.CompareAndSwap(false, true) {
		e.Logger().Error("samples were not encoded as they should be, which a check has found and put right; "+
			"this endpoint is written to by a slower path from now on: please report it, and test the memory of this machine",
			"pieces", v.Damaged, "series_with_wrong_labels", v.Torn)
	}
}

// countItems returns the number of samples and histograms in recs.
func countItems(recs []queue.Record) (n int) {
	for _, r := range recs {
		n += int(r.Items)
	}
	return n
}

// addBlock compresses b into a record.
func (w *commitBuffer) addBlock(b *wire.Block) {
	at := len(w.arena)
	w.arena = b.Compress(w.arena)
	w.records = append(w.records, queue.Record{
		Kind:    b.Kind,
		Lane:    b.Lane,
		Lanes:   b.Lanes,
		Items:   uint32(b.Samples + b.Histograms),
		MinTime: b.MinTime,
		MaxTime: b.MaxTime,
		Payload: w.arena[at:len(w.arena):len(w.arena)],
	})
}

// updatePendingBytes accounts for the records that the log refused.
func (e *endpoint) updatePendingBytes(recs []queue.Record) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.blocks.pending = e.blocks.sumSizes()
	for _, r := range recs {
		e.blocks.pending += len(r.Payload)
	}
	if e.blocks.pending > 0 {
		notify(e.dataPending)
	}
}

// commitSoon ends the wait for more, if there is anything to commit.
func (e *endpoint) commitSoon() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.blocks.pending > 0 {
		notify(e.commitNow)
	}
}

// runCommitLoop commits commitAfter after the first sample, or sooner when
// maxSealed blocks are full or somebody says that nothing more comes, until
// done.
func (e *endpoint) runCommitLoop(done <-chan struct{}) {
	for {
		select {
		case <-e.dataPending:
		case <-done:
			return
		}
		select {
		case <-time.After(commitAfter):
		case <-e.commitNow:
		case <-done:
			return
		}
		e.Main().Disk(e.commit(context.Background()))
	}
}

// waitDelivered implements telemetry.Deliverer for one endpoint.
func (e *endpoint) waitDelivered(ctx context.Context) error {
	if err := e.commit(ctx); err != nil {
		return err
	}
	var written time.Time
	if appended, ok := telemetry.FindLastAppend(ctx); ok {
		written = e.commits.findWriteTime(appended)
	}
	return e.WaitOrdered(ctx, written)
}

// addMetadata puts the metadata of list into blocks of their own.
func (e *endpoint) addMetadata(list []telemetry.Metadata) {
	cfg, now := e.config.Load(), time.Now().UnixMilli()
	e.mu.Lock()
	defer e.mu.Unlock()
	for len(list) > 0 {
		n := min(len(list), cfg.Metadata.MaxEntries)
		b := new(wire.Block)
		b.Reset(wire.KindMetadata1, 0, uint16(len(e.blocks.open)))
		for _, md := range list[:n] {
			b.AddMetadata(md, now)
		}
		e.blocks.pending += b.Size()
		e.blocks.sealed = append(e.blocks.sealed, b)
		list = list[n:]
	}
	notify(e.dataPending)
}
