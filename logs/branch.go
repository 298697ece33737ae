package logs

import (
	"context"
	"hash/crc32"
	"sync"
)

// A Branch identifies the path of a line through the components. It distinguishes the copies of a
// line that two sources have read, or that a Fanout has passed to two sinks. Queues store it, so it
// must be stable across restarts and builds.
type Branch uint32

// NewBranch returns the branch that starts at the component with the given ID.
func NewBranch(componentID string) Branch { return Branch(crc32.ChecksumIEEE([]byte(componentID))) }

// appendBranch returns the branch that consists of b and then next.
func (b Branch) appendBranch(next Branch) Branch {
	const fnvPrime = 16777619
	return (b ^ next) * fnvPrime
}

// WithBranch returns a sink that appends to s, and adds the ID of its component to the Branch of
// each entry. Each of several sinks of a Fanout needs it. Results for equal arguments are equal.
func WithBranch(s Sink, componentID string) Sink { return branchSink{s, NewBranch(componentID)} }

type branchSink struct {
	next   Sink
	branch Branch
}

var entryPool = sync.Pool{New: func() any { return new([]Entry) }}

// Append passes on a copy of list with the branch of s.
func (s branchSink) Append(ctx context.Context, list []Entry) error {
	buf := entryPool.Get().(*[]Entry)
	defer entryPool.Put(buf)

	*buf = append((*buf)[:0], list...)
	defer clear(*buf)
	for i := range list {
		(*buf)[i].Branch = list[i].Branch.appendBranch(s.branch)
	}

	return s.next.Append(ctx, *buf)
}

// Delivered implements Deliverer.
func (s branchSink) Delivered(ctx context.Context) error { return Delivered(ctx, s.next) }
