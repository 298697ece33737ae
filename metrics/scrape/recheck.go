package scrape

import "time"

// A recheckTimer calls a function at the earliest of the times that it is armed for. It advances the
// handovers between the rounds of the clock. It is guarded by the pool's mu.
type recheckTimer struct {
	recheck func()      // runs in its own goroutine, and must call markFired
	timer   *time.Timer // nil: it was never needed
	at      time.Time   // zero: timer is not armed
}

// arm schedules the call for a time, unless it is due earlier.
func (r *recheckTimer) arm(at time.Time) {
	if !r.at.IsZero() && !at.Before(r.at) {
		return
	}

	r.at = at
	if r.timer == nil {
		r.timer = time.AfterFunc(time.Until(at), r.recheck)
		return
	}
	r.timer.Reset(time.Until(at))
}

// markFired records that the scheduled call has begun.
func (r *recheckTimer) markFired() { r.at = time.Time{} }

func (r *recheckTimer) stop() {
	if r.timer != nil {
		r.timer.Stop()
	}
}
