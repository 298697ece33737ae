package process

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/logs"
)

// Limits on buffered text. A block that reaches one of them is flushed.
const (
	maxBlockBytes  = 4 << 20
	maxBufferBytes = 64 << 20
)

// A partitionKey identifies a sequence of lines that must stay in order: an origin, or a stream if
// the lines have no origin.
type partitionKey struct {
	origin *logs.Origin
	stream *logs.Stream
}

func partitionKeyOf(e *logs.Entry) partitionKey {
	if e.Origin != nil {
		return partitionKey{origin: e.Origin}
	}
	return partitionKey{stream: e.Stream}
}

// A blockBuffer holds the blocks that wait for more lines, by partition. One goroutine at a time
// locks a partition: either Append, or Run to flush expired blocks. Lines therefore stay in order,
// and the blocks need no further lock.
type blockBuffer struct {
	mu         sync.Mutex
	partitions map[partitionKey]*partition
	quiet      map[uint64]partitionKey // by the hash of the labels; see indexQuietPartitions

	bytes      atomic.Int64  // of all blocks
	numPartial atomic.Int64  // blocks of partial CRI lines after flushSeq
	seq        atomic.Int64  // sequence number of the latest block
	flushSeq   atomic.Int64  // partial lines up to this sequence number are flushed incomplete
	idleClock  atomic.Int64  // ns during which no partition was locked; blocks expire by it
	wake       chan struct{} // signals that a block was added while Run was asleep
	awake      atomic.Bool   // Run is polling the buffer
}

// A partition holds the blocks of one partitionKey.
type partition struct {
	blocks map[blockKey]*block
	busy   chan struct{} // closed on unlock; nil while unlocked
}

// A blockKey identifies a block in a partition by stage and label set.
type blockKey struct {
	joiner int
	set    string
}

func newBlockBuffer() *blockBuffer {
	return &blockBuffer{
		partitions: map[partitionKey]*partition{},
		quiet:      map[uint64]partitionKey{},
		wake:       make(chan struct{}, 1),
	}
}

// isEmpty reports whether there are no blocks and no locked partitions.
func (bb *blockBuffer) isEmpty() bool {
	bb.mu.Lock()
	defer bb.mu.Unlock()
	return len(bb.partitions) == 0
}

// lockPartitions locks the partitions for all keys of want and stores them in want. It never holds
// some of them while it waits for others.
func (bb *blockBuffer) lockPartitions(
	ctx context.Context, want map[partitionKey]*partition, busy chan struct{},
) error {
	for {
		wait := bb.tryLockPartitions(want, busy)
		if wait == nil {
			return nil
		}

		select {
		case <-wait:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// tryLockPartitions locks all of want and returns nil, or locks none and returns the busy channel
// of a partition that is already locked.
func (bb *blockBuffer) tryLockPartitions(want map[partitionKey]*partition, busy chan struct{}) chan struct{} {
	bb.mu.Lock()
	defer bb.mu.Unlock()

	for p := range want {
		if part := bb.partitions[p]; part != nil && part.busy != nil {
			return part.busy
		}
	}

	for p := range want {
		if bb.partitions[p] == nil {
			bb.partitions[p] = bb.openPartitionLocked(p)
		}
		bb.partitions[p].busy = busy
		want[p] = bb.partitions[p]
	}
	return nil
}

// unlockPartitions unlocks partitions and deletes the empty ones.
func (bb *blockBuffer) unlockPartitions(partitions map[partitionKey]*partition, busy chan struct{}) {
	bb.mu.Lock()
	for p, part := range partitions {
		part.busy = nil
		if len(part.blocks) == 0 {
			delete(bb.partitions, p)
		}
	}
	bb.mu.Unlock()

	close(busy)
}

// A block holds the lines that a stage has buffered for joining.
type block struct {
	prog    *program
	joiner  int // index in prog.joiners
	seq     int64
	partial bool // the block is a partial CRI line

	first   line // labels, values and time; its entry has no line
	text    []byte
	lines   int
	held    bool // the position is held at the origin
	adopted bool // a replaced program started the block, and no line was added since

	wait      time.Duration // how long to wait for more
	idleClock int64         // blockBuffer.idleClock at the latest line
	updated   time.Time     // the arrival of the latest line
}

// isExpired reports whether b has waited long enough. While its reader lags, the rest of the block
// may exist but be unread, so the block waits. Other readers do not report lag. For them only idle
// time counts, because the rest may be queued behind the lines being processed. Both extensions are
// bounded.
func (bb *blockBuffer) isExpired(b *block, now time.Time) bool {
	waited := now.Sub(b.updated)
	switch {
	case b.partial && b.seq <= bb.flushSeq.Load():
		return true
	case b.first.entry.Origin.Lags():
		return waited >= 10*b.wait+maxReaderLag
	}

	idle := time.Duration(bb.idleClock.Load() - b.idleClock)
	return idle >= b.wait || waited >= 10*b.wait+time.Second
}

// maxReaderLag is how long a block waits for a lagging reader. It exceeds the time of one pass over
// all of the reader's files.
const maxReaderLag = 10 * time.Minute

// putBlock adds b to a partition and wakes Run.
func (bb *blockBuffer) putBlock(part *partition, key blockKey, b *block) {
	if part.blocks == nil {
		part.blocks = map[blockKey]*block{}
	}
	part.blocks[key] = b

	bb.bytes.Add(int64(len(b.text)))
	if b.partial && b.seq > bb.flushSeq.Load() {
		bb.numPartial.Add(1)
	}

	if !bb.awake.Load() {
		syncs.Notify(bb.wake)
	}
}

func (p *partition) hasBlock(b *block) bool { return p.blocks[blockKeyOf(b.joiner, &b.first)] == b }

// removeBlock removes b from a partition, if it is there.
func (bb *blockBuffer) removeBlock(part *partition, b *block) {
	if !part.hasBlock(b) {
		return
	}

	delete(part.blocks, blockKeyOf(b.joiner, &b.first))
	bb.bytes.Add(-int64(len(b.text)))
	if b.partial && b.seq > bb.flushSeq.Load() {
		bb.numPartial.Add(-1)
	}
}

// holdPosition keeps the origin's saved position from advancing past the first line of b.
func (b *block) holdPosition() {
	b.first.entry.Origin.Hold(b.first.entry.At)
	b.held = true
}

// releasePosition undoes holdPosition, once the line was forwarded or will be retried.
func (b *block) releasePosition() {
	if b.held {
		b.first.entry.Origin.Release(b.first.entry.At)
		b.held = false
	}
}
