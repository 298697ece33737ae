package congestion

import "time"

const (
	// A proxy that reports a timeout sooner than minTimeout has not waited for the request.
	minTimeout = 500 * time.Millisecond

	// holdTimeouts is the time for which a halved limit stays, in timeouts. Each trial of a higher limit
	// wastes two or three.
	holdTimeouts = 30

	// On a full link, the requests that succeed take nearly as long as those that time out. A response
	// that is healthyFactor times as fast points to another cause.
	healthyFactor = 2

	// A response that is spareFactor times as fast as the timeout raises a held limit. The factor is large,
	// because the last requests of a window have the link to themselves.
	spareFactor = 30

	// maxLimit is the most requests of one queue. A limit that grows beyond it is removed.
	maxLimit = 256
)

// A request is one that has ended.
type request struct {
	start, end time.Time
	bytes      int
}

func (r request) duration() time.Duration { return r.end.Sub(r.start) }

// isFaster reports whether r would be factor times as fast as other, even with the size of other. Small
// requests pass a full link too, so their latency alone says nothing.
func (r request) isFaster(other request, factor float64) bool {
	growth := max(1, float64(other.bytes)/float64(max(1, r.bytes)))
	return r.duration().Seconds()*growth*factor < other.duration().Seconds()
}

// A limit derives the number of concurrent requests from their results. The zero value allows any.
type limit struct {
	requests  int // 0: any number
	reducedAt time.Time
	heldUntil time.Time

	lastTimeout  request
	lastResponse request
}

func (l *limit) isReached(active int) bool { return l.requests > 0 && active >= l.requests }

// recordTimeout records a request that has timed out. active includes it.
func (l *limit) recordTimeout(r request, active int) {
	// A request from before a reduction says nothing about the new limit.
	if r.duration() < minTimeout || l.reducedAt.After(r.start) {
		return
	}

	l.lastTimeout = r
	hasResponse := l.lastResponse.end.After(r.start)

	switch {
	case hasResponse && l.lastResponse.isFaster(r, healthyFactor):
		// One tenant or server hangs, and fewer requests would only deliver less.
	case !hasResponse && active == 1:
		l.heldUntil = time.Time{} // an outage, which must not slow down the catch-up after it
	case l.requests == 0:
		l.requests = 1
		l.reducedAt = r.end
	default:
		l.requests = max(1, min(l.requests, active)/2)
		l.reducedAt = r.end
		l.heldUntil = r.end.Add(holdTimeouts * r.duration())
	}
}

// recordResponse records a request that the receiver has processed.
func (l *limit) recordResponse(r request) {
	l.lastResponse = r

	isHeld := r.end.Before(l.heldUntil) && !r.isFaster(l.lastTimeout, spareFactor)
	if l.requests == 0 || isHeld {
		return
	}

	l.requests++
	if l.requests > maxLimit {
		l.requests = 0
		l.heldUntil = time.Time{}
	}
}
