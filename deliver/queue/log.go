package queue

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/base/vfs"
)

// ErrFull is returned when records can neither be written to disk nor buffered in memory. None of
// them is kept.
var ErrFull = errors.New("the queue is full: cannot write to the disk, and the memory buffer is exhausted")

// ErrLocked is returned when another process, or another Queue in this process, uses the directory.
var ErrLocked = vfs.ErrLocked

// ErrClosed is returned after Close.
var ErrClosed = errors.New("queue is closed")

// ErrDisk is returned when AppendToDisk cannot write its records. None of them is kept.
var ErrDisk = errors.New("cannot write to the disk")

// A Record is one block to be delivered.
type Record struct {
	Kind    uint8  // type of Payload; defined by the caller
	Lane    uint16 // the caller delivers the records of one lane in order
	Lanes   uint16 // number of lanes when written; at a change, Next waits until all earlier records are acked
	Items   uint32 // samples in Payload, for counts
	MinTime int64  // oldest sample, Unix ms
	MaxTime int64  // newest sample, Unix ms
	Payload []byte // opaque; Append copies it

	// Written is the time of the first Append on any node, Unix ms; 0: unknown.
	Written int64

	// Barrier orders Logs among each other: this record and all later ones wait for the records
	// of other Logs that were written before this time, Unix ms; 0: none. It is at most Written.
	// A Barrier more than 16 s before Written is read back as 16 s before it.
	Barrier int64
}

// An Entry is a Record returned by Next. Its Payload is valid until it is acked.
type Entry struct {
	Seq uint64 // identifies the record for Ack; increasing, with gaps
	Record
}

// A Queue is a first-in, first-out queue on disk. Append, Ack and Stats are safe for concurrent use.
// Next and Run may each be called by one goroutine. Close must be the last call.
type Queue struct {
	cfg  Config
	dir  *directory
	wake chan struct{} // signals Next that a record may be available

	// The parts are listed in the order in which their mutexes are acquired.
	syncer *syncer
	writer *writer
	cursor *cursorFile
	index  *index

	reader *reader // used only by Next
	damage damageReporter
}

// Open recovers the queue in cfg.Dir. Damaged records are skipped when they are read, files that
// are not segments are left alone, and an unwritable disk results in a Queue that is Degraded. The
// only error is ErrLocked.
func Open(cfg Config) (*Queue, error) {
	cfg = cfg.withDefaults()
	x := &index{}
	dir := newDirectory(cfg, x.setFault)

	lock := &dirLock{dir: dir}
	if err := lock.acquire(); errors.Is(err, ErrLocked) {
		return nil, fmt.Errorf("open queue in %s: %w", cfg.Dir, err)
	}

	found, err := recoverDirectory(dir)
	if err != nil {
		lock.disable(err)
	}
	x.loadRecovered(found)

	w := newWriter(cfg, lock, x, found)
	l := &Queue{
		cfg:    cfg,
		dir:    dir,
		wake:   make(chan struct{}, 1),
		index:  x,
		writer: w,
		syncer: &syncer{dir: dir, index: x, writer: w},
		cursor: newCursorFile(dir, x, found),
		reader: &reader{dir: dir, index: x},
		damage: damageReporter{dir: cfg.Dir, isPending: found.hasLoss, counted: found.lost.DamagedRecords},
	}

	if lock.acquire() == nil {
		l.cursor.persistWatermark()
	}
	w.retention.reserveBytes(0)
	return l, nil
}

// Append adds records, all or none, in one write. Once it returns nil they survive kill -9, unless
// the write failed. In that case they are buffered in memory, are still returned by Next, and are
// written when the disk recovers. Append returns ErrFull if the buffer is full too, ErrClosed
// after Close, and an error for an oversized Payload.
func (l *Queue) Append(recs ...Record) error { return l.appendRecords(recs, true) }

// AppendToDisk is like Append, but returns ErrDisk instead of buffering records in memory. If the
// write failed partway, some of the rejected records may be delivered after a restart.
func (l *Queue) AppendToDisk(recs ...Record) error { return l.appendRecords(recs, false) }

func (l *Queue) appendRecords(recs []Record, mayBuffer bool) error {
	n, err := encodedBytes(recs)
	if n == 0 || err != nil {
		return err
	}

	g := l.index.acquireGroup(n)
	for _, r := range recs {
		g.buf = appendRecord(g.buf, r)
	}

	if err := l.writer.appendGroup(g, mayBuffer); err != nil {
		l.index.releaseGroup(g)
		return err
	}

	l.wakeReader()
	return nil
}

// End returns the sequence number after the last record. The next record has this number, or a
// higher one if a write has failed.
func (l *Queue) End() uint64 { return l.writer.endSeq() }

// Next returns the oldest record that it has not returned since Open. It waits until there is one
// and, where the number of lanes changes, until all earlier records are acked. The only error is
// that of ctx.
func (l *Queue) Next(ctx context.Context) (Entry, error) {
	for {
		if err := ctx.Err(); err != nil {
			return Entry{}, err
		}
		if e, ok := l.TryNext(); ok {
			return e, nil
		}

		select {
		case <-ctx.Done():
		case <-l.wake:
		}
	}
}

// TryNext is like Next, but returns false instead of waiting.
func (l *Queue) TryNext() (Entry, bool) { return l.reader.tryNext() }

func (l *Queue) wakeReader() { syncs.Notify(l.wake) }

// Ack acknowledges records, so that they are not delivered again. The caller must not use their
// Payloads afterwards. Sequence numbers that are not in flight are ignored. If the watermark
// moves, the cursor is written once for all seqs, so ack the records of one request together.
func (l *Queue) Ack(seqs ...uint64) {
	acked, cursorBehind := l.index.ackRecords(seqs)
	if acked {
		l.wakeReader()
	}
	if cursorBehind {
		l.cursor.advanceWatermark()
	}
}

// Release frees the memory of a record that is in flight, without acknowledging it. The caller must
// not use its Payload afterwards.
func (l *Queue) Release(seq uint64) { l.index.releasePayload(seq) }

// Last calls f, in order, with the records that start in the last maxBytes of the queue's files,
// whether or not they are acked. It does not affect Next. To read the records of the previous
// process, call it before Run, which deletes acked segments. The record's Payload is valid until f
// returns.
func (l *Queue) Last(maxBytes int64, f func(Record)) {
	for _, s := range l.index.copyNewestSegments(maxBytes) {
		replaySegment(l.dir, s, f)
	}
}

// Stats returns a snapshot.
func (l *Queue) Stats() Stats { return l.index.snapshotStats() }

// Sync returns nil once all previously appended records survive a power cut. It never does after
// a sync has failed, because the kernel may have discarded the data.
func (l *Queue) Sync() error { return l.syncer.ensureDurable() }

// deletionCheckRounds is the number of maintenance rounds per check for deleted files. The check
// costs as much as the rest of a round.
const deletionCheckRounds = 4

// Run maintains the queue until ctx is done. Every SyncEvery it writes the records that are
// buffered in memory, syncs the segments, persists the cursor and deletes fully acked segments.
// If ctx is that of a component, damage appears in its status.
func (l *Queue) Run(ctx context.Context) {
	every := l.cfg.SyncEvery
	if every < 0 {
		every = time.Second
	}
	tick := time.NewTicker(every)
	defer tick.Stop()

	// A short queue may be delivered and removed before the first round.
	defer func() { l.damage.reportLosses(ctx, l.Stats()) }()

	for round := 1; ; round++ {
		l.damage.reportLosses(ctx, l.Stats())

		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}

		if round%deletionCheckRounds == 0 {
			l.repairAndMaintain()
		} else {
			l.runMaintenance()
		}
	}
}

// repairAndMaintain replaces externally deleted files and runs a maintenance round.
func (l *Queue) repairAndMaintain() {
	l.writer.replaceDeleted(l.cursor)
	l.runMaintenance()
}

// runMaintenance runs one round. The order matters: the cursor may pass damage only after the file
// is quarantined. Deletions follow the cursor but do not depend on its success: a disk that is too
// full for the cursor needs them, and a cursor that points into a deleted segment is harmless.
func (l *Queue) runMaintenance() {
	l.index.shrinkPool()
	if !l.syncer.trySync() {
		return
	}

	l.cursor.persistWatermark()
	l.writer.trimSegments()
}

// Close runs a final maintenance round and unlocks the directory. Next and Run must have returned.
// It waits for a stalled disk. The error reports any records that are lost because they are not on
// disk.
func (l *Queue) Close() error {
	// The process cannot exit before the write returns, and the buffered records can then be stored.
	vfs.AwaitStalled(l.cfg.FS)

	l.repairAndMaintain()
	err := l.writer.close(func() error { return errors.Join(l.cursor.close(), l.reader.close()) })
	if err != nil {
		return fmt.Errorf("close queue in %s: %w", l.cfg.Dir, err)
	}
	return nil
}
