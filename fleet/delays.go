package fleet

import (
	"cmp"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/telemetry/status"
)

// A delayTracker remembers since when endpoints fail or are behind. Their delay does not show that
// once they catch up. It is safe for concurrent use.
type delayTracker struct {
	mu     sync.Mutex
	starts map[receiverKey]time.Time
}

type receiverKey struct{ component, url string }

// observeQueues records the state of all endpoints.
func (d *delayTracker) observeQueues(queues []status.Endpoint, now time.Time) {
	d.mu.Lock()
	defer d.mu.Unlock()

	starts := map[receiverKey]time.Time{}
	for _, e := range queues {
		if !e.FailingSince.IsZero() || e.Delay() > maxLag {
			key := receiverKey{e.Component, e.URL}
			starts[key] = cmp.Or(e.FailingSince, d.starts[key], estimateDelayStart(e, now))
		}
	}
	d.starts = starts
}

// setStarts sets the start of each problem of an endpoint, if it is known.
func (d *delayTracker) setStarts(list []NodeProblem) {
	d.mu.Lock()
	defer d.mu.Unlock()

	for i := range list {
		if p := &list[i]; p.Code != condition.TenantsFailing {
			p.Since = cmp.Or(d.starts[receiverKey{p.Component, p.Endpoint}], p.Since)
		}
	}
}

// estimateDelayStart returns since when an endpoint fails or is behind, by its current state.
func estimateDelayStart(e status.Endpoint, now time.Time) time.Time {
	if e.FailingSince.IsZero() && e.Delay() > 0 {
		return now.Add(-e.Delay())
	}
	return e.FailingSince
}
