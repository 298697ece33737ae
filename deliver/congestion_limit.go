package deliver

import "time"

const (
	// A proxy that reports a timeout sooner than minTimeout has not waited for the request.
	minTimeout = 500 * time.Millisecond

	// holdTimeouts is the time for which a halved limit stays, in timeouts. On a link that is still
	// full, finding it again wastes three or four.
	holdTimeouts = 30

	// On a full link, the requests that succeed take nearly as long as those that time out. A response
	// that is healthyFactor times as fast points to another cause.
	healthyFactor = 2

	// A response that is spareFactor times as fast as the timeout raises a held limit. The factor is large,
	// because the last requests of a window have the link to themselves.
	spareFactor = 30

	// These shares of the bytes may time out without a reduction. Only a collapse starts a limit, since
	// half of them time out at any concurrency if one of two servers hangs. After that, the link is the
	// likely cause, and the share is small because a request that times out may arrive twice.
	wasteWithoutLimit = 0.75
	wasteWithLimit    = 0.05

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
	heldUntil time.Time // zero until the limit is halved

	lastTimeout  request
	lastResponse request
	recent       tally
}

func (l *limit) isReached(active int) bool { return l.requests > 0 && active >= l.requests }

// recordTimeout records a request that has timed out. active includes it.
func (l *limit) recordTimeout(r request, active int) {
	// A request from before a reduction says nothing about the new limit.
	if r.duration() < minTimeout || l.reducedAt.After(r.start) {
		return
	}

	l.lastTimeout = r
	l.recent.advance(r.end, r.duration())
	l.recent.timedOut += float64(r.bytes)

	hasResponse := l.lastResponse.end.After(r.start)
	switch {
	case hasResponse && l.lastResponse.isFaster(r, healthyFactor):
		// One tenant or server hangs, and fewer requests would only deliver less.
	case !hasResponse && active == 1:
		l.remove() // no other request is in progress, so a lower concurrency cannot help
	case l.recent.wastesLessThan(l.toleratedWaste()):
		// A slow receiver exceeds the timeout now and then, at any concurrency.
	case l.requests == 0:
		l.requests = 1
		l.reducedAt = r.end
	default:
		l.halve(r, active)
	}
}

func (l *limit) halve(r request, active int) {
	l.requests = max(1, min(l.requests, active)/2)
	l.reducedAt = r.end

	// A hold is not extended. Otherwise timeouts with another cause would keep the limit low for good.
	if l.heldUntil.IsZero() {
		l.heldUntil = r.end.Add(holdTimeouts * r.duration())
	}
}

// recordResponse records a request that the receiver has processed.
func (l *limit) recordResponse(r request) {
	l.lastResponse = r
	l.recent.advance(r.end, max(r.duration(), l.lastTimeout.duration()))
	l.recent.processed += float64(r.bytes)

	if l.requests == 0 {
		return
	}

	isHeld := !l.heldUntil.IsZero()
	if !isHeld || r.isFaster(l.lastTimeout, spareFactor) {
		l.requests++
	}

	hasExpired := isHeld && r.end.After(l.heldUntil)
	if hasExpired || l.requests > maxLimit {
		l.remove()
	}
}

func (l *limit) toleratedWaste() float64 {
	if l.requests == 0 {
		return wasteWithoutLimit
	}
	return wasteWithLimit
}

func (l *limit) remove() {
	l.requests = 0
	l.heldUntil = time.Time{}
}
