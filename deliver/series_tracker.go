package deliver

import (
	"sync"
	"time"

	"github.com/divvy-collector/divvy/internal/base/backoff"
)

// A seriesTracker holds the series that are not healthy. It is safe for concurrent use.
//
// Invariant: a series with waiting pieces is diverted.
type seriesTracker struct {
	mu          sync.Mutex
	series      map[uint64]*trackedSeries
	numDiverted int

	candidates []uint64 // the series that listDue returns next, in the current round
}

// A trackedSeries is the state and the retry schedule of one series.
type trackedSeries struct {
	state      seriesState
	waiting    int       // unsettled pieces in the side queue
	rejectedAt time.Time // when it was last rejected alone
	retryAt    time.Time // time of the next retry
	retries    int       // unsuccessful retries since it was diverted or a piece was accepted
	repeats    int       // consecutive pieces that caused onRepeat

	// ends is search.ends for this series. The next request stops at the last of them, which keeps
	// the list short.
	ends      []int64
	markedEnd int64 // time of the last marker from markSent
}

const (
	seriesStateTTL   = time.Hour       // after the last rejection of a series
	maxTrackedSeries = 100_000         // limit for recordRejection
	minSeriesBackoff = 5 * time.Second // first delay after a series is diverted
	maxSeriesBackoff = time.Minute     // longest delay between retries

	// maxRepeats is the number of consecutive out-of-order pieces from which another writer is a
	// more likely cause than this node's own requests.
	maxRepeats = 10
)

// scheduleRetry sets retryAt to the end of a backoff that starts now.
func (m *trackedSeries) scheduleRetry(now time.Time) {
	m.retryAt = now.Add(backoff.Delay(minSeriesBackoff, maxSeriesBackoff, m.retries))
}

// hasDiverted reports whether any series is diverted.
func (t *seriesTracker) hasDiverted() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.numDiverted > 0
}

// trackLocked returns the entry of a series, which it creates if necessary.
func (t *seriesTracker) trackLocked(series uint64) *trackedSeries {
	m := t.series[series]
	if m == nil {
		m = &trackedSeries{}
		t.series[series] = m
	}
	return m
}

// applyLocked makes the transition for an event.
func (t *seriesTracker) applyLocked(m *trackedSeries, event seriesEvent, now time.Time) {
	t.setStateLocked(m, transitions[m.state][event], now)
}

// setStateLocked changes the state, and schedules the first retry of a newly diverted series.
func (t *seriesTracker) setStateLocked(m *trackedSeries, next seriesState, now time.Time) {
	switch {
	case next.isDiverted() && !m.state.isDiverted():
		t.numDiverted++
		m.retries = 0
		m.scheduleRetry(now)
	case !next.isDiverted() && m.state.isDiverted():
		t.numDiverted--
	}
	m.state = next
}

// removeWaitingLocked stops counting n pieces of a series as waiting.
func (t *seriesTracker) removeWaitingLocked(m *trackedSeries, n int, now time.Time) {
	m.waiting -= n
	if m.waiting == 0 {
		t.applyLocked(m, onEmpty, now)
	}
}

// classifyRejection returns the event for a piece that was rejected alone. mayBeOwn is true if the
// receiver may have newer pieces of the series from this node.
func classifyRejection(a Answer, mayBeOwn bool) seriesEvent {
	switch {
	case a.Blame == OutOfOrder && mayBeOwn:
		return onRepeat
	case a.Conflict:
		return onConflict
	}
	return onRejection
}

// recordRejection records that the search s has dropped pieces of a series after the response a. It
// reports whether that is news, which it is once in seriesStateTTL. applySearch handles the
// transitions of a diverted series.
func (t *seriesTracker) recordRejection(series uint64, a Answer, s *search, now time.Time) (isNew bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.series[series] == nil && len(t.series) >= maxTrackedSeries {
		return false
	}

	m := t.trackLocked(series)
	if m.state == unsure && a.Blame == OutOfOrder {
		return false // expected: the piece was sent before
	}

	isNew = now.Sub(m.rejectedAt) > seriesStateTTL
	m.rejectedAt = now

	// A piece that is too old says nothing about later ones.
	if m.state.isDiverted() || a.Blame == TooOld {
		return isNew
	}
	if isNew {
		m.state = healthy
	}

	event := classifyRejection(a, !s.certain)
	t.applyLocked(m, event, now)
	if a.Blame == OfSeries || s.hasRejectedMany() { // a second search would be wasted
		t.applyLocked(m, event, now)
	}
	return isNew
}

// deferPieces diverts the series of p, which s has not settled, and counts p as waiting.
func (t *seriesTracker) deferPieces(p []Piece, s *search, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	event := onDeferral
	if s.uneven {
		event = onDoubt
	}

	for series, n := range countBySeries(p) {
		m := t.trackLocked(series)
		m.ends = s.ends[series]
		m.waiting += n
		t.applyLocked(m, event, now)
	}
}

// restorePiece accounts for a piece that an earlier process has diverted in the given state.
func (t *seriesTracker) restorePiece(q Piece, state seriesState, ends []int64, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	m := t.trackLocked(q.Series)
	m.waiting++
	m.ends = ends

	switch {
	case state == unsure && len(ends) > 0:
		state = queued // several pieces were sent at once later, so the doubt had ended
	case m.state == unsure && state != contested:
		state = unsure
	}

	if state >= rejected {
		m.rejectedAt = now
	}
	if state == rejected {
		state = queued // the cause may have ended meanwhile, so its first retry is free
	}
	t.setStateLocked(m, state, now)
}

// partitionDiverted returns the pieces of diverted series, which it counts as waiting, and the
// others.
func (t *seriesTracker) partitionDiverted(p []Piece) (diverted, others []Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()

	return partition(p, func(q Piece) bool {
		m := t.series[q.Series]
		if m == nil || !m.state.isDiverted() {
			return false
		}
		m.waiting++
		return true
	})
}

// laneOf returns the lane for pieces of a diverted series.
func (t *seriesTracker) laneOf(series uint64) uint16 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return encodeState(t.series[series].state)
}

// advanceMarkers sets markedEnd from p, which has one piece of each series. It returns the pieces
// that changed it and so need a marker.
func (t *seriesTracker) advanceMarkers(p []Piece) (list []Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for _, q := range p {
		if m := t.series[q.Series]; m.markedEnd != q.Time {
			m.markedEnd = q.Time
			list = append(list, q)
		}
	}
	return list
}

// countBySeries returns how many pieces each series has in p.
func countBySeries(p []Piece) map[uint64]int {
	n := map[uint64]int{}
	for _, q := range p {
		n[q.Series]++
	}
	return n
}

// possibleEnds returns, for each series in p, the times at which the receiver's data may end.
func (t *seriesTracker) possibleEnds(p []Piece) map[uint64][]int64 {
	t.mu.Lock()
	defer t.mu.Unlock()

	ends := map[uint64][]int64{}
	for _, q := range p {
		if m := t.series[q.Series]; len(m.ends) > 0 {
			ends[q.Series] = m.ends
		}
	}
	return ends
}

// releaseSeries records that p is settled, and that its series have no fault of their own. They
// return to their lanes, at once or when their later pieces are sent.
func (t *seriesTracker) releaseSeries(p []Piece, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for series, n := range countBySeries(p) {
		m := t.series[series]
		m.ends = nil
		t.acceptLocked(m, now)
		t.removeWaitingLocked(m, n, now)
	}
}

// requeueSeries gives the series of p the state queued.
func (t *seriesTracker) requeueSeries(p []Piece, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for series := range seriesOf(p) {
		t.acceptLocked(t.series[series], now)
	}
}

// acceptLocked applies onAccept, and makes the series due.
func (t *seriesTracker) acceptLocked(m *trackedSeries, now time.Time) {
	t.applyLocked(m, onAccept, now)
	m.repeats = 0
	m.retries = 0
	m.retryAt = time.Time{}
}

// recountWaiting sets the numbers of waiting pieces from h, which must hold all of them.
func (t *seriesTracker) recountWaiting(h pieceBuffer, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for series, m := range t.series {
		t.removeWaitingLocked(m, m.waiting-len(h.series[series]), now)
	}
}

// removeWaiting stops counting p as waiting.
func (t *seriesTracker) removeWaiting(p []Piece, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for series, n := range countBySeries(p) {
		t.removeWaitingLocked(t.series[series], n, now)
	}
}

// expireSeries forgets the idle series that have had no rejection for seriesStateTTL.
func (t *seriesTracker) expireSeries(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for series, m := range t.series {
		isIdle := m.waiting == 0 && !m.retryAt.After(now)
		if isIdle && now.Sub(m.rejectedAt) >= seriesStateTTL {
			t.setStateLocked(m, healthy, now)
			delete(t.series, series)
		}
	}
}
