package schedule

import "slices"

// A slotHeap is a binary heap of entries by their next slot. It has a copy of each time, so that a pass
// over the slots of other nodes touches one entry for each slot.
type slotHeap []heapItem

type heapItem struct {
	next  int64
	entry *scheduledEntry
}

// rebuild removes the deleted entries, and orders the others after their slots have changed.
func (q *slotHeap) rebuild() {
	*q = slices.DeleteFunc(*q, func(x heapItem) bool { return x.entry.isDeleted })
	for i, x := range slices.Backward(*q) {
		q.siftDown(i, x.entry)
	}
}

// siftDown puts t at position i, or below it as far as its next slot requires.
func (q slotHeap) siftDown(i int, t *scheduledEntry) {
	for child := 2*i + 1; child < len(q); i, child = child, 2*child+1 {
		if child+1 < len(q) && q[child+1].next < q[child].next {
			child++
		}
		if q[child].next >= t.next {
			break
		}
		q[i] = q[child]
	}
	q[i] = heapItem{t.next, t}
}

// all yields the entries in an order that depends only on the calls of the Agenda.
func (q slotHeap) all(yield func(*scheduledEntry) bool) {
	for _, x := range q {
		if !yield(x.entry) {
			return
		}
	}
}
