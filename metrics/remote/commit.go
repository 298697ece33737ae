package remote

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/metrics/remote/wire"
	"github.com/divvy-collector/divvy/queue"
	"github.com/divvy-collector/divvy/telemetry"
)

// work is the memory of a commit, used again by the next.
type work struct {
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
	case e.committing <- struct{}{}:
		defer func() { <-e.committing }()
	case <-ctx.Done():
		return ctx.Err()
	}
	begin := time.Now()
	if err := e.work.commit(e); err != nil {
		return err
	}
	e.commits.add(begin, time.Now())
	return nil
}

// commit does it; the caller has the token.
func (w *work) commit(e *endpoint) error {
	e.mu.Lock()
	w.blocks = e.blocks.removeAll(w.blocks[:0])
	copies := e.listCopiesLocked() // the batches of the discarded ones are in the blocks
	e.mu.Unlock()
	defer w.saveCopies(e, copies)
	var sum wire.Counts
	var found wire.Verdict
	for _, b := range w.blocks {
		w.add(b)
		sum = sum.Plus(b.Counts)
		found = found.Plus(b.Verdict)
		if b.Kind != wire.KindMetadata1 {
			e.metrics.highest.raise(b.MaxTime)
		}
	}
	e.metrics.in(sum)
	e.judge(found)
	e.mu.Lock()
	e.blocks.recycle(w.blocks)
	e.mu.Unlock()
	if len(w.records) == 0 {
		return nil
	}
	if err := e.Append(context.Background(), w.records...); err != nil {
		w.arena = nil
		e.retain(w.records)
		return err
	}
	e.metrics.committed.Add(float64(itemsOf(w.records)))
	clear(w.records)
	w.records, w.arena = w.records[:0], w.arena[:0]
	e.retain(nil)
	return nil
}

// judge tells what audits have found. Damaged pieces were replaced already.
func (e *endpoint) judge(v wire.Verdict) {
	e.metrics.checked.Add(float64(v.Checked))
	e.metrics.damaged.Add(float64(v.Damaged))
	e.metrics.torn.Add(float64(v.Torn))
	if v.Damaged+v.Torn > 0 && e.distrust.CompareAndSwap(false, true) {
		e.Logger().Error("samples were not encoded as they should be, which a check has found and put right; "+
			"this endpoint is written to by a slower path from now on: please report it, and test the memory of this machine",
			"pieces", v.Damaged, "series_with_wrong_labels", v.Torn)
	}
}

// itemsOf returns the number of samples and histograms in recs.
func itemsOf(recs []queue.Record) (n int) {
	for _, r := range recs {
		n += int(r.Items)
	}
	return n
}

// add compresses b into a record.
func (w *work) add(b *wire.Block) {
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

// retain accounts for the records that the log refused.
func (e *endpoint) retain(recs []queue.Record) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.blocks.pending = e.blocks.sumSizes()
	for _, r := range recs {
		e.blocks.pending += len(r.Payload)
	}
	if e.blocks.pending > 0 {
		signal(e.kick)
	}
}

// commitSoon ends the wait for more, if there is anything to commit.
func (e *endpoint) commitSoon() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.blocks.pending > 0 {
		signal(e.full)
	}
}

// keepCommitting commits commitAfter after the first sample, or sooner when
// maxSealed blocks are full or somebody says that nothing more comes, until
// done.
func (e *endpoint) keepCommitting(done <-chan struct{}) {
	for {
		select {
		case <-e.kick:
		case <-done:
			return
		}
		select {
		case <-time.After(commitAfter):
		case <-e.full:
		case <-done:
			return
		}
		e.Main().Disk(e.commit(context.Background()))
	}
}

// settle implements telemetry.Deliverer for one endpoint.
func (e *endpoint) settle(ctx context.Context) error {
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
	set, now := e.config.Load(), time.Now().UnixMilli()
	e.mu.Lock()
	defer e.mu.Unlock()
	for len(list) > 0 {
		n := min(len(list), set.Metadata.MaxEntries)
		b := new(wire.Block)
		b.Reset(wire.KindMetadata1, 0, uint16(len(e.blocks.open)))
		for _, md := range list[:n] {
			b.AddMetadata(md, now)
		}
		e.blocks.pending += b.Size()
		e.blocks.sealed = append(e.blocks.sealed, b)
		list = list[n:]
	}
	signal(e.kick)
}
