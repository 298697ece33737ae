package congestion

import (
	"context"
	"errors"
	"net"
	"sync"
	"time"
)

// A Class decides whether a request waits while the limit is reached.
type Class uint8

// The classes of requests.
const (
	Regular Class = iota // never waits
	CatchUp              // waits while its Flow has another request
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
	active  int // guarded by limiter.mu
}

// NewFlow returns a Flow for one queue.
func (l *Limiter) NewFlow() *Flow { return &Flow{limiter: l} }

// Acquire waits until a request may be sent. After a nil error the caller must call Release.
func (f *Flow) Acquire(ctx context.Context, class Class) error {
	for {
		released, ok := f.tryAcquire(class)
		if ok {
			return nil
		}

		select {
		case <-released:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

func (f *Flow) tryAcquire(class Class) (released <-chan struct{}, ok bool) {
	l := f.limiter
	l.mu.Lock()
	defer l.mu.Unlock()

	mayWait := class == Retry || (class == CatchUp && f.active > 0)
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

// Release ends a request that was sent at start.
func (f *Flow) Release(start time.Time, result Result) {
	l := f.limiter
	l.mu.Lock()
	defer l.mu.Unlock()

	switch result {
	case Processed:
		l.limit.recordResponse(start, time.Now())
	case TimedOut:
		l.limit.recordTimeout(start, time.Now(), l.active)
	}

	l.active--
	f.active--
	if l.released != nil {
		close(l.released)
		l.released = nil
	}
}
