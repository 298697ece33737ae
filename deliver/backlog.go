package deliver

import (
	"context"
	"math"
	"path"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A backlog holds the undelivered records of an endpoint: the queue on disk, and the pending records
// that were read from it. One goroutine at a time may read; any may append and acknowledge.
type backlog struct {
	cfg    *Config
	signal Signal

	// These are set by openQueue.
	queue     *queue.Queue
	firstSeq  uint64 // number of the first record that no other process has sent
	endAtOpen uint64 // number of the first record that this process has written

	resentBelow atomic.Uint64 // earlier records may have been sent by this process
	longestWait atomic.Int64  // the largest result of Config.Wait, a Duration
	sent        sentMark
	pending     *pendingRecords
	acked       chan struct{} // signal: more records are acknowledged
}

func newBacklog(cfg *Config, signal Signal) *backlog {
	return &backlog{cfg: cfg, signal: signal, pending: newPendingRecords(), acked: make(chan struct{}, 1)}
}

// openQueue makes one attempt to open the queue.
func (b *backlog) openQueue() error {
	log, err := queue.Open(queue.Config{
		FS:       b.cfg.FS,
		Dir:      b.cfg.Dir(b.cfg.Root),
		MaxBytes: b.cfg.MaxBytes,
		Budget:   b.cfg.Budget,
		Log:      b.cfg.Log,
	})
	if err != nil {
		return err
	}

	b.queue = log
	b.endAtOpen = log.End()
	b.firstSeq = b.endAtOpen
	if b.cfg.Resent {
		b.firstSeq = math.MaxUint64
	}
	if !b.cfg.NoSearch && b.cfg.Isolate == nil { // only the receivers of samples reject repeats
		b.sent.load(b.cfg.FS, path.Join(b.cfg.Dir(b.cfg.Root), sentFile), log.Stats().Records > 0)
	}
	return nil
}

// markResent records that the receiver may have items of the records below end.
func (b *backlog) markResent(end uint64) {
	for old := b.resentBelow.Load(); old < end; old = b.resentBelow.Load() {
		b.resentBelow.CompareAndSwap(old, end)
	}
}

// isResent reports whether the receiver may have items of rec.
func (b *backlog) isResent(rec queuedRecord) bool {
	_, repeated := b.sent.read()
	return rec.Seq < max(b.firstSeq, b.resentBelow.Load()) && rec.written <= repeated
}

// noteAppend keeps Head accurate until the first of recs is read.
func (b *backlog) noteAppend(recs []queue.Record) {
	if b.cfg.Came != nil && len(recs) > 0 && b.queue.Stats().Records == 0 {
		b.pending.noteAppend(recs[0])
	}
}

// read waits for the next readable record of the queue. It returns false when ctx is done.
func (b *backlog) read(ctx context.Context) (queuedRecord, bool) {
	for {
		entry, err := b.queue.Next(ctx)
		if err != nil {
			return queuedRecord{}, false
		}
		if rec, ok := b.admitRecord(entry); ok {
			return rec, true
		}
	}
}

// tryRead returns the next readable record of the queue, if there is one.
func (b *backlog) tryRead() (queuedRecord, bool) {
	for {
		entry, ok := b.queue.TryNext()
		if !ok {
			return queuedRecord{}, false
		}
		if rec, ok := b.admitRecord(entry); ok {
			return rec, true
		}
	}
}

// admitRecord makes a record pending. It drops an unreadable record and returns false.
func (b *backlog) admitRecord(entry queue.Entry) (queuedRecord, bool) {
	items, err := b.signal.Open(entry.Record)
	if err != nil {
		b.cfg.Log.Error("discard an unreadable record of the queue",
			"err", err, "kind", entry.Kind, "bytes", len(entry.Payload))
		b.signal.Dropped([]queue.Record{entry.Record}, UnreadableReason)
		b.queue.Ack(entry.Seq)
		return queuedRecord{}, false
	}

	var written int64
	if b.cfg.Came != nil {
		written = b.cfg.Came(entry.Record)
	}

	rec := queuedRecord{Entry: entry, items: items}
	if b.cfg.Tenant != nil {
		rec.tenant = b.cfg.Tenant(entry.Record)
	}
	if b.cfg.Wait != nil && entry.Seq >= b.firstSeq {
		wait := b.cfg.Wait(entry.Record)
		rec.due = time.Now().Add(wait)
		b.longestWait.Store(max(b.longestWait.Load(), int64(wait)))
	}
	return b.pending.add(rec, written), true
}

// ackRecords removes records from the queue. With exported, they have moved to another node.
func (b *backlog) ackRecords(list []queuedRecord, exported bool) {
	seqs := make([]uint64, len(list))
	for i, rec := range list {
		seqs[i] = rec.Seq
	}

	b.pending.remove(list, exported)
	b.queue.Ack(seqs...)
	syncs.Notify(b.acked)
}

// releaseRecord frees the payload of a pending record, whose items the parts of a window have now.
// keepRemainders restores it if the window is not delivered.
func (b *backlog) releaseRecord(rec queuedRecord) {
	b.pending.replace(rec)
	b.queue.Release(rec.Seq)
}

// estimateRequests returns how many requests the backlog needs, if each has that many bytes.
func (b *backlog) estimateRequests(requestBytes float64) float64 {
	return float64(b.queue.Stats().Bytes) / max(1, requestBytes)
}
