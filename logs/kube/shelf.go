package kube

import (
	"context"
	"sync"
	"time"
)

// maxBufferBytes is how many bytes of lines may wait while the sink takes those before.
// Then nothing more is read.
const maxBufferBytes = 1 << 20

// A batch is lines of many logs that are appended together, since each call of the sink
// costs more than a line.
type batch struct {
	lines []bufferedLine
	text  []byte // of all lines, one after the other
}

// A bufferedLine line was read and waits for the sink.
type bufferedLine struct {
	lineID
	log    *containerLog
	number int64 // see counter
	end    int   // of its text; it begins where the line before ends
}

// A lineBuffer has the lines between those who read logs and the one who appends them.
type lineBuffer struct {
	ready    chan struct{} // has a value while there are lines
	halfFull chan struct{} // has a value while there is reason not to wait for more

	mu      sync.Mutex
	filling batch
	emptied chan struct{} // closed when lines were taken
}

func newLineBuffer() *lineBuffer {
	return &lineBuffer{ready: make(chan struct{}, 1), halfFull: make(chan struct{}, 1), emptied: make(chan struct{})}
}

// addLine waits for room and adds a line. Its text may be used again afterwards.
func (s *lineBuffer) addLine(ctx context.Context, l *containerLog, x logLine, number int64) error {
	for {
		emptied := s.tryAddLine(l, x, number)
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

// tryAddLine adds a line, or returns what is closed when there is room.
func (s *lineBuffer) tryAddLine(l *containerLog, x logLine, number int64) (emptied <-chan struct{}) {
	s.mu.Lock()
	defer s.mu.Unlock()
	b := &s.filling
	if len(b.text) >= maxBufferBytes || len(b.lines) >= maxBufferBytes/32 {
		return s.emptied
	}
	b.text = append(b.text, x.text...)
	b.lines = append(b.lines, bufferedLine{lineID: x.lineID, log: l, number: number, end: len(b.text)})
	l.countBuffered()
	signal(s.ready)
	if len(b.text) >= maxBufferBytes/2 {
		signal(s.halfFull)
	}
	return nil
}

// nextBatch waits for lines and puts them into b, whose memory is used for the next ones. It
// returns false when ctx is done and there are none.
func (s *lineBuffer) nextBatch(ctx context.Context, b *batch) bool {
	idle := time.NewTimer(time.Second)
	defer idle.Stop()
	for {
		select {
		case <-s.ready:
		case <-idle.C: // nobody needs the memory for now
			*b = batch{}
			s.mu.Lock()
			if len(s.filling.lines) == 0 {
				s.filling = batch{}
			}
			s.mu.Unlock()
			continue
		case <-ctx.Done():
		}
		s.mu.Lock()
		taken := s.filling
		clear(b.lines) // logs that are followed no more
		*b, s.filling = taken, batch{lines: b.lines[:0], text: b.text[:0]}
		close(s.emptied)
		s.emptied = make(chan struct{})
		s.mu.Unlock()
		if len(b.lines) > 0 || ctx.Err() != nil {
			return len(b.lines) > 0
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
