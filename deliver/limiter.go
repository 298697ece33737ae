package deliver

import (
	"cmp"
	"context"
	"sync"
	"sync/atomic"

	"github.com/divvy-collector/divvy/base/syncs"
)

const (
	// recordOverhead is the memory of a pending record besides its payload. It matters for tenants,
	// whose records may have one item.
	recordOverhead = 400

	// defaultMaxFlight applies without Config.MaxFlight. It holds about a million samples.
	defaultMaxFlight = 16 << 20
)

// A charge is the share of a record in the limits of a readLimiter.
type charge struct{ bytes, items int64 }

// A readLimiter bounds the records in all lanes together, so a lane that is not served blocks no other
// until the memory is used up. Only one goroutine may call acquire; any may call the other methods.
type readLimiter struct {
	maxBytes int64
	isFull   *atomic.Bool  // set while acquire waits
	freed    chan struct{} // wakes acquire

	mu           sync.Mutex
	used         charge
	ignoresItems bool // until the lanes are empty
}

func newReadLimiter(maxBytes int64, isFull *atomic.Bool) *readLimiter {
	return &readLimiter{maxBytes: cmp.Or(maxBytes, defaultMaxFlight), isFull: isFull, freed: make(chan struct{}, 1)}
}

// acquire waits until there is room for c, and fewer than maxItems are in the lanes. A record that is
// larger than the limit is admitted alone. It returns false if ctx is done first.
func (l *readLimiter) acquire(ctx context.Context, c charge, maxItems int64) bool {
	defer l.isFull.Store(false)

	for !l.tryAcquire(c, maxItems) {
		l.isFull.Store(true)
		select {
		case <-l.freed:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func (l *readLimiter) tryAcquire(c charge, maxItems int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	hasEnough := l.used.items >= maxItems && !l.ignoresItems
	lacksRoom := l.used.bytes+c.bytes > l.maxBytes
	if l.used.bytes > 0 && (hasEnough || lacksRoom) {
		return false
	}

	l.used.bytes += c.bytes
	l.used.items += c.items
	return true
}

// release undoes acquire for the records of list.
func (l *readLimiter) release(list []queuedRecord) {
	l.mu.Lock()
	defer l.mu.Unlock()

	for _, rec := range list {
		l.used.bytes -= rec.charge.bytes
		l.used.items -= rec.charge.items
	}
	l.ignoresItems = l.ignoresItems && l.used.bytes > 0
	syncs.Notify(l.freed)
}

// ignoreItems lets the reader use all its memory.
func (l *readLimiter) ignoreItems() {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.ignoresItems = true
	syncs.Notify(l.freed)
}
