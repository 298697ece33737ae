package congestion

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// A Class decides whether a request waits while the limit is reached.
type Class uint8

// The classes of requests.
const (
	Regular Class = iota // never waits
	CatchUp              // waits if its Flow has another request, or has just timed out
	Retry                // follows a timeout, and always waits
)

// A Result is the way in which a request has ended.
type Result uint8

// The results of requests.
const (
	Failed    Result = iota // in a way that says nothing about the load
	Processed               // the receiver has accepted or rejected it
	TimedOut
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

// A Flow is the part of one queue in a Limiter. It is safe for concurrent use.
type Flow struct {
	limiter *Limiter
	waiting atomic.Int64 // calls of Acquire

	// These are guarded by limiter.mu.
	active      int
	hasTimedOut bool // its latest request
}

// NewFlow returns a Flow for one queue.
func (l *Limiter) NewFlow() *Flow { return &Flow{limiter: l} }

// Acquire waits until a request may be sent. After a nil error the caller must call Release.
func (f *Flow) Acquire(ctx context.Context, class Class) error {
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
func (f *Flow) IsWaiting() bool { return f.waiting.Load() > 0 }

func (f *Flow) tryAcquire(class Class) (released <-chan struct{}, ok bool) {
	l := f.limiter
	l.mu.Lock()
	defer l.mu.Unlock()

	isIdleAndHealthy := f.active == 0 && !f.hasTimedOut
	mayWait := class == Retry || (class == CatchUp && !isIdleAndHealthy)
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
func (f *Flow) Release(start time.Time, bytes int, result Result) {
	l := f.limiter
	l.mu.Lock()
	defer l.mu.Unlock()

	r := request{start: start, end: time.Now(), bytes: bytes}
	switch result {
	case Processed:
		l.limit.recordResponse(r)
	case TimedOut:
		l.limit.recordTimeout(r, l.active)
	}

	l.active--
	f.active--
	f.hasTimedOut = result == TimedOut

	if l.released != nil {
		close(l.released)
		l.released = nil
	}
}
