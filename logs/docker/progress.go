package docker

import (
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/logs"
)

// maxHeld bounds the lines of a stream whose times are kept because a later stage holds one
// of them. Beyond it a restart may lose what is held.
const maxHeld = 100_000

// progress is how far the log of one container was read, and how far it need not be read
// again after a restart: later stages may hold lines, such as the beginning of a stack
// trace. Any number of goroutines may use it.
type progress struct {
	saving sync.Mutex   // held while a position is worked out and written; taken before mu
	lines  atomic.Int64 // that the sink has taken

	mu            sync.Mutex
	accepted      position // after all lines that the sink has taken
	released      position // after those that nobody holds
	oldestPartial int64    // when the first line began whose end was still to come
	streams       [numStreams]streamProgress
}

// A streamProgress is the lines of a stream that the sink has taken and that are not settled.
type streamProgress struct {
	origin  *logs.Origin
	pending []pendingLine
}

// A pendingLine line may be held by a later stage.
type pendingLine struct {
	number int64 // see position.number
	time   int64
}

// newProgress returns the progress of the container id, which was read up to p.
func newProgress(id string, p position) *progress {
	out := &progress{accepted: p, released: p, oldestPartial: math.MaxInt64}
	for i := range out.streams {
		out.streams[i].origin = &logs.Origin{ID: xxhash.Sum64String(fmt.Sprint(id, i))}
	}
	return out
}

// acceptedPosition returns how far the log was read.
func (p *progress) acceptedPosition() position {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.accepted
}

// markAccepted notes that the sink has taken b.
func (p *progress) markAccepted(b *batch) {
	p.lines.Add(int64(len(b.lines)))
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range b.lines {
		t := &p.streams[l.stream]
		t.pending = append(t.pending, pendingLine{p.accepted.lineNumber(int(l.stream), l.time), l.time})
		p.accepted.addLine(int(l.stream), l.time)
	}
	p.oldestPartial = b.oldestPartial
	p.accepted.advanceFrom(p.oldestPartial)
}

// safePosition returns from where on the log has to be read after a restart.
func (p *progress) safePosition() position {
	p.mu.Lock()
	defer p.mu.Unlock()
	first := p.oldestPartial
	for i := range p.streams {
		t := &p.streams[i]
		done := len(t.pending)
		if held := t.origin.Position(math.MaxInt64); held != math.MaxInt64 {
			done = max(done-maxHeld, slices.IndexFunc(t.pending, func(w pendingLine) bool { return w.number == held }), 0)
		}
		for _, w := range t.pending[:done] {
			p.released.addLine(i, w.time)
		}
		t.pending = append(t.pending[:0], t.pending[done:]...)
		if len(t.pending) > 0 {
			first = min(first, t.pending[0].time)
		}
	}
	p.released.advanceFrom(first)
	return p.released
}

// close says that the position is saved for the last time.
func (p *progress) close() {
	for _, t := range p.streams {
		t.origin.Close()
	}
}

// finishTerminalLog notes that a container with a terminal has stopped, and that its log was read.
func (p *progress) finishTerminalLog() {
	pending := p.hasPendingLines()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.accepted.skipPastLastLine()
	if !pending {
		p.released.skipPastLastLine()
	}
}

// hasPendingLines reports whether a later stage holds lines.
func (p *progress) hasPendingLines() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	for i := range p.streams {
		if len(p.streams[i].pending) > 0 {
			return true
		}
	}
	return false
}
