package deliver

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/deliver/queue"
)

// A queuedRecord is a record of the queue with its size in a request.
type queuedRecord struct {
	queue.Entry
	position
	items  int
	tenant string    // see Config.Tenant
	due    time.Time // see Config.Wait
	charge charge    // set while it is in a lane

	isRemainder bool // it has only some of the items of the record on disk
}

// A lane buffers the records for one sender, in queue order.
type lane struct {
	evidence *evidence // of its tenant

	// These fields are guarded by the lock of the laneSchedule.
	isBusy  bool      // it has a sender
	alarmAt time.Time // of its first alarm; zero: unknown
	usedAt  time.Time
	senders chan struct{} // the semaphore of its tenant

	mu      sync.Mutex
	waiting []queuedRecord
	items   int
	due     time.Time // the earliest due time since the lane was last empty
}

func (ln *lane) add(p queuedRecord) {
	ln.mu.Lock()
	defer ln.mu.Unlock()

	if len(ln.waiting) == 0 || p.due.Before(ln.due) {
		ln.due = p.due
	}
	ln.waiting = append(ln.waiting, p)
	ln.items += p.items
}

// findDue returns the time of the next request, which is zero if the lane is full or hurried.
// ok is false if the lane is empty.
func (ln *lane) findDue(c *receiverClient, hurryBelow uint64) (due time.Time, ok bool) {
	ln.mu.Lock()
	defer ln.mu.Unlock()

	if len(ln.waiting) == 0 {
		return time.Time{}, false
	}

	isComplete := ln.items >= c.maxRequestItems()
	if isComplete || ln.waiting[0].Seq < hurryBelow {
		return time.Time{}, true
	}
	return ln.due, true
}

// A mergeRule determines which records go into one request.
type mergeRule struct {
	kinds   [2]uint8 // records of other kinds are sent alone
	items   int      // maximum of a request with several records
	written int64    // later records are held back

	isResent func(queuedRecord) bool // a conflict means a loss for the others, so they are kept apart
}

// canMerge reports whether p may follow first in a request. A request never spans a barrier.
func (r mergeRule) canMerge(first, p queuedRecord) bool {
	isMergeable := slices.Contains(r.kinds[:], first.Kind) && p.Kind == first.Kind && r.isResent(p) == r.isResent(first)
	return isMergeable && p.barrier == first.barrier && p.written <= r.written
}

// nextBatch removes and returns the records of the next request. The lane must not be empty.
func (ln *lane) nextBatch(rule mergeRule) (list []queuedRecord) {
	ln.mu.Lock()
	defer ln.mu.Unlock()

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
	return list
}

// listFrom returns the waiting records from the number seq on.
func (ln *lane) listFrom(seq uint64) []queuedRecord {
	ln.mu.Lock()
	defer ln.mu.Unlock()
	return slices.Clone(ln.waiting[ln.findLocked(seq):])
}

// replace replaces the waiting record with the number seq.
func (ln *lane) replace(seq uint64, with ...queuedRecord) {
	ln.mu.Lock()
	defer ln.mu.Unlock()

	i := ln.findLocked(seq)
	ln.items -= ln.waiting[i].items
	for _, rec := range with {
		ln.items += rec.items
	}
	ln.waiting = slices.Replace(ln.waiting, i, i+1, with...)
}

func (ln *lane) findLocked(seq uint64) int {
	i, _ := slices.BinarySearchFunc(ln.waiting, seq, func(r queuedRecord, seq uint64) int { return cmp.Compare(r.Seq, seq) })
	return i
}
