package httpsend

import (
	"sync/atomic"
	"time"
)

const (
	renewEvery    = 5 * time.Minute
	renewFailures = 3 // consecutive attempts
)

// A Renewal decides when a client replaces its connections, so that the receiver's name is looked
// up again. The zero value is ready, and safe for concurrent use.
type Renewal struct {
	last atomic.Pointer[time.Time]
}

// IsDue reports whether to renew before a request that has had the given number of attempts.
func (r *Renewal) IsDue(attempt int) bool {
	last := r.last.Load()
	keepsFailing := attempt%renewFailures == renewFailures-1
	if last != nil && !keepsFailing && time.Since(*last) < renewEvery {
		return false
	}
	return r.last.CompareAndSwap(last, new(time.Now())) && last != nil
}
