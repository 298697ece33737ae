package deliver

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A RequestClass decides whether a request waits while the limit is reached.
type RequestClass uint8

// The classes of requests.
const (
	RegularRequest RequestClass = iota // never waits
	CatchUpRequest                     // waits if its LimiterFlow has another request, or has just timed out
	RetryRequest                       // follows a timeout, and always waits
)

// A RequestResult is the way in which a request has ended.
type RequestResult uint8

// The results of requests.
const (
	RequestFailed    RequestResult = iota // in a way that says nothing about the load
	RequestProcessed                      // the receiver has accepted or rejected it
	RequestTimedOut
)

// IsTimeout reports whether err is the timeout of a context or a connection.
func IsTimeout(err error) bool {
	var netErr net.Error
	return errors.Is(err, context.DeadlineExceeded) || (errors.As(err, &netErr) && netErr.Timeout())
}

// A Limiter holds the limit that all queues for one receiver share. The zero value is ready to use, and
// safe for concurrent use.
type Limiter struct {
	mu       sync.Mutex
	limit    limit
	active   int
	released chan struct{} // closed when a request ends; nil without waiters
}

// A LimiterFlow is the part of one queue in a Limiter. It is safe for concurrent use.
type LimiterFlow struct {
	limiter *Limiter
	waiting atomic.Int64 // calls of Acquire

	// These are guarded by limiter.mu.
	active      int
	hasTimedOut bool // its latest request
}

// NewFlow returns a LimiterFlow for one queue.
func (l *Limiter) NewFlow() *LimiterFlow { return &LimiterFlow{limiter: l} }

// Acquire waits until a request may be sent. After a nil error the caller must call Release.
func (f *LimiterFlow) Acquire(ctx context.Context, class RequestClass) error {
	released, ok := f.tryAcquire(class)
	if ok {
		return nil
	}

	f.waiting.Add(1)
	defer f.waiting.Add(-1)

	for !ok {
		select {
		case <-released:
			released, ok = f.tryAcquire(class)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}

// IsWaiting reports whether the limit holds back a request of f.
func (f *LimiterFlow) IsWaiting() bool { return f.waiting.Load() > 0 }

func (f *LimiterFlow) tryAcquire(class RequestClass) (released <-chan struct{}, ok bool) {
	l := f.limiter
	l.mu.Lock()
	defer l.mu.Unlock()

	isIdleAndHealthy := f.active == 0 && !f.hasTimedOut
	mayWait := class == RetryRequest || (class == CatchUpRequest && !isIdleAndHealthy)
	if mayWait && l.limit.isReached(l.active) {
		if l.released == nil {
			l.released = make(chan struct{})
		}
		return l.released, false
	}

	l.active++
	f.active++
	return nil, true
}

// Release ends a request of that many bytes that was sent at start.
func (f *LimiterFlow) Release(start time.Time, bytes int, result RequestResult) {
	l := f.limiter
	l.mu.Lock()
	defer l.mu.Unlock()

	r := request{start: start, end: time.Now(), bytes: bytes}
	switch result {
	case RequestProcessed:
		l.limit.recordResponse(r)
	case RequestTimedOut:
		l.limit.recordTimeout(r, l.active)
	}

	l.active--
	f.active--
	f.hasTimedOut = result == RequestTimedOut

	if l.released != nil {
		close(l.released)
		l.released = nil
	}
}
