package writer

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/deliver/order"
)

// A guest queue may end with an item that makes the receiver fail. Within that queue this cannot be
// distinguished from an outage, and the other queues would wait for it forever. They therefore
// treat it like an inactive peer: after order.Policy.PeerTimeout they bypass it as a trial, which
// becomes final when the receiver accepts one of their requests.

// queueProgress tracks the delivery of one local queue for its coordinator.
type queueProgress struct {
	failed  syncs.AtomicTime // latest failure
	suspect atomic.Bool      // that failure may be due to the content of the request

	active    syncs.AtomicTime               // see order.Local.Active
	throttled atomic.Bool                    // the latest response was a rate limit
	latest    atomic.Pointer[order.Response] // nil: none

	accepted syncs.AtomicTime // the latest accepted request
	trials   atomic.Int32     // requests that were quarantined since

	failsAlone atomic.Bool // the queue is that of a tenant, whose failure is its own

	// These fields belong to the coordinator.
	head     time.Time
	since    time.Time // when the head last changed or had to wait
	bypassed time.Time // start of the trial; zero: none
}

// recordActivity records whether a response has accepted a request, or asks the queue to wait.
func (p *queueProgress) recordActivity(a deliver.Answer) {
	isFailure := a.Outcome == deliver.Failed || a.Outcome == deliver.Barred
	if !isFailure || a.RetryAfter > 0 {
		p.active.Store(time.Now().Add(a.RetryAfter))
	}
	p.throttled.Store(isFailure && a.Throttled)
}

// findActive returns order.Local.Active for the queue.
func (p *queueProgress) findActive(now time.Time) time.Time {
	active := p.active.Load()
	if p.throttled.Load() && active.Before(now) {
		return now
	}
	return active
}

// recordResult records a response, and reports whether it was a failure.
func (p *queueProgress) recordResult(a deliver.Answer) (failed bool) {
	if a.Outcome == deliver.Taken || a.Outcome == deliver.Stored {
		p.accepted.Store(time.Now())
		p.trials.Store(0)
	}
	if !isRetried(a) {
		return false
	}

	p.suspect.Store(a.Broken || a.Outcome == deliver.Refused)
	p.failed.Store(time.Now())
	return true
}

// updateBypass starts or ends a trial, and reports whether the other queues may bypass r. head is
// the time of the oldest undelivered item of r.
func updateBypass(r *queueRunner, head time.Time, all []*queueRunner, l order.Local, now time.Time) bool {
	p := &r.progress
	failedInTrial := func(other *queueRunner) bool {
		return other != r && other.progress.failed.Load().After(p.bypassed)
	}
	hasFreshFailure := p.suspect.Load() && now.Sub(p.failed.Load()) < order.FreshFailure

	switch {
	case r.role != guestRole || !head.Equal(p.head) || r.IsHeldBack():
		p.head = head
		p.since = now
		p.bypassed = time.Time{}
	case !p.bypassed.IsZero():
		// If the other queues only fail too, the receiver is down, and they must not overtake
		// r when it recovers.
		if l.Accepted.Before(p.bypassed) && slices.ContainsFunc(all, failedInTrial) {
			p.since = now
			p.bypassed = time.Time{}
		}
	case now.Sub(p.since) >= l.PeerTimeout && hasFreshFailure:
		p.bypassed = now
	}
	return !p.bypassed.IsZero()
}
