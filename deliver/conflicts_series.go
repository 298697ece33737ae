package deliver

import (
	"context"
	"slices"
	"time"
)

// Single series of a group may have a second writer too. They are set apart like other rejected
// series, where their new samples would wait behind the rejected ones. So a lane first tries the
// new samples of all such series in one request. If that is rejected, they are set apart and probed
// (conflicts_probe.go). If it is accepted, the conflict has ended, and the samples that still wait
// are obsolete. If the receiver stores the valid part of a rejected request, nothing needs to wait.
//
// Invariant: only samples that were in a rejected request become obsolete, or up to maxUntried.

// A seriesConflict is the state of a series that was rejected because of a second writer.
type seriesConflict struct {
	unexamined bool // the series was in a request that was rejected with a conflict
	suspected  bool
	untried    bool  // a waiting piece has not been in any request
	walked     bool  // some of the untried pieces were rejected, and others still wait
	obsolete   int64 // the receiver has a newer piece than those up to this time
	since      int64 // when a new piece was first rejected with those of other suspects, Unix ms
	rejected   int64 // when a piece was last rejected alone, Unix ms
}

// trySuspectedSeries sends the new samples of series that are set apart because of a conflict.
// It returns b without them. found is false if there were none.
func (e *Endpoint) trySuspectedSeries(ctx context.Context, b batch, j job) (rest batch, found bool, err error) {
	if !e.apart.mayHaveSuspects() {
		return b, false, nil
	}
	b = e.dropExpired(b)
	fresh, others := e.apart.partitionSuspected(e.cut(b))
	if len(fresh) == 0 {
		return b, false, nil
	}
	a, err := e.postUntilAnswered(ctx, fresh, j.forPart())
	switch {
	case err != nil:
		return b, false, err
	case a.Outcome == Taken:
		e.apart.endConflicts(fresh)
	case a.Outcome == Stored:
	case a.Partial:
		err = e.dropPartlyStored(ctx, fresh, j.forPart(), a)
	default:
		if a.Conflict && len(fresh) > 1 {
			e.apart.earnProbeCredit(fresh, time.Now())
		}
		others = append(others, e.apart.divertTried(fresh, a.Conflict)...)
	}
	return batch{pieces: others}, true, err
}

// dropPartlyStored counts p as rejected with a. The receiver may have stored some series, so one of
// them is sent alone now and then, which ends its conflict if it is accepted again.
func (e *Endpoint) dropPartlyStored(ctx context.Context, p []Piece, j job, a Answer) error {
	if now := time.Now(); len(p) > 1 {
		if i := e.apart.findDue(p, now); i >= 0 && e.apart.budget.spend(now) {
			e.apart.postpone(p[i].Series, now)
			b, err := e.postUntilAnswered(ctx, p[i:i+1], j)
			if err != nil {
				return err
			}
			if b.Outcome == Taken {
				e.apart.endConflicts(p[i : i+1])
				p = slices.Delete(p, i, i+1)
			}
		}
	}
	e.signal.Dropped(e.whole(batch{pieces: p}), a.Code)
	return nil
}

// findDue returns the index of the piece whose series has been due for the longest time, or -1.
func (x *marks) findDue(p []Piece, now time.Time) int {
	x.mu.Lock()
	defer x.mu.Unlock()
	index := -1
	for i, q := range p {
		if m := x.of[q.Series]; m != nil && m.waiting == 0 && !m.next.After(now) {
			index, now = i, m.next
		}
	}
	return index
}

// postpone doubles the time until a series is due again.
func (x *marks) postpone(series uint64, now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	m := x.markLocked(series)
	m.wait = min(2*m.wait, lastAsk)
	m.next = now.Add(m.wait)
}

// noteCause records whether the latest rejection of a series has shown a second writer.
func (x *marks) noteCause(series uint64, conflict bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if m := x.of[series]; m != nil {
		m.conflict.suspected, m.conflict.unexamined, x.suspects = conflict, false, x.suspects || conflict
	}
}

// mayHaveSuspects is a cheap check before records are decoded.
func (x *marks) mayHaveSuspects() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.suspects = x.suspects && x.many > 0
	return x.suspects
}

// partitionSuspected returns the pieces that may pass the waiting ones of their series, and the
// others. Several pieces of a series may not, because a rejection would not concern them all.
func (x *marks) partitionSuspected(p []Piece) (fresh, others []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	fresh, others = partition(p, func(q Piece) bool {
		m := x.of[q.Series]
		if m != nil && m.waiting == 0 {
			m.conflict.untried = false
		}
		return m != nil && m.apart && m.conflict.suspected && !m.conflict.untried
	})
	count := piecesOf(fresh)
	fresh, repeated := partition(fresh, func(q Piece) bool { return count[q.Series] == 1 })
	return fresh, append(others, repeated...)
}

// endConflicts records that the receiver has accepted p ahead of the waiting pieces.
func (x *marks) endConflicts(p []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, q := range p {
		m := x.markLocked(q.Series)
		if m.conflict.obsolete = q.Time; m.apart && m.waiting == 0 {
			m.apart, m.strikes = false, 0
			x.many--
		}
	}
}

// findObsolete returns the time up to which the waiting pieces of a series are obsolete, or 0.
func (x *marks) findObsolete(series uint64) int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.of[series].conflict.obsolete
}
