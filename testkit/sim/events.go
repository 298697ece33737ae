package sim

import "time"

// An event is a function that is scheduled for a virtual time.
type event struct {
	at     int64 // Unix ns
	serial int   // keeps events of one instant in order
	do     func()
}

func (e event) isBefore(f event) bool {
	if e.at != f.at {
		return e.at < f.at
	}
	return e.serial < f.serial
}

// An eventHeap has the earliest event on top. Unlike container/heap, it does not allocate per
// event.
type eventHeap []event

func (h *eventHeap) push(e event) {
	*h = append(*h, e)

	list := *h
	for i := len(list) - 1; i > 0; {
		parent := (i - 1) / 2
		if !list[i].isBefore(list[parent]) {
			return
		}
		list[i], list[parent] = list[parent], list[i]
		i = parent
	}
}

// pop removes the earliest event. The heap must not be empty.
func (h *eventHeap) pop() event {
	list := *h
	top := list[0]
	last := len(list) - 1
	list[0] = list[last]
	list[last] = event{}
	list = list[:last]
	*h = list

	for i := 0; ; {
		child := 2*i + 1
		if child+1 < last && list[child+1].isBefore(list[child]) {
			child++
		}
		if child >= last || !list[child].isBefore(list[i]) {
			return top
		}
		list[i], list[child] = list[child], list[i]
		i = child
	}
}

// after schedules f to run after d.
func (w *World) after(d time.Duration, f func()) {
	w.serial++
	w.events.push(event{at: w.now.Add(max(d, 0)).UnixNano(), serial: w.serial, do: f})
}

// Run advances the virtual time by d.
func (w *World) Run(d time.Duration) {
	end := w.now.Add(d)
	for len(w.events) > 0 && w.events[0].at <= end.UnixNano() {
		e := w.events.pop()
		w.now = time.Unix(0, e.at)
		e.do()
	}
	w.now = end
}
