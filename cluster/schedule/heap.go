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
func (h *slotHeap) rebuild() {
	*h = slices.DeleteFunc(*h, func(x heapItem) bool { return x.entry.isDeleted })
	for i, x := range slices.Backward(*h) {
		h.siftDown(i, x.entry)
	}
}

// siftDown puts t at position i, or below it as far as its next slot requires.
func (h slotHeap) siftDown(i int, t *scheduledEntry) {
	for child := 2*i + 1; child < len(h); child = 2*i + 1 {
		if child+1 < len(h) && h[child+1].next < h[child].next {
			child++
		}
		if h[child].next >= t.next {
			break
		}

		h[i] = h[child]
		i = child
	}
	h[i] = heapItem{t.next, t}
}

// all yields the entries in an order that depends only on the calls of the Agenda.
func (h slotHeap) all(yield func(*scheduledEntry) bool) {
	for _, x := range h {
		if !yield(x.entry) {
			return
		}
	}
}
