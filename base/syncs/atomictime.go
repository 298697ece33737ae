package syncs

import (
	"sync/atomic"
	"time"
)

// This file shares a time between goroutines. Unlike a number of nanoseconds it keeps the
// monotonic reading, so a step of the wall clock does not change its age.

// An AtomicTime holds a time.Time, initially the zero time. It is safe for concurrent use.
type AtomicTime struct{ p atomic.Pointer[time.Time] }

// Store replaces the time.
func (t *AtomicTime) Store(at time.Time) { t.p.Store(&at) }

// Load returns the time.
func (t *AtomicTime) Load() time.Time {
	if at := t.p.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

// StoreIfOlder stores the current time if the stored one is zero or at least that old, and reports
// whether it did. Of concurrent callers only one succeeds.
func (t *AtomicTime) StoreIfOlder(age time.Duration) bool {
	last := t.p.Load()
	if last != nil && time.Since(*last) < age {
		return false
	}
	return t.p.CompareAndSwap(last, new(time.Now()))
}
