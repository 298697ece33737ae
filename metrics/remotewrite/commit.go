package remotewrite

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/metrics/remotewrite/wire"
	"github.com/divvy-collector/divvy/telemetry"
)

// A commitBuffer holds the state and memory that successive commits reuse.
type commitBuffer struct {
	blocks  []*wire.Block
	records []queue.Record // to be appended; records of a failed commit come first
	arena   []byte         // payloads of records

	hasCopies  bool // the held file may exist
	copiesFail bool // its last write has failed
}

// commit writes all previously appended samples to the queue. If that fails, the
// records are kept for the next commit. Commits are serialised by a token rather than a mutex, so
// that a caller waiting for a slow disk can cancel.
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

// commit compresses the blocks of e and appends them to its queue. The caller must hold the commit
// token.
func (c *commitBuffer) commit(e *endpoint) error {
	e.mu.Lock()
	c.blocks = e.blocks.removeAll(c.blocks[:0])
	plain := len(c.blocks)
	c.blocks = e.ofTenants.removeAll(c.blocks)
	copies := e.listCopiesLocked() // the batches of discarded copies are in the blocks
	e.mu.Unlock()
	defer c.saveCopies(e, copies)

	var sum wire.Counts
	var verdict wire.Verdict
	for _, b := range c.blocks {
		c.addBlock(b)
		sum = sum.Plus(b.Counts)
		verdict = verdict.Plus(b.Verdict)
		if b.Kind != wire.KindMetadata1 {
			e.metrics.highest.observe(b.MaxTime)
		}
	}
	e.metrics.countCommitted(sum)
	e.reportAudit(verdict)

	e.mu.Lock()
	e.blocks.recycle(c.blocks[:plain])
	e.ofTenants.recycle(c.blocks[plain:])
	e.mu.Unlock()

	if len(c.records) == 0 {
		return nil
	}

	err := c.appendRecords(e)
	c.arena = c.arena[:0]
	if err != nil {
		c.arena = nil // the kept records refer to it
	}
	e.updatePendingBytes(c.records)
	return err
}

// appendRecords moves c.records to the queue. Those with a tenant need a write of their own.
func (c *commitBuffer) appendRecords(e *endpoint) error {
	for len(c.records) > 0 {
		n := slices.IndexFunc(c.records, func(rec queue.Record) bool { return hasTenant(rec) != hasTenant(c.records[0]) })
		if n < 0 {
			n = len(c.records)
		}

		if err := e.Append(context.Background(), c.records[:n]...); err != nil {
			return err
		}
		e.metrics.committed.Add(float64(countItems(c.records[:n])))
		c.records = slices.Delete(c.records, 0, n)
	}
	return nil
}

// reportAudit counts audit results and logs the first failure. Damaged pieces have already been
// replaced.
func (e *endpoint) reportAudit(v wire.Verdict) {
	e.metrics.checked.Add(float64(v.Checked))
	e.metrics.damaged.Add(float64(v.Damaged))
	e.metrics.torn.Add(float64(v.Torn))
	if v.Damaged+v.Torn > 0 && e.auditFailed.CompareAndSwap(false, true) {
		e.Logger().Error("a self-check found and corrected wrongly encoded samples; "+
			"this endpoint now uses a slower encoder: please report this and test the memory of this machine",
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
func (c *commitBuffer) addBlock(b *wire.Block) {
	at := len(c.arena)
	kind := b.Kind
	if b.Tenant != "" {
		kind |= kindTenant
		c.arena = appendTenantHeader(c.arena, b.Tenant)
	}

	c.arena = b.Compress(c.arena)
	c.records = append(c.records, queue.Record{
		Kind:    kind,
		Lane:    b.Lane,
		Lanes:   b.Lanes,
		Items:   uint32(b.Samples + b.Histograms),
		MinTime: b.MinTime,
		MaxTime: b.MaxTime,
		Payload: c.arena[at:len(c.arena):len(c.arena)],
	})
}

// updatePendingBytes recomputes the uncommitted bytes, including recs, which the queue rejected.
func (e *endpoint) updatePendingBytes(recs []queue.Record) {
	e.mu.Lock()
	defer e.mu.Unlock()

	e.blocks.pending = e.blocks.sumSizes()
	e.ofTenants.pending = e.ofTenants.sumSizes()
	for _, r := range recs {
		e.blocks.pending += len(r.Payload)
	}

	if e.countPendingLocked() > 0 {
		syncs.Notify(e.dataPending)
	}
}

// commitSoon triggers an immediate commit if any data is pending.
func (e *endpoint) commitSoon() {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.countPendingLocked() > 0 {
		syncs.Notify(e.commitNow)
	}
}

// runCommitLoop commits until done is closed. A commit starts commitAfter after the first sample,
// or earlier when maxSealed blocks are full or commitSoon is called.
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

// addMetadata encodes list into separate metadata blocks.
func (e *endpoint) addMetadata(tenant string, list []telemetry.Metadata) {
	cfg := e.config.Load()
	now := time.Now().UnixMilli()

	e.mu.Lock()
	defer e.mu.Unlock()

	blocks := &e.blocks
	if tenant != "" {
		blocks = &e.ofTenants
		if isAdmitted := blocks.tenants.byName[tenant] != nil; !isAdmitted {
			return
		}
	}

	for len(list) > 0 {
		n := min(len(list), cfg.Metadata.MaxEntries)
		b := new(wire.Block)
		b.Reset(wire.KindMetadata1, 0, uint16(len(blocks.open)))
		b.Tenant = tenant
		for _, md := range list[:n] {
			b.AddMetadata(md, now)
		}

		blocks.pending += b.Size()
		blocks.sealed = append(blocks.sealed, b)
		list = list[n:]
	}

	syncs.Notify(e.dataPending)
}
