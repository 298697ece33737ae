package schedule

import (
	"sync"
	"time"
)

// A Lease allows clocks to act on this process's View for as long as the membership layer renews
// it. It lapses while the process is suspended, because other nodes may take over its slots. The
// membership layer then finds out whether they have, withdraws if so, and only then renews the lease.
//
//	renew   renew   renew ─── stopped ───┐ lapsed │ checked, renewed
//	───────use─use──────use──────────────┴────────┴──────use────────► time
//	                     └ Served: no later slot was served here
//
// A Lease is safe for concurrent use. A nil Lease, for a node without peers, never lapses.
type Lease struct {
	timeout time.Duration

	mu      sync.Mutex
	renewed time.Time     // with its monotonic reading
	length  time.Duration // of the last renewal; at least timeout
	used    time.Time     // slots until then were served
}

// NewLease returns a lease that lapses unless it is renewed within timeout.
func NewLease(timeout time.Duration, now time.Time) *Lease {
	return &Lease{timeout: timeout, renewed: now, length: timeout}
}

// Renew records that the View of this process is up to date.
func (l *Lease) Renew(now time.Time) { l.RenewFor(now, 0) }

// RenewFor is like Renew, but the lease lasts for length if that exceeds its timeout.
func (l *Lease) RenewFor(now time.Time, length time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.renewed = now
	l.length = max(length, l.timeout)

	// A use cannot be more than the timeout ahead of a renewal, unless the wall clock has stepped back.
	// Served would then cover the slots of a later pause, and no peer would take them over.
	if l.used.Sub(now) > l.timeout {
		l.used = time.Time{}
	}
}

// Lapsed reports whether the timeout has passed since the last renewal, by the monotonic clock or
// by the wall clock, which keeps running while a machine sleeps. A step of the wall clock counts as
// such a sleep.
func (l *Lease) Lapsed(now time.Time) bool {
	if l == nil {
		return false
	}

	l.mu.Lock()
	defer l.mu.Unlock()
	return l.lapsedLocked(now)
}

func (l *Lease) lapsedLocked(now time.Time) bool {
	return now.Sub(l.renewed).Abs() > l.length || MeasureStep(l.renewed, now).Abs() > l.timeout
}

// MeasureStep returns how much further the wall clock has advanced than the monotonic clock between
// two readings. It is 0 unless both are from time.Now.
func MeasureStep(from, to time.Time) time.Duration {
	return to.Round(0).Sub(from.Round(0)) - to.Sub(from)
}

// Use records that slots up to now are being served. If the lease has lapsed it returns false, and
// the caller must not serve them.
func (l *Lease) Use(now time.Time) bool {
	if l == nil {
		return true
	}

	l.mu.Lock()
	defer l.mu.Unlock()

	// The check and the update share the lock, so Served covers every slot that a caller was
	// allowed to serve.
	if l.lapsedLocked(now) {
		return false
	}

	now = now.Round(0)
	if now.After(l.used) {
		l.used = now
	}
	return true
}

// Served returns the wall clock's time up to which slots were served here,
// which is at least when the lease was last renewed. It stays the same while
// the lease has lapsed.
func (l *Lease) Served() time.Time {
	l.mu.Lock()
	defer l.mu.Unlock()

	if renewed := l.renewed.Round(0); renewed.After(l.used) {
		return renewed
	}
	return l.used
}
