package deliver

import (
	"context"
	"slices"
	"time"
)

// Single series of a group may have a second writer too. They are diverted like other rejected
// series, so their new samples would wait behind the rejected ones. A lane therefore first tries
// the new samples of all such series in one request. If that is rejected, they are diverted and
// probed (conflicts_probe.go). If it is accepted, the conflict has ended, and the samples that
// still wait are obsolete. If the receiver stores the valid part of a rejected request, no sample
// needs to wait.
//
// Invariant: only samples that were in a rejected request become obsolete, or up to maxUntried.

// A seriesConflict is the state of a series that was rejected because of a second writer.
type seriesConflict struct {
	unexamined bool // the series was in a request that was rejected with a conflict
	suspected  bool
	untried    bool  // a waiting piece has not been in any request
	walked     bool  // some of the untried pieces were rejected, and others still wait
	partial    bool  // the receiver stores the valid part of a rejected request
	obsolete   int64 // pieces up to this time are older than the receiver's newest
	since      int64 // when a new piece was first rejected together with other suspects, Unix ms
	rejected   int64 // when a piece was last rejected alone, Unix ms
}

// trySuspectedSeries sends the new samples of series that were diverted because of a conflict. It
// returns b without them. found is false if there were none.
func (e *Endpoint) trySuspectedSeries(ctx context.Context, b batch, j job) (rest batch, found bool, err error) {
	if !e.side.mayHaveSuspects() {
		return b, false, nil
	}
	b = e.dropExpired(b)
	fresh, others := e.side.partitionSuspected(e.cutBatch(b))
	if len(fresh) == 0 {
		return b, false, nil
	}
	a, err := e.postUntilAnswered(ctx, fresh, j.forPart())
	switch {
	case err != nil:
		return b, false, err
	case a.Outcome == Taken:
		e.side.endConflicts(fresh)
	case a.Outcome == Stored:
	case a.Partial:
		err = e.dropPartlyStored(ctx, fresh, j.forPart(), a)
	default:
		if a.Conflict && len(fresh) > 1 {
			e.side.earnProbeCredit(fresh, time.Now())
		}
		others = append(others, e.side.divertTried(fresh, a.Conflict)...)
	}
	return batch{pieces: others}, true, err
}

// dropPartlyStored counts p as rejected with a. The receiver may have stored some series, so one of
// them is sent alone now and then, which ends its conflict if it is accepted again.
func (e *Endpoint) dropPartlyStored(ctx context.Context, p []Piece, j job, a Answer) error {
	if now := time.Now(); len(p) > 1 {
		if i := e.side.findDue(p, now); i >= 0 && e.side.budget.trySpend(now) {
			e.side.postponeRetry(p[i].Series, now)
			b, err := e.postUntilAnswered(ctx, p[i:i+1], j)
			if err != nil {
				return err
			}
			if b.Outcome == Taken {
				e.side.endConflicts(p[i : i+1])
				p = slices.Delete(p, i, i+1)
			}
		}
	}
	e.signal.Dropped(e.joinBatch(batch{pieces: p}), a.Code)
	return nil
}

// findDue returns the index of the piece whose series has been due for the longest time, or -1.
func (t *seriesTracker) findDue(p []Piece, now time.Time) int {
	t.mu.Lock()
	defer t.mu.Unlock()
	index := -1
	for i, q := range p {
		if m := t.states[q.Series]; m != nil && m.waiting == 0 && !m.retryAt.After(now) {
			index, now = i, m.retryAt
		}
	}
	return index
}

// postponeRetry doubles the time until a series is due again.
func (t *seriesTracker) postponeRetry(series uint64, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.ensureStateLocked(series)
	m.backoff = min(2*m.backoff, maxSeriesBackoff)
	m.retryAt = now.Add(m.backoff)
}

// recordCause records whether the latest rejection of a series has shown a second writer.
func (t *seriesTracker) recordCause(series uint64, conflict bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if m := t.states[series]; m != nil {
		m.conflict.suspected, m.conflict.unexamined, t.suspects = conflict, false, t.suspects || conflict
	}
}

// mayHaveSuspects is a cheap check before records are decoded.
func (t *seriesTracker) mayHaveSuspects() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.suspects = t.suspects && t.numDiverted > 0
	return t.suspects
}

// partitionSuspected returns the pieces that may pass the waiting ones of their series, and the
// others. Several pieces of a series may not, because a rejection would not concern them all.
func (t *seriesTracker) partitionSuspected(p []Piece) (fresh, others []Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()
	fresh, others = partition(p, func(q Piece) bool {
		m := t.states[q.Series]
		if m != nil && m.waiting == 0 {
			m.conflict.untried = false
		}
		return m != nil && m.diverted && m.conflict.suspected && !m.conflict.untried
	})
	count := countBySeries(fresh)
	fresh, repeated := partition(fresh, func(q Piece) bool { return count[q.Series] == 1 })
	return fresh, append(others, repeated...)
}

// endConflicts records that the receiver has accepted p ahead of the waiting pieces.
func (t *seriesTracker) endConflicts(p []Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, q := range p {
		m := t.ensureStateLocked(q.Series)
		if m.conflict.obsolete = q.Time; m.diverted && m.waiting == 0 {
			m.diverted, m.rejections = false, 0
			t.numDiverted--
		}
	}
}

// findObsolete returns the time up to which the waiting pieces of a series are obsolete, or 0.
func (t *seriesTracker) findObsolete(series uint64) int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.states[series].conflict.obsolete
}
