package member

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
)

const (
	// minRejectionTime is how long a host must have been rejected to be reported. A single request, or
	// the skew of a rotation, is no fault.
	minRejectionTime = 10 * time.Second

	// maxRejectedHosts bounds the tracked hosts, because any client can be rejected.
	maxRejectedHosts = 100
)

// A rejectionTracker remembers the hosts whose secret or certificate this node rejects. It is safe for
// concurrent use.
type rejectionTracker struct {
	mu     sync.Mutex
	byHost map[string]rejectedHost
}

type rejectedHost struct {
	first, last time.Time
	reason      error
}

// record records that a request from addr was rejected.
func (t *rejectionTracker) record(addr string, reason error, now time.Time) {
	host, _, _ := net.SplitHostPort(addr)

	t.mu.Lock()
	defer t.mu.Unlock()

	t.expireLocked(now)
	if t.byHost == nil {
		t.byHost = map[string]rejectedHost{}
	}

	previous, isKnown := t.byHost[host]
	if isKnown || len(t.byHost) < maxRejectedHosts {
		t.byHost[host] = rejectedHost{first: cmp.Or(previous.first, now), last: now, reason: reason}
	}
}

// list returns a condition for each host that is rejected repeatedly.
func (t *rejectionTracker) list(now time.Time) (list []condition.Condition) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.expireLocked(now)
	for _, host := range slices.Sorted(maps.Keys(t.byHost)) {
		if r := t.byHost[host]; r.last.Sub(r.first) >= minRejectionTime {
			list = append(list, condition.Condition{
				Code:     condition.PeerRejected,
				Endpoint: host,
				Since:    r.first,
				Detail:   fmt.Sprintf("a peer at %s is rejected: %.300s", host, r.reason),
			})
		}
	}
	return list
}

// expireLocked forgets the hosts without a recent rejection. The caller must hold mu.
func (t *rejectionTracker) expireLocked(now time.Time) {
	maps.DeleteFunc(t.byHost, func(_ string, r rejectedHost) bool { return now.Sub(r.last) >= condition.EventPeriod })
}
