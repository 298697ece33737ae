package deliver

import (
	"context"
	"sync"
)

// A byteLimiter bounds the bytes of records that wait in lanes. Only one goroutine may call
// acquire; any may call release.
type byteLimiter struct {
	mu    sync.Mutex
	used  int64
	limit int64         // 0: none
	freed chan struct{} // wakes acquire
}

func newByteLimiter(limit int64) byteLimiter {
	return byteLimiter{limit: limit, freed: make(chan struct{}, 1)}
}

// acquire waits until n bytes are available. A record larger than the limit is admitted alone. It
// returns false if ctx is done first.
func (r *byteLimiter) acquire(ctx context.Context, n int) bool {
	for !r.tryAcquire(int64(n)) {
		select {
		case <-r.freed:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func (r *byteLimiter) tryAcquire(n int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.limit > 0 && r.used > 0 && r.used+n > r.limit {
		return false
	}
	r.used += n
	return true
}

// release frees n bytes.
func (r *byteLimiter) release(n int) {
	r.mu.Lock()
	r.used -= int64(n)
	r.mu.Unlock()
	notify(r.freed)
}
