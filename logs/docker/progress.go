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

// maxHeld limits the lines that are tracked per stream while a later stage holds one of them. Above
// the limit, a restart may lose held lines.
const maxHeld = 100_000

// progress tracks how far the log of one container has been read, and where it must resume after a
// restart. The two differ while later stages hold lines, such as the start of a stack trace. It is
// safe for concurrent use.
type progress struct {
	saving sync.Mutex   // held while a position is computed and written; acquired before mu
	lines  atomic.Int64 // accepted by the sink

	mu            sync.Mutex
	accepted      position // after all lines that the sink has accepted
	released      position // after the lines that no stage holds
	oldestPartial int64    // no incomplete line is older
	streams       [numStreams]streamProgress
}

// A streamProgress holds the lines of a stream that are accepted but not yet released.
type streamProgress struct {
	origin  *logs.Origin
	pending []pendingLine
}

// A pendingLine may still be held by a later stage.
type pendingLine struct {
	number int64 // see position.lineNumber
	time   int64
	ending lineEnding
}

// newProgress returns the progress of the container id, which was read up to p.
func newProgress(id string, p position) *progress {
	out := &progress{accepted: p, released: p, oldestPartial: p.From}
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

// markAccepted records that the sink has accepted b.
func (p *progress) markAccepted(b *batch) {
	p.lines.Add(int64(len(b.lines)))

	p.mu.Lock()
	defer p.mu.Unlock()
	for _, l := range b.lines {
		t := &p.streams[l.stream]
		number := p.accepted.lineNumber(int(l.stream), l.time)
		t.pending = append(t.pending, pendingLine{number: number, time: l.time, ending: l.ending})
		p.accepted.advancePast(int(l.stream), l.time, l.ending)
	}

	p.oldestPartial = b.oldestPartial
	p.accepted.advanceFrom(p.oldestPartial)
}

// addMissingOffset records the end of an unterminated line that an earlier build has already read.
func (p *progress) addMissingOffset(l logLine) {
	p.mu.Lock()
	defer p.mu.Unlock()

	for _, pos := range []*position{&p.accepted, &p.released} {
		m := pos.Streams[l.stream]
		lacksOffset := m.Time == l.time && m.Offset == 0
		if lacksOffset && len(p.streams[l.stream].pending) == 0 {
			pos.setOffset(l.stream, l.ending)
		}
	}
}

// safePosition advances past the released lines, and returns the position to resume from after a
// restart.
func (p *progress) safePosition() position {
	p.mu.Lock()
	defer p.mu.Unlock()

	first := p.oldestPartial
	for i := range p.streams {
		t := &p.streams[i]
		done := len(t.pending)
		if held := t.origin.Position(math.MaxInt64); held != math.MaxInt64 {
			firstHeld := slices.IndexFunc(t.pending, func(w pendingLine) bool { return w.number == held })
			done = max(done-maxHeld, firstHeld, 0)
		}

		for _, w := range t.pending[:done] {
			p.released.advancePast(i, w.time, w.ending)
		}
		t.pending = append(t.pending[:0], t.pending[done:]...)
		if len(t.pending) > 0 {
			first = min(first, t.pending[0].time)
		}
	}

	p.released.advanceFrom(first)
	return p.released
}

// closeOrigins signals to later stages that the position will not be saved again.
func (p *progress) closeOrigins() {
	for _, t := range p.streams {
		t.origin.Close()
	}
}

// hasPendingLines reports whether a later stage may still hold lines.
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
