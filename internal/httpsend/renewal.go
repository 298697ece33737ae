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
	last atomic.Int64 // Unix ns
}

// IsDue reports whether to renew before a request that has had the given number of attempts.
func (r *Renewal) IsDue(attempt int) bool {
	last, now := r.last.Load(), time.Now().UnixNano()
	if attempt%renewFailures != renewFailures-1 && now-last < int64(renewEvery) {
		return false
	}
	return r.last.CompareAndSwap(last, now) && last != 0
}
