package deliver

import (
	"context"
	"slices"
	"time"
)

// The receiver rejects the pieces of a contested series up to the time at which the other writer
// stopped. A request for each piece would be too many, so a periodic sweep settles them in two
// steps:
//
//  1. It sends the oldest piece of each series alone. That finds the series that have recovered.
//  2. It sends the other pieces of all series together, in slices of time, and drops the slices
//     that are rejected. Conflicts tend to end together, and then no acceptable piece is lost.
const (
	sweepInterval = 30 * time.Second

	// The first step of a sweep ends at these limits. The next sweep continues with other series.
	maxSweepProbes    = 300
	maxSweepProbeTime = sweepInterval

	sweepSlices = 30 // of the waiting pieces
	minSlice    = time.Second
)

// sweepContested settles the waiting pieces of the contested series.
func (sq *sideQueue) sweepContested(ctx context.Context) {
	if !sq.probeContested(ctx) {
		return
	}

	for {
		hasMore := sq.buffer.n >= maxBuffered
		p := slices.Concat(sq.listContested(sq.buffer)...)
		for _, ofTenant := range splitByTenant(p) {
			if !sq.sendSlices(ctx, ofTenant) {
				return
			}
		}

		if len(p) == 0 || !hasMore {
			return
		}
		sq.fillBuffer()
	}
}

// probeContested is the first step of a sweep. It returns false if the receiver is unavailable.
func (sq *sideQueue) probeContested(ctx context.Context) bool {
	deadline := time.Now().Add(maxSweepProbeTime)
	probes := 0
	for _, p := range sq.listContested(sq.buffer) {
		if probes >= maxSweepProbes || time.Now().After(deadline) {
			break
		}

		s, err := sq.retryPieces(ctx, p[:1:1])
		if err != nil {
			return false
		}
		if len(s.accepted) == 0 {
			probes++
		}

		// Such a receiver stores the recovered series in the second step anyway.
		storesValidPart := len(s.rejected) > 0 && s.rejected[0].response.Partial
		if storesValidPart && !sq.budget.trySpend(time.Now()) {
			break
		}
	}
	return true
}

// sendSlices is the second step of a sweep, for the waiting pieces p. It returns false if the
// receiver is unavailable.
func (sq *sideQueue) sendSlices(ctx context.Context, p []Piece) bool {
	sortByTime(p)
	width := max(minSlice.Milliseconds(), (p[len(p)-1].Time-p[0].Time)/sweepSlices)

	for len(p) > 0 {
		n := 1
		for n < min(len(p), sq.client.maxRequestItems()) && p[n].Time-p[0].Time < width {
			n++
		}

		released, ok := sq.sendSlice(ctx, p[:n:n])
		if !ok {
			return false
		}
		p = slices.DeleteFunc(p[n:], func(q Piece) bool { return released[q.Series] })
	}
	return true
}

// sendSlice sends the oldest pieces of some contested series, and drops them after a conflict. After
// any other response the series are no longer contested, and are returned in released. ok is false
// if the receiver is unavailable.
func (sq *sideQueue) sendSlice(ctx context.Context, p []Piece) (released map[uint64]bool, ok bool) {
	s := sq.newSearch(ctx, p)
	a := s.send(p)
	isUnavailable := a.Outcome == Barred || (a.Outcome == Failed && !a.Broken)
	if isUnavailable {
		return nil, false
	}

	var unsettled []Piece
	switch {
	case a.Conflict:
		sq.codec.dropPieces(p, a.Code)
		sq.removeWaiting(p, time.Now())
	case a.isAccepted():
		released = seriesOf(p)
		sq.releaseSeries(p, time.Now())
	default: // the ordinary retries find the cause
		released = seriesOf(p)
		unsettled = p
		sq.requeueSeries(p, time.Now())
	}

	sq.buffer.removeOldest(p)
	sq.ackSettled(p, unsettled)
	return released, true
}
