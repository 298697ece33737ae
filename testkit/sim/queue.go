package sim

import (
	"cmp"
	"slices"
	"time"
)

const (
	minBackoff     = 30 * time.Millisecond
	maxBackoff     = 5 * time.Second
	requestTimeout = 30 * time.Second
	requestSamples = 16 // the number of samples at which a request is full
)

// A disk holds the queues of a host. It outlives a process.
type disk struct {
	main   *queue
	guests []*queue
	heads  []byte // from order.Tracker.SaveHeads
	diskState
}

// A record is an entry of a queue.
type record struct {
	samples []*sample
	written time.Time
	barrier time.Time // zero: none
}

// A queue is a FIFO of records, and the state of its delivery.
type queue struct {
	records []record
	sender
}

// A sender is the part of a queue that ends with the process.
type sender struct {
	barrier  time.Time // the latest one of the records that were delivered
	adjacent bool      // the predecessor of the first record was delivered from this queue

	barrierLimit, writtenLimit time.Time // zero: no limit

	inFlight  bool
	sent      time.Time // when the latest request began
	inBackoff bool
	failures  int // consecutive
	attempts  int

	active    time.Time // the latest accepted request, or the end of Retry-After
	throttled bool      // the latest response was 429
	mustWait  bool      // the backoff is a Retry-After
}

// findHead returns the write time of the first record, or the zero time.
func (q *queue) findHead() time.Time {
	if len(q.records) == 0 {
		return time.Time{}
	}
	return q.records[0].written
}

// findBarrier returns the barrier that the first record is behind. The first record after
// opening the queue or after a handover is a barrier itself.
func (q *queue) findBarrier() time.Time {
	switch first := q.records[0]; {
	case !q.adjacent:
		return first.written
	case first.barrier.After(q.barrier):
		return first.barrier
	}
	return q.barrier
}

// isHeldBack reports whether the first record exceeds the limits.
func (q *queue) isHeldBack() bool {
	if len(q.records) == 0 {
		return false
	}
	return exceeds(q.findBarrier(), q.barrierLimit) || exceeds(q.findHead(), q.writtenLimit)
}

func exceeds(t, limit time.Time) bool { return !limit.IsZero() && t.After(limit) }

func (q *queue) contains(s *sample) bool {
	return slices.ContainsFunc(q.records, func(r record) bool { return slices.Contains(r.samples, s) })
}

// buildRequest returns the samples of the first n records. A request never spans a barrier.
func (q *queue) buildRequest() (samples []*sample, n int) {
	barrier := q.findBarrier()
	for _, r := range q.records {
		endsRequest := len(samples) >= requestSamples || r.barrier.After(barrier) || exceeds(r.written, q.writtenLimit)
		if n > 0 && endsRequest {
			break
		}
		samples = append(samples, r.samples...)
		n++
	}
	return samples, n
}

// sendNext sends the next request of q, if the queue may send.
func (wr *writer) sendNext(q *queue) {
	wr.measureWait()

	isBusy := q.inFlight || q.inBackoff || wr.transfer != nil
	if len(q.records) == 0 || isBusy || q.isHeldBack() {
		return
	}

	samples, n := q.buildRequest()
	q.inFlight = true
	q.sent = wr.node.w.now
	q.attempts++
	attempt := q.attempts

	wr.d.postSamples(wr, samples, requestTimeout, func(r response) {
		if q.attempts != attempt {
			return // a handover has cancelled the request
		}

		q.inFlight = false
		q.throttled = r.throttled
		if r.ok || r.retryAfter > 0 {
			q.active = wr.node.clock().Add(r.retryAfter)
		}
		if !r.ok {
			wr.contact.Failed = wr.node.clock()
			wr.contact.Answered = r.answered
			wr.beginBackoff(q, r.retryAfter)
			wr.scheduleUpdate()
			return
		}

		wr.contact.RecordAccepted(wr.node.clock())
		if wr.node.w.trace != nil {
			wr.d.tracef("%s has delivered %s to %s, behind the barrier %s", wr.node.Name,
				wr.d.formatTime(q.findHead()), wr.d.formatTime(q.records[n-1].written), wr.d.formatTime(q.findBarrier()))
		}

		q.barrier = q.findBarrier()
		q.adjacent = true
		q.records = q.records[n:]
		q.failures = 0
		wr.sendNext(q)
	})
}

func (wr *writer) beginBackoff(q *queue, retryAfter time.Duration) {
	attempt := q.attempts
	wr.after(cmp.Or(retryAfter, min(maxBackoff, minBackoff<<min(q.failures, 20))), func() {
		if q.attempts == attempt {
			q.inBackoff = false
			wr.sendNext(q)
		}
	})

	q.inBackoff = true
	q.mustWait = retryAfter > 0
	q.failures++
}

// findActive returns order.Local.Active for the queue.
func (q *queue) findActive(now time.Time) time.Time {
	if q.throttled && q.active.Before(now) {
		return now
	}
	return q.active
}
