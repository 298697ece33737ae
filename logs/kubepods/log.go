package kubepods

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

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/logs"
)

// maxHeld limits the lines that are tracked per log while a later stage holds one of them. Above
// the limit, a restart may lose held lines.
const maxHeld = 100_000

// A containerLog is this node's state for the log of one container. It is safe for concurrent use.
type containerLog struct {
	container
	target atomic.Pointer[Target]
	origin *logs.Origin
	wake   chan struct{} // signalled when the container may have started

	blocked atomic.Bool // the next line is waiting for space in the buffer or in a queue

	mu       sync.Mutex
	instance containerInstance // the instance that was read last
	done     uint64            // the instance that was read to its end
	tracker  cursorTracker     // covers the lines that no stage holds
	held     []bufferedLine    // later lines that the sink has accepted
	buffered int               // lines that wait for the sink
	drained  chan struct{}
	stream   followedStream
	state    readStats
}

// newLog returns the initial state for a target.
func newLog(t Target) *containerLog {
	l := &containerLog{
		container: t.container,
		wake:      make(chan struct{}, 1),
		origin:    &logs.Origin{ID: xxhash.Sum64String(t.uid + "/" + t.name), Moves: true},
	}
	l.target.Store(&t)
	return l
}

// setTarget updates the target. It keeps the Stream if the labels are unchanged, because later
// stages identify streams by pointer.
func (l *containerLog) setTarget(t Target) {
	before := l.target.Load()
	if labels.Equal(before.Stream.Labels, t.Stream.Labels) {
		t.Stream = before.Stream
	}
	l.target.Store(&t)

	if before.instance != t.instance {
		syncs.Notify(l.wake)
	}
}

// setCursor makes reading continue from c. No lines may be waiting for the sink.
func (l *containerLog) setCursor(c Cursor) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.instance = containerInstance{c.Instance, c.Restarts}
	l.tracker = newCursorTracker(c)
	l.held = nil
}

// markStarted records that this node reads the log, starting at c.
func (l *containerLog) markStarted(c Cursor) {
	l.setCursor(c)

	l.mu.Lock()
	defer l.mu.Unlock()
	l.done = 0
	l.state = readStats{since: time.Now()}
}

// markStopped records that this node no longer reads the log.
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

// markAccepted records that the sink has accepted lines, or that they were dropped.
func (l *containerLog) markAccepted(list []bufferedLine) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.held = append(l.held, list...)
	l.buffered -= len(list)

	now := time.Now()
	l.state.lines += int64(len(list))
	l.state.lastAccepted = now
	for i := range list {
		l.state.rate.add(time.Unix(0, list[i].Time), now)
	}

	if l.buffered == 0 {
		close(l.drained)
	}
}

// awaitSink waits until the log has no buffered lines.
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

// cursor returns the position after all lines that the sink has accepted.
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

// safeCursor returns the position to resume from if the process exits now: before the first line
// that a later stage holds.
func (l *containerLog) safeCursor() Cursor {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.releaseLocked()
	return l.withInstanceLocked(l.tracker.cursor())
}

// withInstanceLocked returns c with the instance set. The caller must hold l.mu.
func (l *containerLog) withInstanceLocked(c Cursor) Cursor {
	c.Instance = l.instance.id
	c.Restarts = l.instance.restarts
	return c
}

// releaseLocked advances the tracker past the lines that are no longer held. Timestamps are not
// monotonic, so a held line may precede the held line with the lowest number. The tracker therefore
// stops at the first line with at least that number. The caller must hold l.mu.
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

// hasReadLines reports whether any line of the current instance has been read.
func (l *containerLog) hasReadLines() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.tracker.last != lineID{} || len(l.held) > 0
}

// switchInstance selects the instance to read. If it differs from the previous one, reading starts
// at its beginning.
func (l *containerLog) switchInstance(ctx context.Context, instance containerInstance) error {
	l.mu.Lock()
	before := l.instance
	if before.id == 0 { // the cursor is new or imported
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

// holdTimeout is how long a later stage may hold the last lines of an instance. It exceeds the
// usual wait for the rest of a stack trace.
const holdTimeout = 10 * time.Second

// awaitRelease waits until no stage holds a line, for at most holdTimeout.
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

// finishInstance records that the current instance was read to its end.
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

// mayHaveHeldLines reports whether any accepted lines are not yet known to be released.
func (l *containerLog) mayHaveHeldLines() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return len(l.held) > 0
}
