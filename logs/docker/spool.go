package docker

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/logs"
)

// maxBatchBytes is how many bytes of lines may wait while the sink takes the batch before.
// Then nothing more is read.
const maxBatchBytes = 256 << 10

// A batch is lines that are appended together.
type batch struct {
	lines         []batchLine
	text          []byte // of all lines, one after the other
	oldestPartial int64  // when the first line began whose end was still to come

	entries []logs.Entry // the lines as they are appended; of the one who takes them
}

// A batchLine is a line of a batch.
type batchLine struct {
	time   int64
	end    int // of its text; it begins where the line before ends
	stream uint8
}

// A lineBuffer has the lines between the one who reads them and the one who appends them, so
// that those that come while the sink works make the next batch.
type lineBuffer struct {
	ready    chan struct{} // has a value while there are lines, or the end
	flushNow chan struct{} // has a value while there is reason not to wait for more
	emptied  chan struct{} // has a value after lines were taken

	mu      sync.Mutex
	filling batch
	closed  bool
}

func newLineBuffer() *lineBuffer {
	return &lineBuffer{ready: make(chan struct{}, 1), flushNow: make(chan struct{}, 1), emptied: make(chan struct{}, 1)}
}

// addLine waits for room and adds a line. Its text may be used again afterwards.
func (s *lineBuffer) addLine(ctx context.Context, l logLine, oldestPartial int64) error {
	for !s.tryAddLine(l, oldestPartial) {
		select {
		case <-s.emptied:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	signal(s.ready)
	return nil
}

// tryAddLine adds a line unless the batch is full.
func (s *lineBuffer) tryAddLine(l logLine, oldestPartial int64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := &s.filling
	if len(b.text) >= maxBatchBytes || len(b.lines) >= maxBatchBytes/32 {
		return false
	}
	b.text = append(b.text, l.text...)
	b.lines = append(b.lines, batchLine{time: l.time, end: len(b.text), stream: uint8(l.stream)})
	b.oldestPartial = oldestPartial
	if len(b.text) >= maxBatchBytes/2 {
		signal(s.flushNow)
	}
	return true
}

// isEmpty reports whether no lines wait.
func (s *lineBuffer) isEmpty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.filling.lines) == 0
}

// close says that no more lines will come.
func (s *lineBuffer) close() {
	s.mu.Lock()
	s.closed = true
	s.mu.Unlock()
	signal(s.ready)
	signal(s.flushNow)
}

// nextBatch waits for lines and puts them into b, whose memory is used for the next ones. It
// returns false when there are none and none will come, or ctx is done.
func (s *lineBuffer) nextBatch(ctx context.Context, b *batch) bool {
	for s.awaitLines(ctx, b) {
		s.mu.Lock()
		taken, closed := s.filling, s.closed
		taken.entries = b.entries
		*b, s.filling = taken, batch{lines: b.lines[:0], text: b.text[:0]}
		select {
		case <-s.flushNow:
		default:
		}
		s.mu.Unlock()
		signal(s.emptied)
		if closed { // for the next call
			signal(s.ready)
			signal(s.flushNow)
		}
		if len(b.lines) > 0 || closed {
			return len(b.lines) > 0
		}
	}
	return false
}

// awaitLines waits until there are lines, or the end. It returns false when ctx is done. Where
// that takes long, it frees the memory of b and of the next batch.
func (s *lineBuffer) awaitLines(ctx context.Context, b *batch) bool {
	idle := time.NewTimer(time.Second)
	defer idle.Stop()
	for {
		select {
		case <-s.ready:
			return true
		case <-ctx.Done():
			return false
		case <-idle.C:
			*b = batch{}
			s.mu.Lock()
			if len(s.filling.lines) == 0 {
				s.filling = batch{}
			}
			s.mu.Unlock()
		}
	}
}

// signal puts a value into c unless there is one.
func signal(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
