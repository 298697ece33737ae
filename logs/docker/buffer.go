package docker

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/logs"
)

// maxBatchBytes limits the lines that wait while the sink handles the previous batch. Reading
// blocks at the limit.
const maxBatchBytes = 256 << 10

// A batch holds lines that are appended together.
type batch struct {
	lines         []batchLine
	text          []byte // the concatenated text of all lines
	oldestPartial int64  // time of the oldest incomplete line

	entries []logs.Entry // the consumer's scratch space
}

// A batchLine is a line of a batch.
type batchLine struct {
	time   int64
	end    int // end offset in batch.text; the line starts where the previous one ends
	ending lineEnding
	stream uint8
}

// A lineBuffer passes lines from the decoding goroutine to the forwarding one. Lines that arrive
// while the sink is busy form the next batch.
type lineBuffer struct {
	ready    chan struct{} // signalled when there are lines or the buffer is closed
	flushNow chan struct{} // signalled when the buffer is half full or closed
	emptied  chan struct{} // signalled when nextBatch removes the lines

	mu      sync.Mutex
	filling batch
	closed  bool
}

func newLineBuffer() *lineBuffer {
	return &lineBuffer{
		ready:    make(chan struct{}, 1),
		flushNow: make(chan struct{}, 1),
		emptied:  make(chan struct{}, 1),
	}
}

// addLine waits for space and adds a line. It copies the text.
func (lb *lineBuffer) addLine(ctx context.Context, l logLine, oldestPartial int64) error {
	for !lb.tryAddLine(l, oldestPartial) {
		select {
		case <-lb.emptied:
		case <-ctx.Done():
			return ctx.Err()
		}
	}

	syncs.Notify(lb.ready)
	return nil
}

// tryAddLine adds a line unless the batch is full.
func (lb *lineBuffer) tryAddLine(l logLine, oldestPartial int64) bool {
	lb.mu.Lock()
	defer lb.mu.Unlock()

	b := &lb.filling
	if len(b.text) >= maxBatchBytes || len(b.lines) >= maxBatchBytes/32 {
		return false
	}

	b.text = append(b.text, l.text...)
	b.lines = append(b.lines, batchLine{time: l.time, end: len(b.text), ending: l.ending, stream: uint8(l.stream)})
	b.oldestPartial = oldestPartial

	if len(b.text) >= maxBatchBytes/2 {
		syncs.Notify(lb.flushNow)
	}
	return true
}

// isEmpty reports whether no lines wait.
func (lb *lineBuffer) isEmpty() bool {
	lb.mu.Lock()
	defer lb.mu.Unlock()
	return len(lb.filling.lines) == 0
}

// close marks the end of the input.
func (lb *lineBuffer) close() {
	lb.mu.Lock()
	lb.closed = true
	lb.mu.Unlock()

	syncs.Notify(lb.ready)
	syncs.Notify(lb.flushNow)
}

// nextBatch waits for lines and swaps them into b, reusing the old memory of b. It returns false
// when the buffer is closed and empty, or ctx is done.
func (lb *lineBuffer) nextBatch(ctx context.Context, b *batch) bool {
	for lb.awaitLines(ctx, b) {
		lb.mu.Lock()
		closed := lb.closed
		taken := lb.filling
		taken.entries = b.entries
		lb.filling = batch{lines: b.lines[:0], text: b.text[:0]}
		*b = taken
		select {
		case <-lb.flushNow:
		default:
		}
		lb.mu.Unlock()

		syncs.Notify(lb.emptied)
		if closed { // for the next call
			syncs.Notify(lb.ready)
			syncs.Notify(lb.flushNow)
		}

		if len(b.lines) > 0 || closed {
			return len(b.lines) > 0
		}
	}
	return false
}

// awaitLines waits until there are lines or the buffer is closed. It returns false when ctx is
// done. After an idle second it frees the memory of b and of the next batch.
func (lb *lineBuffer) awaitLines(ctx context.Context, b *batch) bool {
	idle := time.NewTimer(time.Second)
	defer idle.Stop()

	for {
		select {
		case <-lb.ready:
			return true
		case <-ctx.Done():
			return false
		case <-idle.C:
			*b = batch{}
			lb.mu.Lock()
			if len(lb.filling.lines) == 0 {
				lb.filling = batch{}
			}
			lb.mu.Unlock()
		}
	}
}
