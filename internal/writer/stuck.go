package writer

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/deliver"
	"github.com/divvy-collector/divvy/internal/order"
)

// A guest queue may end with an item that makes the receiver fail. Within that queue this cannot be
// distinguished from an outage, and the other queues would wait for it forever. They therefore
// bypass it as a trial, which becomes final when the receiver accepts one of their requests.
const (
	stuckFactor = 4 // times order.Policy.PeerTimeout, but at most maxStuck
	maxStuck    = 10 * time.Minute

	// freshFailure is the age of a failure up to which a trial may begin. An outage that ended
	// since would let newer samples overtake.
	freshFailure = 200 * time.Millisecond
)

// queueProgress tracks the delivery of one local queue for its coordinator.
type queueProgress struct {
	failed  atomic.Int64 // latest failure, Unix ns
	suspect atomic.Bool  // that failure may be due to the content of the request

	// These fields belong to the coordinator.
	head     time.Time
	since    time.Time // when the head last changed or had to wait
	bypassed time.Time // start of the trial; zero: none
}

// recordResult records a response, and reports whether it was a failure.
func (p *queueProgress) recordResult(a deliver.Answer) (failed bool) {
	unexplained := a.Outcome == deliver.Refused && a.Blame == deliver.Unnamed
	if a.Outcome != deliver.Failed && a.Outcome != deliver.Barred && !unexplained {
		return false
	}
	p.suspect.Store(a.Broken || unexplained)
	p.failed.Store(time.Now().UnixNano())
	return true
}

// updateBypass starts or ends a trial, and reports whether the other queues may bypass r. head is
// the time of the oldest undelivered item of r.
func updateBypass(r *queueRunner, head time.Time, all []*queueRunner, l order.Local, now time.Time) bool {
	p := &r.progress
	failedInTrial := func(other *queueRunner) bool {
		return other != r && other.progress.failed.Load() > p.bypassed.UnixNano()
	}
	switch {
	case r.role != guestRole || !head.Equal(p.head) || r.IsHeldBack():
		p.head, p.since, p.bypassed = head, now, time.Time{}
	case !p.bypassed.IsZero():
		if l.Accepted.Before(p.bypassed) && slices.ContainsFunc(all, failedInTrial) {
			p.since, p.bypassed = now, time.Time{}
		}
	case now.Sub(p.since) >= min(stuckFactor*l.PeerTimeout, maxStuck) && p.suspect.Load() && now.Sub(time.Unix(0, p.failed.Load())) < freshFailure:
		p.bypassed = now
	}
	return !p.bypassed.IsZero()
}
