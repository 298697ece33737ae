package memory

import (
	"runtime/debug"
	"runtime/metrics"
)

// Usage describes the memory of the runtime, in bytes.
type Usage struct {
	Cycle    uint64 // number of the last garbage collection
	Live     int64  // at that collection
	Unswept  int64  // the other objects: newer ones, and garbage
	Occupied int64  // all objects, stacks and metadata
	Free     int64  // pages that the runtime keeps for later objects
}

// A Heap is the part of the Go runtime that a Budget uses.
type Heap interface {
	Measure() Usage

	// Collect collects garbage, and returns free pages to the system.
	Collect()

	// SetLimit sets the soft limit of the runtime.
	SetLimit(bytes int64)
}

type runtimeHeap struct{}

func (runtimeHeap) Measure() Usage {
	s := [...]metrics.Sample{
		{Name: "/gc/cycles/total:gc-cycles"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/total:bytes"},
		{Name: "/memory/classes/heap/released:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(s[:])

	value := func(i int) int64 { return int64(s[i].Value.Uint64()) }
	return Usage{
		Cycle:    uint64(value(0)),
		Live:     value(1),
		Unswept:  value(2) - value(1),
		Occupied: value(3) - value(4) - value(5),
		Free:     value(5),
	}
}

func (runtimeHeap) Collect()             { debug.FreeOSMemory() }
func (runtimeHeap) SetLimit(bytes int64) { debug.SetMemoryLimit(bytes) }
