package deliver

import (
	"context"
	"sync"
)

// A byteLimiter bounds the bytes of records that wait in lanes. One goroutine takes, any
// number gives back.
type byteLimiter struct {
	mu    sync.Mutex
	used  int64
	limit int64         // 0: none
	freed chan struct{} // signal to take
}

func newByteLimiter(limit int64) byteLimiter {
	return byteLimiter{limit: limit, freed: make(chan struct{}, 1)}
}

// acquire waits until there is room for n bytes; what is larger than the room is
// let in alone. It returns false if ctx is done before that.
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

// release gives n bytes back.
func (r *byteLimiter) release(n int) {
	r.mu.Lock()
	r.used -= int64(n)
	r.mu.Unlock()
	notify(r.freed)
}
