package httpsend

import (
	"time"

	"github.com/divvy-collector/divvy/internal/base/atomictime"
)

const (
	renewEvery    = 5 * time.Minute
	renewFailures = 3 // consecutive attempts
)

// A Renewal decides when a client replaces its connections, so that the receiver's name is looked
// up again. The zero value is ready, and safe for concurrent use.
type Renewal struct {
	last atomictime.Time
}

// IsDue reports whether to renew before a request that has had the given number of attempts.
func (r *Renewal) IsDue(attempt int) bool {
	minAge := renewEvery
	if attempt%renewFailures == renewFailures-1 {
		minAge = 0
	}

	isFirst := r.last.Load().IsZero()
	return r.last.StoreIfOlder(minAge) && !isFirst
}
