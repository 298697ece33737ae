package congestion

import "time"

const (
	// A proxy that reports a timeout sooner than minTimeout has not waited for the request.
	minTimeout = 500 * time.Millisecond

	// holdTimeouts is the time for which a halved limit stays, in timeouts. Each trial of a higher limit
	// wastes two or three.
	holdTimeouts = 30

	// A response within 1/quickDivisor of the timeout shows spare capacity. With a smaller divisor, small
	// requests would raise the limit on a full link.
	quickDivisor = 30

	// maxLimit is the most requests of one queue. A limit that grows beyond it is removed.
	maxLimit = 256
)

// A limit derives the number of concurrent requests from their results. The zero value allows any.
type limit struct {
	requests  int           // 0: any number
	timeout   time.Duration // of the latest request that has timed out
	reducedAt time.Time
	heldUntil time.Time

	respondedAt time.Time
	latency     time.Duration // of the response at respondedAt
}

func (l *limit) isReached(active int) bool { return l.requests > 0 && active >= l.requests }

// recordTimeout records a request that has timed out at now. active includes that request.
func (l *limit) recordTimeout(start, now time.Time, active int) {
	// A request from before a reduction says nothing about the new limit.
	elapsed := now.Sub(start)
	if elapsed < minTimeout || l.reducedAt.After(start) {
		return
	}

	l.timeout = elapsed
	hasResponse := l.respondedAt.After(start)

	switch {
	case hasResponse && l.latency < elapsed/2:
		// One tenant or server hangs, and fewer requests would only deliver less.
	case !hasResponse && active == 1:
		l.heldUntil = time.Time{} // an outage, which must not slow down the catch-up after it
	case l.requests == 0:
		l.requests = 1
		l.reducedAt = now
	default:
		l.requests = max(1, min(l.requests, active)/2)
		l.reducedAt = now
		l.heldUntil = now.Add(holdTimeouts * elapsed)
	}
}

// recordResponse records a request that the receiver has processed at now.
func (l *limit) recordResponse(start, now time.Time) {
	l.respondedAt = now
	l.latency = now.Sub(start)

	isQuick := l.latency < l.timeout/quickDivisor
	isHeld := now.Before(l.heldUntil) && !isQuick
	if l.requests == 0 || isHeld {
		return
	}

	l.requests++
	if l.requests > maxLimit {
		l.requests = 0
		l.heldUntil = time.Time{}
	}
}
