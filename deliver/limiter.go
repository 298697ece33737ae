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
func (l *byteLimiter) acquire(ctx context.Context, n int) bool {
	for !l.tryAcquire(int64(n)) {
		select {
		case <-l.freed:
		case <-ctx.Done():
			return false
		}
	}
	return true
}

func (l *byteLimiter) tryAcquire(n int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()

	if l.limit > 0 && l.used > 0 && l.used+n > l.limit {
		return false
	}
	l.used += n
	return true
}

// release frees n bytes.
func (l *byteLimiter) release(n int) {
	l.mu.Lock()
	l.used -= int64(n)
	l.mu.Unlock()
	notify(l.freed)
}
