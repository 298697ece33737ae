package kubepods

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
)

// maxBufferBytes limits the lines that wait while the sink handles the previous batch. Reading
// blocks at the limit.
const maxBufferBytes = 1 << 20

// A batch holds lines of many logs that are appended together, to amortise the cost of calling the
// sink.
type batch struct {
	lines []bufferedLine
	text  []byte // the concatenated text of all lines
}

// A bufferedLine has been read and is waiting for the sink.
type bufferedLine struct {
	lineID
	log    *containerLog
	number int64 // see lineSequence
	end    int   // end offset in batch.text; the line starts where the previous one ends
}

// A lineBuffer passes lines from the followers to the goroutine that appends them.
type lineBuffer struct {
	ready    chan struct{} // signalled when there are lines
	halfFull chan struct{} // signalled when the batch should be sent without delay

	mu      sync.Mutex
	filling batch
	emptied chan struct{} // closed when nextBatch removes the lines
}

func newLineBuffer() *lineBuffer {
	return &lineBuffer{
		ready:    make(chan struct{}, 1),
		halfFull: make(chan struct{}, 1),
		emptied:  make(chan struct{}),
	}
}

// addLine waits for space and adds a line. It copies the text.
func (lb *lineBuffer) addLine(ctx context.Context, l *containerLog, x logLine, number int64) error {
	for {
		emptied := lb.tryAddLine(l, x, number)
		l.blocked.Store(emptied != nil)
		if emptied == nil {
			return nil
		}

		select {
		case <-emptied:
		case <-ctx.Done():
			l.blocked.Store(false)
			return ctx.Err()
		}
	}
}

// tryAddLine adds a line. If the buffer is full, it instead returns a channel that is closed when
// there is space.
func (lb *lineBuffer) tryAddLine(l *containerLog, x logLine, number int64) (emptied <-chan struct{}) {
	lb.mu.Lock()
	defer lb.mu.Unlock()

	b := &lb.filling
	if len(b.text) >= maxBufferBytes || len(b.lines) >= maxBufferBytes/32 {
		return lb.emptied
	}

	b.text = append(b.text, x.text...)
	b.lines = append(b.lines, bufferedLine{lineID: x.lineID, log: l, number: number, end: len(b.text)})
	l.countBuffered()

	syncs.Notify(lb.ready)
	if len(b.text) >= maxBufferBytes/2 {
		syncs.Notify(lb.halfFull)
	}
	return nil
}

// nextBatch waits for lines and swaps them into b, reusing the old memory of b. It returns false
// when ctx is done and the buffer is empty.
func (lb *lineBuffer) nextBatch(ctx context.Context, b *batch) bool {
	idle := time.NewTimer(time.Second)
	defer idle.Stop()

	for {
		select {
		case <-lb.ready:
		case <-idle.C: // free the memory while idle
			*b = batch{}
			lb.mu.Lock()
			if len(lb.filling.lines) == 0 {
				lb.filling = batch{}
			}
			lb.mu.Unlock()
			continue
		case <-ctx.Done():
		}

		lb.mu.Lock()
		taken := lb.filling
		clear(b.lines) // do not keep removed logs alive
		lb.filling = batch{lines: b.lines[:0], text: b.text[:0]}
		*b = taken
		close(lb.emptied)
		lb.emptied = make(chan struct{})
		lb.mu.Unlock()

		if len(b.lines) > 0 || ctx.Err() != nil {
			return len(b.lines) > 0
		}
	}
}
