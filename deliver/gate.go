package deliver

import (
	"context"
	"math"
	"sync"
	"time"
)

// A position is the place of a record in the order of all queues of a cluster.
type position struct {
	written int64 // Unix ms; 0: unknown
	barrier int64 // the latest queue.Record.Barrier up to this record
}

// holdsBack reports whether a request exceeds the limit p.
func (p position) holdsBack(request position) bool {
	return request.written > p.written || request.barrier > p.barrier
}

// A gate decides whether a request may be sent now. It is safe for concurrent use.
type gate struct {
	mu      sync.Mutex
	limit   position      // the latest times that may be sent
	closed  bool          // no request may be sent
	changed chan struct{} // closed and replaced when a waiter may be able to continue
	active  int           // attempts in progress
	divided int           // batches that are being sent in parts
	entered time.Time     // start of the latest attempt

	// After a rate limit, attempts and pauses together may not exceed maxActive. It starts at one and
	// grows with each accepted request; 0: there is no limit.
	maxActive int
	pauses    int
}

func newGate() *gate {
	return &gate{limit: position{math.MaxInt64, math.MaxInt64}, changed: make(chan struct{})}
}

// update applies a change and wakes the waiters.
func (g *gate) update(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()

	limit := g.limit
	closed := g.closed
	change()
	if g.limit != limit || g.closed != closed {
		g.wakeLocked()
	}
}

func (g *gate) wakeLocked() {
	close(g.changed)
	g.changed = make(chan struct{})
}

// loadLimit returns the current limit.
func (g *gate) loadLimit() position {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.limit
}

// enter waits until a request of j may be sent. After a nil error the caller must call leave. The parts
// of a batch pass a closed gate, because an interrupted batch would be repeated as a whole.
func (g *gate) enter(ctx context.Context, j job) error {
	g.mu.Lock()
	defer g.mu.Unlock()

	for (g.closed && !j.isPart) || g.limit.holdsBack(j.position) || g.isFullLocked() {
		changed := g.changed
		g.mu.Unlock()
		isChanged := awaitClose(ctx, changed)
		g.mu.Lock()
		if !isChanged || ctx.Err() != nil {
			return ctx.Err()
		}
	}

	g.active++
	g.entered = time.Now()
	return nil
}

// leave ends an attempt.
func (g *gate) leave() {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.active--
	isDrained := g.active == 0 && g.closed
	if g.maxActive > 0 || isDrained {
		g.wakeLocked()
	}
}

// beginParts waits until the batch of j may be sent. After a nil error, closeAndWait waits for endParts.
func (g *gate) beginParts(ctx context.Context, j job) error {
	if err := g.enter(ctx, j); err != nil {
		return err
	}
	defer g.leave()

	g.update(func() { g.divided++ })
	return nil
}

func (g *gate) endParts() {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.divided--
	if g.closed {
		g.wakeLocked()
	}
}

func (g *gate) isFullLocked() bool { return g.maxActive > 0 && g.active+g.pauses >= g.maxActive }

// throttle allows one attempt at a time, and none for d or until end is called.
func (g *gate) throttle(d time.Duration) (end func()) {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.maxActive = 1
	g.pauses++

	endPause := sync.OnceFunc(func() {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.pauses--
		g.wakeLocked()
	})
	timer := time.AfterFunc(d, endPause)
	return func() {
		timer.Stop()
		endPause()
	}
}

// acceptsAfterThrottling is the number of accepted requests after which a rate limit is forgotten. Until
// then concurrency grows by one for each, so that a burst does not exceed the limit again at once.
const acceptsAfterThrottling = 100

// recordAccept allows one more attempt at a time.
func (g *gate) recordAccept() {
	g.mu.Lock()
	defer g.mu.Unlock()

	if g.maxActive == 0 {
		return
	}

	g.maxActive++
	if g.maxActive > acceptsAfterThrottling {
		g.maxActive = 0
	}
	g.wakeLocked()
}

// isThrottled reports whether the receiver has accepted no request since a rate limit.
func (g *gate) isThrottled() bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.maxActive == 1
}

// setClosed stops new attempts, or allows them again.
func (g *gate) setClosed(closed bool) { g.update(func() { g.closed = closed }) }

// closeAndWait stops new attempts. It waits for the attempts in progress until they are as old as
// grace, and reports whether they have ended.
func (g *gate) closeAndWait(grace time.Duration) bool {
	g.mu.Lock()
	defer g.mu.Unlock()

	g.closed = true
	ctx, cancel := context.WithDeadline(context.Background(), g.entered.Add(grace))
	defer cancel()

	for g.active+g.divided > 0 && ctx.Err() == nil {
		changed := g.changed
		g.mu.Unlock()
		awaitClose(ctx, changed)
		g.mu.Lock()
	}
	return g.active+g.divided == 0
}

// limitWritten sets the latest write time that may be sent.
func (g *gate) limitWritten(t time.Time) { g.update(func() { g.limit.written = toLimit(t) }) }

// limitBarriers sets the latest barrier that may be passed.
func (g *gate) limitBarriers(t time.Time) { g.update(func() { g.limit.barrier = toLimit(t) }) }

// toLimit converts a time to a limit. The zero time is no limit.
func toLimit(t time.Time) int64 {
	if t.IsZero() {
		return math.MaxInt64
	}
	return t.UnixMilli()
}

// Until holds back the records for which Config.Came is after t. The zero time holds back none.
func (e *Endpoint) Until(t time.Time) { e.client.gate.limitWritten(t) }

// OpenBarriers lets records pass their queue.Record.Barrier if it is not after t. The zero time
// opens all barriers. Barriers have an effect only with Config.Came.
func (e *Endpoint) OpenBarriers(t time.Time) { e.client.gate.limitBarriers(t) }

// IsHeldBack reports whether records wait because of Until or OpenBarriers, and none is being sent.
func (e *Endpoint) IsHeldBack() bool {
	first, ok := e.backlog.pending.findFirst()
	return ok && e.client.gate.loadLimit().holdsBack(first)
}
