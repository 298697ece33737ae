package queue

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math"
	"path"
	"sort"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/vfs"
)

// ErrFull is returned when records can neither be written to disk nor buffered in memory. None of
// them is kept.
var ErrFull = errors.New("the queue is full: cannot write to the disk, and the memory buffer is exhausted")

// ErrLocked is returned when another process, or another Log in this process, uses the directory.
var ErrLocked = vfs.ErrLocked

// ErrClosed is returned after Close.
var ErrClosed = errors.New("queue is closed")

// Config holds the location and limits of a Log.
type Config struct {
	FS             vfs.FS        // the disk
	Dir            string        // used only by this Log; created if missing
	MaxBytes       int64         // cap on segments on disk; beyond it the oldest are dropped and counted; 0: 10 GiB
	Budget         *Budget       // cap that is shared with other Logs; with it, a MaxBytes of 0 is no cap
	SegmentBytes   int64         // size at which a new segment is started; 0: 64 MiB; at most an eighth of MaxBytes
	SyncEvery      time.Duration // period of fsync; 0: 1 s; negative: never
	MaxMemoryBytes int64         // cap on records buffered in memory while writes fail; 0: 32 MiB
	Log            *slog.Logger  // nil: no logging
}

// withDefaults returns c with defaults in place of zero values.
func (c Config) withDefaults() Config {
	switch {
	case c.MaxBytes != 0:
	case c.Budget != nil:
		c.MaxBytes = math.MaxInt64
	default:
		c.MaxBytes = defaultMaxBytes
	}
	if c.SegmentBytes == 0 {
		c.SegmentBytes = 64 << 20
	}
	c.SegmentBytes = min(c.SegmentBytes, c.MaxBytes/8)
	if c.SyncEvery == 0 {
		c.SyncEvery = time.Second
	}
	if c.MaxMemoryBytes == 0 {
		c.MaxMemoryBytes = 32 << 20
	}
	if c.Log == nil {
		c.Log = slog.New(slog.DiscardHandler)
	}
	return c
}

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

// A Log is a first-in, first-out queue on disk. Append, Ack and Stats may be
// called by any number of goroutines at the same time, Next and Run by one
// each; Close is the last call.
type Log struct {
	cfg  Config
	wake chan struct{} // something for Next to look at

	// writing is the turn to change files. It is held while the disk works, so
	// that groups reach it in the order of their numbers, and it is taken
	// before mu. It guards w.
	writing sync.Mutex
	w       writer
	r       reader // Next's alone

	cursor cursorFile

	syncing sync.Mutex // held from heal to the end of sync; taken before writing
	syncErr error      // of the last failed sync; guarded by syncing

	mu           sync.Mutex     // guards what follows; never held while the disk works
	segs         []*segment     // oldest first; last and first rise
	tail         []*recordGroup // newest records, in order: first those on disk, then those waiting for it
	freshBytes   int64          // in tail, on disk
	waitingBytes int64          // in tail, not on disk
	spare        []*recordGroup // to be used again
	unused       int            // the fewest there were in spare since the last shed
	flights      inflightList   // handed out
	next         uint64         // lowest sequence number to be handed out
	handedTime   int64          // MinTime of the record handed out last, Unix ms
	backlog      recordTotals   // not acked
	lost         Stats          // its counts of what went wrong
	follow       follower
	faults       diskFaults
}

// Open recovers the log in cfg.Dir and makes it ready. Damage is stepped over
// when it is read, files that are no segments are left alone, and a disk that
// cannot be written gives a Log that is Degraded. The only error is ErrLocked.
func Open(cfg Config) (*Log, error) {
	l := &Log{cfg: cfg.withDefaults(), wake: make(chan struct{}, 1)}
	l.cursor.synced = true // what the file holds, or nothing
	if err := l.claim(); errors.Is(err, ErrLocked) {
		return nil, fmt.Errorf("open queue in %s: %w", l.cfg.Dir, err)
	}
	l.recover()
	if l.claim() == nil {
		l.persist()
	}
	l.reserve(0)
	return l, nil
}

// claim makes and locks the directory, unless that is done. The caller has the
// turn to write, or is Open.
func (l *Log) claim() error {
	if l.w.blind != nil || l.w.lock != nil {
		return l.w.blind
	}
	err := l.cfg.FS.MkdirAll(l.cfg.Dir)
	if err == nil {
		l.w.lock, err = l.cfg.FS.Lock(l.path("lock"))
	}
	l.report(opDir, err)
	return err
}

// path returns the path of a file of this log.
func (l *Log) path(name string) string { return path.Join(l.cfg.Dir, name) }

// signal makes Next look again.
func (l *Log) signal() {
	select {
	case l.wake <- struct{}{}:
	default:
	}
}

// Ack says that the records named seqs need not be handed out again, and that
// their Payloads are not used any more. Names that are not in flight are
// ignored. If this moves the watermark, it is written to the cursor, once for
// all seqs: whoever has a request acknowledged should ack its records together.
func (l *Log) Ack(seqs ...uint64) {
	acked, behind := l.ack(seqs)
	if acked {
		l.signal()
	}
	if behind {
		l.advance()
	}
}

// ack reports whether any of seqs was in flight, and whether the cursor is now
// to be written.
func (l *Log) ack(seqs []uint64) (acked, behind bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, seq := range seqs {
		acked = l.ackLocked(seq) || acked
	}
	if acked {
		l.trimTailLocked()
	}
	return acked, acked && l.behindLocked()
}

// ackLocked notes that seq was acked, if it was in flight.
func (l *Log) ackLocked(seq uint64) bool {
	x := l.flights.findUnacked(seq)
	if x == nil {
		return false
	}
	l.backlog.removeRecord(x.h)
	if i := l.segmentLocked(seq); i < len(l.segs) && l.segs[i].first <= seq {
		l.segs[i].unacked.removeRecord(x.h)
	}
	l.dropLocked(x.g)
	l.flights.markAcked(x)
	return true
}

// segmentLocked returns the index of the first segment that reaches seq.
func (l *Log) segmentLocked(seq uint64) int {
	return sort.Search(len(l.segs), func(i int) bool { return l.segs[i].last >= seq })
}

// Next returns the next record that was not handed out since Open, in order.
// It waits until there is one, and, where the number of lanes changes, until
// all before are acked. The error is that of ctx.
func (l *Log) Next(ctx context.Context) (Entry, error) {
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
