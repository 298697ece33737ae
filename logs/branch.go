package logs

import (
	"context"
	"hash/crc32"
	"sync"
)

// A Branch identifies the path of a line through the components. It distinguishes the copies of a
// line that two sources have read, or that a Fanout has passed to two sinks.
type Branch struct {
	ID    uint32 // stored in queues, so it must be stable across restarts and builds
	depth uint32 // number of Fanouts on the path
}

// NewBranch returns the branch that starts at the source with the given component ID.
func NewBranch(sourceID string) Branch { return Branch{ID: crc32.ChecksumIEEE([]byte(sourceID))} }

// fork returns the branch that leads from b to the sink of a Fanout with the given index. The first
// sink keeps the ID, so adding a second one does not change it.
func (b Branch) fork(index int) Branch {
	const fnvPrime = 16777619
	b.depth++
	if index > 0 {
		b.ID = (b.ID ^ (b.depth<<16 | uint32(index))) * fnvPrime
	}
	return b
}

// A branchSink is a sink of a Fanout with its index.
type branchSink struct {
	Sink
	index int
}

var entryPool = sync.Pool{New: func() any { return new([]Entry) }}

// Append passes on a copy of list with the branch of s.
func (s branchSink) Append(ctx context.Context, list []Entry) error {
	buf := entryPool.Get().(*[]Entry)
	defer entryPool.Put(buf)
	*buf = append((*buf)[:0], list...)
	defer clear(*buf)
	for i := range list {
		(*buf)[i].Branch = list[i].Branch.fork(s.index)
	}
	return s.Sink.Append(ctx, *buf)
}
