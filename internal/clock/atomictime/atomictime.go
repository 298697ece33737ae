// Package atomictime shares a time between goroutines. Unlike a number of nanoseconds it keeps the
// monotonic reading, so a step of the wall clock does not change its age.
package atomictime

import (
	"sync/atomic"
	"time"
)

// A Time holds a time.Time, initially the zero time. It is safe for concurrent use.
type Time struct{ p atomic.Pointer[time.Time] }

// Store replaces the time.
func (t *Time) Store(at time.Time) { t.p.Store(&at) }

// Load returns the time.
func (t *Time) Load() time.Time {
	if at := t.p.Load(); at != nil {
		return *at
	}
	return time.Time{}
}
