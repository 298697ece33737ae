package deliver

import (
	"context"
	"slices"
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

	isRemainder bool // it has only some of the items of the record on disk
}

// A lane buffers the records for one sender, in queue order. It has one producer and one consumer.
type lane struct {
	mu      sync.Mutex
	waiting []queuedRecord
	items   int
	due     time.Time // the earliest due time since the lane was last empty
	closed  bool

	isResent bool // the receiver may have stored the next records; belongs to the consumer

	filled chan struct{} // wakes the consumer: a record was added, or the lane was closed
	freed  chan struct{} // wakes the producer: there is space again
}

// newLane returns an empty lane.
func newLane() *lane {
	return &lane{isResent: true, filled: make(chan struct{}, 1), freed: make(chan struct{}, 1)}
}

// notify signals c without blocking. The signal stays pending until it is received.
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

// tryPut adds p unless capacity items wait already. An empty lane accepts a record of any size.
func (ln *lane) tryPut(p queuedRecord, capacity int) bool {
	ln.mu.Lock()
	defer ln.mu.Unlock()

	if ln.items >= capacity || len(ln.waiting) >= capacity {
		return false
	}

	ln.addLocked(p)
	return true
}

// add adds p regardless of the lane's size, and does not wake the consumer.
func (ln *lane) add(p queuedRecord) {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	ln.addLocked(p)
}

func (ln *lane) addLocked(p queuedRecord) {
	if len(ln.waiting) == 0 || p.due.Before(ln.due) {
		ln.due = p.due
	}
	ln.waiting = append(ln.waiting, p)
	ln.items += p.items
}

// closeInput signals that no more records will be added.
func (ln *lane) closeInput() {
	ln.mu.Lock()
	ln.closed = true
	ln.mu.Unlock()
	notify(ln.filled)
}

// findDue returns the time of the next request, which is zero if the lane is full or hurried.
// ok is false if the lane is empty and may get more records.
func (ln *lane) findDue(c *receiverClient, hurryBelow uint64) (due time.Time, ok bool) {
	ln.mu.Lock()
	defer ln.mu.Unlock()

	if len(ln.waiting) == 0 {
		return time.Time{}, ln.closed
	}

	isComplete := ln.closed || ln.items >= c.maxRequestItems()
	if isComplete || ln.waiting[0].Seq < hurryBelow {
		return time.Time{}, true
	}
	return ln.due, true
}

// waitForBatch waits until a record is due or the items of a full request wait. It returns early
// when the lane is closed, a drain starts, or ctx is done.
func (ln *lane) waitForBatch(ctx context.Context, c *receiverClient) {
	for {
		hurryBelow, hurried := c.hurried.Get()
		dueAt, isWaiting := ln.findDue(c, hurryBelow)
		wait := time.Until(dueAt)
		if isWaiting && wait <= 0 {
			return
		}

		var due <-chan time.Time
		if isWaiting {
			due = time.After(wait)
		} else {
			hurried = nil
		}

		select {
		case <-ln.filled:
		case <-due:
		case <-hurried:
		case <-c.drain.started:
			return
		case <-ctx.Done():
			return
		}
	}
}

// A mergeRule determines which records go into one request.
type mergeRule struct {
	kinds   [2]uint8 // records of other kinds are sent alone
	items   int      // maximum of a request with several records
	written int64    // later records are held back
}

// canMerge reports whether p may follow first in a request. A request never spans a barrier.
func (r mergeRule) canMerge(first, p queuedRecord) bool {
	isMergeable := slices.Contains(r.kinds[:], first.Kind) && p.Kind == first.Kind && p.tenant == first.tenant
	return isMergeable && p.barrier == first.barrier && p.written <= r.written
}

// nextBatch removes and returns the records of the next request. It returns none when the lane is
// closed and empty, or ctx is done.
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

// tryNextBatch is like nextBatch, but does not wait. If behind is not nil, the records must be able
// to follow it in a request.
func (ln *lane) tryNextBatch(rule mergeRule, behind *queuedRecord) (list []queuedRecord, closed bool) {
	ln.mu.Lock()
	defer ln.mu.Unlock()

	if len(ln.waiting) == 0 {
		return nil, ln.closed
	}
	if behind != nil && !rule.canMerge(*behind, ln.waiting[0]) {
		return nil, ln.closed
	}

	n := 1
	items := ln.waiting[0].items
	for n < len(ln.waiting) {
		next := &ln.waiting[n]
		if !rule.canMerge(ln.waiting[0], *next) || items+next.items > rule.items {
			break
		}
		items += next.items
		n++
	}

	list = ln.waiting[:n:n]
	ln.waiting = ln.waiting[n:]
	ln.items -= items
	notify(ln.freed)
	return list, false
}
