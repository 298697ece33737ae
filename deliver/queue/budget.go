package queue

import (
	"cmp"
	"maps"
	"slices"
	"sync"
)

// defaultMaxBytes is the default cap of a Queue or a Budget.
const defaultMaxBytes = 10 << 30

// A Budget caps the disk space of several Logs together. Above the cap the largest Logs drop
// their oldest segments: a Queue that writes does so at once, the others within a second.
// A Budget is safe for concurrent use.
type Budget struct {
	mu    sync.Mutex
	limit int64
	used  int64 // the sum of sizes
	sizes map[*retention]int64
}

// NewBudget returns a Budget of maxBytes, or of 10 GiB if that is 0.
func NewBudget(maxBytes int64) *Budget {
	b := &Budget{sizes: map[*retention]int64{}}
	b.SetLimit(maxBytes)
	return b
}

// SetLimit replaces the cap; 0 is 10 GiB.
func (b *Budget) SetLimit(maxBytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.limit = cmp.Or(maxBytes, defaultMaxBytes)
}

// Limit returns the cap.
func (b *Budget) Limit() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.limit
}

// Free returns the number of bytes that can be written before a segment is dropped.
func (b *Budget) Free() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.limit - b.used
}

// sizeLimits are the current limits of one Queue, in bytes.
type sizeLimits struct {
	total, segment int64
	tight          bool // the budget is nearly used up
}

// reserveBytes records that the Queue of r needs size bytes, and returns its limits.
func (b *Budget) reserveBytes(r *retention, size int64) sizeLimits {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.used += size - b.sizes[r]
	b.sizes[r] = size

	// Open segments cannot be dropped, so together they get an eighth of the cap.
	lim := sizeLimits{
		total:   b.limit,
		segment: b.limit / 8 / int64(len(b.sizes)),
		tight:   b.used > b.limit-b.limit/8,
	}
	if b.used > b.limit {
		lim.total = computeFairShare(slices.Sorted(maps.Values(b.sizes)), b.limit)
	}
	return lim
}

// removeQueue removes a closed Queue.
func (b *Budget) removeQueue(r *retention) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.used -= b.sizes[r]
	delete(b.sizes, r)
}

// computeFairShare returns the largest cap per size with which the ascending sizes fit into limit.
func computeFairShare(sizes []int64, limit int64) int64 {
	left := limit
	for i, size := range sizes {
		if share := left / int64(len(sizes)-i); size > share {
			return share
		}
		left -= size
	}
	return limit
}
