package deliver

import (
	"context"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/queue"
)

// A queuedRecord is a record of the queue with its size in a request.
type queuedRecord struct {
	queue.Entry
	position
	items  int
	tenant string    // see Config.Tenant
	due    time.Time // see Config.Wait
}

// A lane is what waits for one sender: records in the order of the log. One
// goroutine puts, another takes.
type lane struct {
	mu      sync.Mutex
	waiting []queuedRecord
	items   int
	due     time.Time // the earliest of those that came since it was empty
	closed  bool

	filled chan struct{} // signal to take: there is something, or the end
	freed  chan struct{} // signal to put: there is room again
}

// newLane returns a lane in which nothing waits.
func newLane() *lane {
	return &lane{filled: make(chan struct{}, 1), freed: make(chan struct{}, 1)}
}

// notify wakes the other side, at the latest when it looks again.
func notify(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// put adds p once fewer than capacity items wait. It returns false if ctx is
// done before that.
func (ln *lane) put(ctx context.Context, p queuedRecord, capacity int) bool {
	for !ln.tryPut(p, capacity) {
		select {
		case <-ln.freed:
		case <-ctx.Done():
			return false
		}
	}
	notify(ln.filled)
	return true
}

// tryPut adds p unless capacity items wait already. A single record of more than
// that is taken where nothing waits.
func (ln *lane) tryPut(p queuedRecord, capacity int) bool {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	if ln.items >= capacity || len(ln.waiting) >= capacity {
		return false
	}
	if len(ln.waiting) == 0 || p.due.Before(ln.due) {
		ln.due = p.due
	}
	ln.waiting = append(ln.waiting, p)
	ln.items += p.items
	return true
}

// closeInput says that nothing more is put.
func (ln *lane) closeInput() {
	ln.mu.Lock()
	ln.closed = true
	ln.mu.Unlock()
	notify(ln.filled)
}

// waitForBatch waits until a record is due or limit items wait; no longer than until the lane has
// ended, hurry is closed or ctx is done.
func (ln *lane) waitForBatch(ctx context.Context, limit int, draining <-chan struct{}) {
	for {
		ln.mu.Lock()
		empty, done, wait := len(ln.waiting) == 0, ln.closed || ln.items >= limit, time.Until(ln.due)
		ln.mu.Unlock()
		if done || !empty && wait <= 0 {
			return
		}
		var due <-chan time.Time
		if !empty {
			due = time.After(wait)
		}
		select {
		case <-ln.filled:
		case <-due:
		case <-draining:
			return
		case <-ctx.Done():
			return
		}
	}
}

// A mergeRule says which records go into one request.
type mergeRule struct {
	kind    uint8 // records of other kinds are sent alone
	items   int   // maximum of a request with several records
	written int64 // later records are held back
}

// canMerge reports whether p may follow first in a request. A request never spans a barrier.
func (r mergeRule) canMerge(first, p queuedRecord) bool {
	return first.Kind == r.kind && p.Kind == r.kind && p.tenant == first.tenant && p.barrier == first.barrier && p.written <= r.written
}

// nextBatch returns the records of the next request, or none when the lane has ended or ctx is done.
func (ln *lane) nextBatch(ctx context.Context, rule func() mergeRule) []queuedRecord {
	for {
		list, closed := ln.tryNextBatch(rule(), nil)
		if len(list) > 0 || closed {
			return list
		}
		select {
		case <-ln.filled:
		case <-ctx.Done():
			return nil
		}
	}
}

// tryNextBatch is like take, but does not wait. If behind is not nil, the records must be able to
// follow it in a request.
func (ln *lane) tryNextBatch(rule mergeRule, behind *queuedRecord) (list []queuedRecord, closed bool) {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	if len(ln.waiting) == 0 || behind != nil && !rule.canMerge(*behind, ln.waiting[0]) {
		return nil, ln.closed
	}
	n, items := 1, ln.waiting[0].items
	for ; n < len(ln.waiting) && rule.canMerge(ln.waiting[0], ln.waiting[n]) && items+ln.waiting[n].items <= rule.items; n++ {
		items += ln.waiting[n].items
	}
	list = ln.waiting[:n:n]
	ln.waiting = ln.waiting[n:]
	ln.items -= items
	notify(ln.freed)
	return list, false
}
