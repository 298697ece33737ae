// Package memorytest has memory budgets that do not depend on the heap of the test.
package memorytest

import (
	"sync/atomic"

	"github.com/divvy-collector/divvy/base/memory"
)

// A Heap is a memory.Heap whose live bytes the test sets.
type Heap struct {
	live  atomic.Int64
	cycle atomic.Uint64

	Garbage     atomic.Int64 // bytes that Collect frees
	Free        atomic.Int64 // bytes that Collect returns
	Limit       atomic.Int64 // the latest argument of SetLimit
	Collections atomic.Int64 // calls of Collect
}

// NewAccount returns an account of an unused budget.
func NewAccount(limit int64) (*memory.Account, *Heap) {
	h := &Heap{}
	return memory.NewBudget(memory.Config{Limit: limit, Soft: true, Heap: h}).NewAccount(), h
}

// SetLive simulates a garbage collection with the given result.
func (h *Heap) SetLive(bytes int64) {
	h.live.Store(bytes)
	h.cycle.Add(1)
}

// Measure implements memory.Heap.
func (h *Heap) Measure() memory.Usage {
	live := h.live.Load()
	garbage := h.Garbage.Load()
	return memory.Usage{
		Cycle:    h.cycle.Load(),
		Live:     live,
		Unswept:  garbage,
		Occupied: live + garbage,
		Free:     h.Free.Load(),
	}
}

// Collect implements memory.Heap. It frees only Garbage and Free, so charges stay.
func (h *Heap) Collect() {
	h.Collections.Add(1)
	h.Garbage.Store(0)
	h.Free.Store(0)
}

// SetLimit implements memory.Heap.
func (h *Heap) SetLimit(bytes int64) { h.Limit.Store(bytes) }
