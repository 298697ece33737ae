package member

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/schedule"
)

// A liveness tracks whether this node is running, stalled or finished.
type liveness struct {
	loop     *schedule.Lease // renewed by each tick of the main loop
	lease    *schedule.Lease // of the components; renewed by each tick that permits serving
	departed chan struct{}   // closed when the last slot was served
	done     chan struct{}   // closed when Run returns
}

func newLiveness(stall time.Duration) *liveness {
	return &liveness{
		loop:     schedule.NewLease(stall, time.Now()),
		lease:    schedule.NewLease(stall, time.Now()),
		departed: make(chan struct{}),
		done:     make(chan struct{}),
	}
}

// renew records a tick with the results of [roster.Roster.Permit].
func (l *liveness) renew(now time.Time, mayServe bool, ignoredPause time.Duration) {
	l.loop.RenewFor(now, ignoredPause)
	if mayServe {
		l.lease.RenewFor(now, ignoredPause)
	}
}

// markDeparted records that the last slot was served, and reports whether this is the first call.
// Only the main loop may call it.
func (l *liveness) markDeparted() bool {
	select {
	case <-l.departed:
		return false
	default:
		close(l.departed)
		return true
	}
}

// isStalled reports whether the loop has not run for too long: the process was paused or starved,
// or the machine was suspended, which only the wall clock shows. The roster may then be far out of
// date.
func (l *liveness) isStalled() bool { return l.loop.Lapsed(time.Now()) }

// hasEnded reports whether this node has left the cluster or Run has returned.
func (l *liveness) hasEnded() bool {
	select {
	case <-l.departed:
	case <-l.done:
	default:
		return false
	}
	return true
}
