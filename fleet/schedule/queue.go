package schedule

import "slices"

// A queue is a binary heap of entries by their next slot. It has a copy of each time, so that a pass
// over the slots of other nodes touches one entry for each slot.
type queue []queued

type queued struct {
	next  int64
	entry *timed
}

// restore removes the deleted entries, and orders the others after their slots have changed.
func (q *queue) restore() {
	*q = slices.DeleteFunc(*q, func(x queued) bool { return x.entry.isDeleted })
	for i, x := range slices.Backward(*q) {
		q.sink(i, x.entry)
	}
}

// sink puts t at position i, or below it as far as its next slot requires.
func (q queue) sink(i int, t *timed) {
	for child := 2*i + 1; child < len(q); i, child = child, 2*child+1 {
		if child+1 < len(q) && q[child+1].next < q[child].next {
			child++
		}
		if q[child].next >= t.next {
			break
		}
		q[i] = q[child]
	}
	q[i] = queued{t.next, t}
}

// all yields the entries in an order that depends only on the calls of the Agenda.
func (q queue) all(yield func(*timed) bool) {
	for _, x := range q {
		if !yield(x.entry) {
			return
		}
	}
}
