package kube

import (
	"context"
	"fmt"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cespare/xxhash/v2"
	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/logs"
)

// maxHeld bounds the lines of a log that are remembered because a later stage holds one of
// them. Beyond it a restart may lose what is held.
const maxHeld = 100_000

// A containerLog is what this node knows of the log of one container. Any number of goroutines may
// use it.
type containerLog struct {
	container
	target atomic.Pointer[Target]
	origin *logs.Origin
	wake   chan struct{} // has a value when the container may have started

	blocked atomic.Bool // its next line waits for room on the shelf

	mu       sync.Mutex
	instance containerInstance // whose lines were read last
	done     uint64            // the instance that was read to its end
	tracker  cursorTracker     // of the lines that nobody holds
	held     []bufferedLine    // those after them that the sink has taken
	buffered int               // lines that wait for the sink
	drained  chan struct{}
	stream   followedStream
	state    readStats
}

// newLog returns the log of a target, which nobody reads yet.
func newLog(t Target) *containerLog {
	l := &containerLog{
		container: t.container, wake: make(chan struct{}, 1),
		origin: &logs.Origin{ID: xxhash.Sum64String(t.uid + "/" + t.name), Moves: true},
	}
	l.target.Store(&t)
	return l
}

// setTarget gives the log new labels. Streams whose labels are the same stay, for others know
// them by their address.
func (l *containerLog) setTarget(t Target) {
	before := l.target.Load()
	if labels.Equal(before.Stream.Labels, t.Stream.Labels) {
		t.Stream = before.Stream
	}
	l.target.Store(&t)
	if before.instance != t.instance {
		signal(l.wake)
	}
}

// setCursor has the log go on from c. No line waits for the sink.
func (l *containerLog) setCursor(c Cursor) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.instance, l.tracker, l.held = containerInstance{c.Instance, c.Restarts}, newCursorTracker(c), nil
}

// markStarted has this node read the log from c on.
func (l *containerLog) markStarted(c Cursor) {
	l.setCursor(c)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.done, l.state = 0, readStats{since: time.Now()}
}

// markStopped notes that this node does not read the log any more.
func (l *containerLog) markStopped() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.state = readStats{}
}

// countBuffered counts a line that waits for the sink.
func (l *containerLog) countBuffered() {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.buffered == 0 {
		l.drained = make(chan struct{})
	}
	l.buffered++
}

// markAccepted notes that the sink has taken some lines, or that they were given up.
func (l *containerLog) markAccepted(list []bufferedLine) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.held = append(l.held, list...)
	l.buffered -= len(list)
	now := time.Now()
	l.state.lines, l.state.lastAccepted = l.state.lines+int64(len(list)), now
	for i := range list {
		l.state.rate.add(time.Unix(0, list[i].Time), now)
	}
	if l.buffered == 0 {
		close(l.drained)
	}
}

// awaitSink waits until no line waits for the sink.
func (l *containerLog) awaitSink(ctx context.Context) error {
	l.mu.Lock()
	drained := l.drained
	if l.buffered == 0 {
		drained = nil
	}
	l.mu.Unlock()
	if drained == nil {
		return nil
	}
	select {
	case <-drained:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("wait for the receivers: %w", ctx.Err())
	}
}

// cursor returns where to read on: after all lines that the sink has taken.
func (l *containerLog) cursor() Cursor {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.releaseLocked()
	t := l.tracker
	if len(l.held) > 0 {
		t.seconds = slices.Clone(t.seconds)
		for _, x := range l.held {
			t.add(x.lineID)
		}
	}
	return l.withInstanceLocked(t.cursor())
}

// safeCursor returns from where on the log has to be read if this process ends now: from the
// first line that a later stage holds.
func (l *containerLog) safeCursor() Cursor {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.releaseLocked()
	return l.withInstanceLocked(l.tracker.cursor())
}

// withInstanceLocked returns c with the instance. l.mu is held.
func (l *containerLog) withInstanceLocked(c Cursor) Cursor {
	c.Instance, c.Restarts = l.instance.id, l.instance.restarts
	return c
}

// releaseLocked moves the trail over the lines that nobody holds any more. Times do not
// only rise, so a line may be held that stands before the one with the lowest number: the
// first that is not lower is before all that are held. l.mu is held.
func (l *containerLog) releaseLocked() {
	done := len(l.held)
	if first := l.origin.Position(math.MaxInt64); first != math.MaxInt64 {
		done = slices.IndexFunc(l.held, func(x bufferedLine) bool { return x.number >= first })
		done = max(done, len(l.held)-maxHeld, 0)
	}
	for _, x := range l.held[:done] {
		l.tracker.add(x.lineID)
	}
	l.held = slices.Delete(l.held, 0, done)
	if len(l.held) == 0 {
		l.held = nil
	}
}

// hasReadLines reports whether a line of the present instance was read.
func (l *containerLog) hasReadLines() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tracker.last != lineID{} || len(l.held) > 0
}

// switchInstance has the log go on with an instance: at its beginning, if the one before was another.
func (l *containerLog) switchInstance(ctx context.Context, instance containerInstance) error {
	l.mu.Lock()
	before := l.instance
	if before.id == 0 { // the cursor was not made here
		l.instance = instance
	}
	l.mu.Unlock()
	if before.id == 0 || before.id == instance.id {
		return nil
	}
	if err := l.awaitRelease(ctx); err != nil {
		return err
	}
	l.setCursor(Cursor{Instance: instance.id, Restarts: instance.restarts})
	return nil
}

// holdTimeout is how long a later stage may hold the last lines of an instance: longer than one
// waits for the rest of a stack trace.
const holdTimeout = 10 * time.Second

// awaitRelease waits until no stage holds a line, or for as long as that may take.
func (l *containerLog) awaitRelease(ctx context.Context) error {
	for left := holdTimeout; l.hasHeldLines() && left > 0; left -= holdTimeout / 100 {
		select {
		case <-time.After(holdTimeout / 100):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// hasHeldLines reports whether a later stage holds lines.
func (l *containerLog) hasHeldLines() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.releaseLocked()
	return len(l.held) > 0
}

// finishInstance notes that the present instance was read to its end.
func (l *containerLog) finishInstance() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.done = l.instance.id
}

// finishedInstance returns the instance that was read to its end.
func (l *containerLog) finishedInstance() uint64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.done
}

// mayHaveHeldLines reports whether there are lines that a later stage has held when it was last asked.
func (l *containerLog) mayHaveHeldLines() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.held) > 0
}
