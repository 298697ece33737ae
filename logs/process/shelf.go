package process

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/logs"
)

// What is kept of lines, at most. A block that would grow beyond it is passed on.
const (
	maxBlockBytes  = 4 << 20
	maxBufferBytes = 64 << 20
)

// A partitionKey is where lines come from as far as their order goes: an origin, or a stream that
// has none.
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

// A blockBuffer has what stages keep of lines until others come, by the place that they came from.
// At each time one goroutine has a place in hand: one that appends its lines, or Run, which
// passes on what has waited long enough. So lines stay in order, and what is kept of a
// place needs no lock.
type blockBuffer struct {
	mu         sync.Mutex
	partitions map[partitionKey]*partition

	bytes      atomic.Int64  // of all blocks
	numPartial atomic.Int64  // how many blocks are parts of CRI lines, and not due
	seq        atomic.Int64  // number of the last block
	flushSeq   atomic.Int64  // parts up to this number are to be passed on as they are
	idleClock  atomic.Int64  // ns in which no place was in hand: the clock of blocks
	wake       chan struct{} // has a token if something was kept while Run slept
	awake      atomic.Bool   // Run looks at the shelf by itself
}

// A partition is what is kept of one place.
type partition struct {
	blocks map[blockKey]*block
	busy   chan struct{} // closed when the place is free again; nil: it is
}

// A blockKey says whose block it is: of which stage, and of lines with which labels.
type blockKey struct {
	joiner int
	set    string
}

func newBlockBuffer() *blockBuffer {
	return &blockBuffer{partitions: map[partitionKey]*partition{}, wake: make(chan struct{}, 1)}
}

// isEmpty reports whether nothing is kept, and nobody has a place in hand.
func (s *blockBuffer) isEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.partitions) == 0
}

// lockPartitions takes all of want in hand, or waits until that is possible. It never holds some of
// them while it waits for others.
func (s *blockBuffer) lockPartitions(ctx context.Context, want map[partitionKey]*partition, busy chan struct{}) error {
	for {
		wait := s.tryLockPartitions(want, busy)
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

// tryLockPartitions takes all of want, or returns the channel that says when one that is missing is
// free.
func (s *blockBuffer) tryLockPartitions(want map[partitionKey]*partition, busy chan struct{}) chan struct{} {
	s.mu.Lock()
	defer s.mu.Unlock()
	for p := range want {
		if part := s.partitions[p]; part != nil && part.busy != nil {
			return part.busy
		}
	}
	for p := range want {
		if s.partitions[p] == nil {
			s.partitions[p] = &partition{}
		}
		s.partitions[p].busy = busy
		want[p] = s.partitions[p]
	}
	return nil
}

// unlockPartitions gives places back.
func (s *blockBuffer) unlockPartitions(partitions map[partitionKey]*partition, busy chan struct{}) {
	s.mu.Lock()
	for p, part := range partitions {
		part.busy = nil
		if len(part.blocks) == 0 {
			delete(s.partitions, p)
		}
	}
	s.mu.Unlock()
	close(busy)
}

// A block is lines that a stage keeps.
type block struct {
	prog    *program
	joiner  int // its number in by
	seq     int64
	partial bool // of a CRI line

	first   line // labels, values and time; its entry has no line
	text    []byte
	lines   int
	held    bool // the origin was told
	adopted bool // another program has begun it, and no line was added since

	wait      time.Duration // how long to wait for more
	idleClock int64         // shelf.quiet at the last line
	updated   time.Time     // when that came
}

// isExpired reports whether b has waited long enough. While its reader lags behind, the rest of it
// is there and was not read yet. Of other readers nobody knows that: then the time stands still
// while lines are being worked on, since the rest may be behind those. Neither is for ever.
func (s *blockBuffer) isExpired(b *block, now time.Time) bool {
	waited := now.Sub(b.updated)
	switch {
	case b.partial && b.seq <= s.flushSeq.Load():
		return true
	case b.first.entry.Origin.Lags():
		return waited >= 10*b.wait+maxReaderLag
	}
	return time.Duration(s.idleClock.Load()-b.idleClock) >= b.wait || waited >= 10*b.wait+time.Second
}

// maxReaderLag is how long a block waits for a reader that is behind: longer than a round through
// all its files takes.
const maxReaderLag = 10 * time.Minute

// putBlock puts b on a spot.
func (s *blockBuffer) putBlock(part *partition, key blockKey, b *block) {
	if part.blocks == nil {
		part.blocks = map[blockKey]*block{}
	}
	part.blocks[key] = b
	s.bytes.Add(int64(len(b.text)))
	if b.partial && b.seq > s.flushSeq.Load() {
		s.numPartial.Add(1)
	}
	if !s.awake.Load() {
		select {
		case s.wake <- struct{}{}:
		default:
		}
	}
}

// hasBlock reports whether b is on the spot.
func (s *partition) hasBlock(b *block) bool { return s.blocks[blockKeyOf(b.joiner, &b.first)] == b }

// removeBlock takes b off a spot, if it is there.
func (s *blockBuffer) removeBlock(part *partition, b *block) {
	if !part.hasBlock(b) {
		return
	}
	delete(part.blocks, blockKeyOf(b.joiner, &b.first))
	s.bytes.Add(-int64(len(b.text)))
	if b.partial && b.seq > s.flushSeq.Load() {
		s.numPartial.Add(-1)
	}
}

// holdPosition tells the origin that the line at the beginning of b is kept.
func (b *block) holdPosition() {
	b.first.entry.Origin.Hold(b.first.entry.At)
	b.held = true
}

// releasePosition tells it that the line was passed on, or will be read again.
func (b *block) releasePosition() {
	if b.held {
		b.first.entry.Origin.Release(b.first.entry.At)
		b.held = false
	}
}
