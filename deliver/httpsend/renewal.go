package httpsend

import (
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
)

const (
	renewEvery    = 5 * time.Minute
	renewFailures = 3 // consecutive attempts
)

// A Renewal decides when a client replaces its connections, so that the receiver's name is looked
// up again. The zero value is ready, and safe for concurrent use.
type Renewal struct {
	last syncs.AtomicTime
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

// renewedConnections is the number of connections that a RequestRenewal closes. An exporter usually
// has fewer.
const renewedConnections = 32

// A RequestRenewal is a Renewal for a transport that hides its connections, like the Collector's:
// the next requests close theirs. The zero value is ready, and safe for concurrent use.
type RequestRenewal struct {
	renewal Renewal
	closing atomic.Int32 // requests that are still to close their connections
}

// ShouldClose returns the value of http.Request.Close for the next request.
func (r *RequestRenewal) ShouldClose() bool {
	if r.renewal.IsDue(0) {
		r.closing.Store(renewedConnections)
	}
	return r.closing.Load() > 0 && r.closing.Add(-1) >= 0
}

// RecordFailure makes the next request close its connection.
func (r *RequestRenewal) RecordFailure() { r.closing.Store(max(1, r.closing.Load())) }
