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

// A gate decides whether a request may be sent now. It is safe for concurrent use.
type gate struct {
	mu      sync.Mutex
	limit   position      // the latest times that may be sent
	closed  bool          // no request may be sent
	changed chan struct{} // closed and replaced when a waiter may be able to continue
	active  int           // attempts in progress
	entered time.Time     // start of the latest attempt
	waiting int           // lanes that wait for the limit
}

func (g *gate) init() {
	g.limit, g.changed = position{math.MaxInt64, math.MaxInt64}, make(chan struct{})
}

// update applies a change and wakes the waiters.
func (g *gate) update(change func()) {
	g.mu.Lock()
	defer g.mu.Unlock()
	limit, closed := g.limit, g.closed
	if change(); g.limit != limit || g.closed != closed {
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

// enter waits until a request at p may be sent. After a nil error the caller must call leave.
func (g *gate) enter(ctx context.Context, p position) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	for g.closed || p.written > g.limit.written || p.barrier > g.limit.barrier {
		changed := g.changed
		g.waiting++
		g.mu.Unlock()
		select {
		case <-changed:
		case <-ctx.Done():
		}
		g.mu.Lock()
		if g.waiting--; ctx.Err() != nil {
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
	if g.active--; g.active == 0 && g.closed {
		g.wakeLocked()
	}
}

// closeAndWait stops new attempts. It waits for the attempts in progress until they are as old as
// grace.
func (g *gate) closeAndWait(grace time.Duration) {
	g.mu.Lock()
	g.closed = true
	idle, changed, timeout := g.active == 0, g.changed, time.After(time.Until(g.entered.Add(grace)))
	g.mu.Unlock()
	for !idle {
		select {
		case <-changed:
		case <-timeout:
			return
		}
		g.mu.Lock()
		idle, changed = g.active == 0, g.changed
		g.mu.Unlock()
	}
}

// toLimit converts a time to a limit. The zero time is no limit.
func toLimit(t time.Time) int64 {
	if t.IsZero() {
		return math.MaxInt64
	}
	return t.UnixMilli()
}

// Until holds back the records for which Config.Came is after t. The zero time holds back none.
func (e *Endpoint) Until(t time.Time) { e.gate.update(func() { e.gate.limit.written = toLimit(t) }) }

// OpenBarriers lets records pass their queue.Record.Barrier if it is not after t. The zero time
// opens all barriers. Barriers have an effect only with Config.Came.
func (e *Endpoint) OpenBarriers(t time.Time) {
	e.gate.update(func() { e.gate.limit.barrier = toLimit(t) })
}

// FindAttemptStart returns the start of the latest request in progress, or the zero time.
func (e *Endpoint) FindAttemptStart() time.Time {
	e.gate.mu.Lock()
	defer e.gate.mu.Unlock()
	if e.gate.active == 0 {
		return time.Time{}
	}
	return e.gate.entered
}

// IsHeldBack reports whether records wait because of Until or OpenBarriers, and none is being sent.
func (e *Endpoint) IsHeldBack() bool {
	first, ok := e.pending.findFirst()
	limit := e.gate.loadLimit()
	return ok && (first.written > limit.written || first.barrier > limit.barrier)
}
