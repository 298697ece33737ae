package deliver

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

// A seriesTracker holds the state of the series that the receiver rejected, or that made it fail.
// It is safe for concurrent use.
//
//	rejected once ─again─► diverted ──a piece is accepted, and none waits──► healthy
//	                          │ ▲
//	                          └─┘ a retry fails: the backoff doubles
type seriesTracker struct {
	mu          sync.Mutex
	states      map[uint64]*seriesState // by series
	numDiverted int                     // number of diverted series

	candidates []uint64 // the series that listDue returns next, in the current round
	suspects   bool     // some diverted series may have a second writer

	probeCredit int   // series that probeSuspects may probe
	started     int64 // Unix ms; an earlier process may have sent older pieces
}

// A seriesState is the rejection history and retry schedule of one series.
type seriesState struct {
	rejections int       // requests in which the series was rejected alone
	rejectedAt time.Time // time of the last such request
	diverted   bool
	waiting    int           // unsettled pieces in the side queue
	retryAt    time.Time     // time of the next retry
	backoff    time.Duration // delay before retryAt

	// unsure is set if the receiver may have newer pieces than this process has sent, from an
	// earlier process or another writer.
	unsure bool

	// ends is search.ends for this series. The next request stops at the last of them, which keeps
	// the list short.
	ends      []int64
	markedEnd int64 // time of the last marker from markSent

	outOfOrder int // consecutive pieces that were out of order

	conflict seriesConflict
}

const (
	seriesStateTTL   = time.Hour       // after the last rejection of a series
	maxTrackedSeries = 100_000         // limit for recordRejection
	minSeriesBackoff = 5 * time.Second // first delay after a series is diverted
	maxSeriesBackoff = time.Minute     // longest delay between retries
)

// divertThreshold returns the number of rejections after which a series is diverted.
func divertThreshold(b Blame) int {
	switch b {
	case OfSeries:
		return 1
	case TooOld:
		return 1 << 30 // later pieces are not affected
	}
	return 2
}

// hasDiverted reports whether any series is diverted.
func (t *seriesTracker) hasDiverted() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.numDiverted > 0
}

// releaseSeries records that p was dropped because of a conflict that concerns no single series.
// Its series return to their lanes, at once or when their later pieces are sent.
func (t *seriesTracker) releaseSeries(p []Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for series, n := range countBySeries(p) {
		m := t.states[series]
		*m = seriesState{waiting: m.waiting - n, diverted: m.diverted, rejectedAt: m.rejectedAt, backoff: minSeriesBackoff, conflict: m.conflict}
		if m.waiting == 0 && m.diverted {
			m.diverted = false
			t.numDiverted--
		}
	}
}

// ensureStateLocked returns the state of a series, which it creates if necessary.
func (t *seriesTracker) ensureStateLocked(series uint64) *seriesState {
	m := t.states[series]
	if m == nil {
		m = &seriesState{}
		t.states[series] = m
	}
	return m
}

// setDivertedLocked marks a series as diverted and schedules its first retry.
func (t *seriesTracker) setDivertedLocked(m *seriesState, now time.Time) {
	if !m.diverted {
		m.diverted, m.backoff, m.retryAt, m.conflict = true, minSeriesBackoff, now.Add(minSeriesBackoff), seriesConflict{}
		t.numDiverted++
	}
}

// recordRejection records that pieces of a series were rejected alone. It reports whether this is
// the first rejection within seriesStateTTL. With atOnce the series is diverted without a second
// rejection.
func (t *seriesTracker) recordRejection(series uint64, b Blame, atOnce bool, now time.Time) (isNew bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.states[series] == nil && len(t.states) >= maxTrackedSeries {
		return false
	}
	m := t.ensureStateLocked(series)
	if b == OutOfOrder && m.diverted && m.sendsSingly() {
		return false // expected: an earlier process has sent the piece
	}
	if isNew = now.Sub(m.rejectedAt) > seriesStateTTL; isNew {
		m.rejections = 0
	}
	m.rejectedAt = now
	m.unsure = m.unsure || b == OutOfOrder
	if m.rejections++; m.rejections >= divertThreshold(b) || atOnce && b != TooOld {
		t.setDivertedLocked(m, now)
	}
	return isNew
}

// setDiverted marks the series of p as diverted. s is the search that did not settle them.
func (t *seriesTracker) setDiverted(p []Piece, s *search, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for series := range seriesOf(p) {
		m := t.ensureStateLocked(series)
		m.ends, m.unsure = s.ends[series], m.unsure || s.uneven
		t.setDivertedLocked(m, now)
	}
}

// restorePiece accounts for a piece that an earlier process has diverted.
func (t *seriesTracker) restorePiece(q Piece, lane uint16, ends []int64, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.ensureStateLocked(q.Series)
	m.waiting++
	t.setDivertedLocked(m, now)
	// An end shows that several pieces were sent at once, so the series was not unsure then.
	m.ends, m.unsure = ends, len(ends) == 0 && (m.unsure || lane&unsureLane != 0)
	if lane&secondWriterLane != 0 {
		m.outOfOrder = secondWriterThreshold
	}
	m.conflict.unexamined, m.conflict.untried = lane&conflictLane != 0, true
	m.conflict.suspected = lane&suspectLane != 0
	t.suspects = t.suspects || m.conflict.suspected
	if lane&rejectedLane != 0 {
		m.rejections, m.rejectedAt = divertThreshold(Unnamed), now
	}
}

// partitionDiverted returns the pieces of diverted series, which it counts as waiting, and the
// others. tried is true if p was rejected with a conflict.
func (t *seriesTracker) partitionDiverted(p []Piece, tried bool) (diverted, others []Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, q := range p {
		if m := t.states[q.Series]; m != nil && m.diverted {
			m.waiting++
			m.conflict.untried = m.conflict.untried || !tried
			diverted = append(diverted, q)
		} else {
			others = append(others, q)
		}
	}
	return diverted, others
}

// laneOf returns the lane for pieces of a series.
func (t *seriesTracker) laneOf(series uint64) (lane uint16) {
	t.mu.Lock()
	defer t.mu.Unlock()
	m := t.states[series]
	if m.rejections > 0 {
		lane |= rejectedLane
	}
	if m.unsure {
		lane |= unsureLane
	}
	if m.outOfOrder >= secondWriterThreshold {
		lane |= secondWriterLane
	}
	if m.conflict.unexamined || m.conflict.suspected {
		lane |= conflictLane
	}
	if m.conflict.suspected {
		lane |= suspectLane
	}
	return lane
}

// advanceMarkers sets markedEnd from p, which has one piece of each series. It returns the pieces
// that changed it and so need a marker.
func (t *seriesTracker) advanceMarkers(p []Piece) (list []Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, q := range p {
		if m := t.states[q.Series]; m.markedEnd != q.Time {
			m.markedEnd = q.Time
			list = append(list, q)
		}
	}
	return list
}

// listDue returns the pieces of h to retry now. They belong to at most maxSeries due series, or
// fewer once limit pieces are reached. Series that were never rejected alone come first: they were
// diverted only because others made the receiver fail, or because a search ended early.
func (t *seriesTracker) listDue(h pieceBuffer, maxSeries, limit int, now time.Time) (p []Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()
	isLater := func(series uint64) bool { return len(h.series[series]) == 0 || t.states[series].retryAt.After(now) }
	list := slices.DeleteFunc(t.candidates, isLater)
	if len(list) < maxSeries { // sorting all series for each request would cost more than the request
		list = slices.DeleteFunc(slices.Collect(maps.Keys(h.series)), isLater)
	}
	slices.SortFunc(list, func(a, b uint64) int {
		m, o := t.states[a], t.states[b]
		return cmp.Or(min(m.rejections, 1)-min(o.rejections, 1), m.retryAt.Compare(o.retryAt), cmp.Compare(a, b))
	})
	t.candidates = list[:min(len(list), max(2*maxSeries, 256))]
	for _, series := range list[:min(maxSeries, len(list))] {
		if limit <= 0 {
			break
		}
		limit -= len(h.series[series])
		for i, q := range h.series[series] {
			if !t.states[series].canSend(q, i) {
				break
			}
			p = append(p, q)
		}
	}
	sortByTime(p)
	return p
}

// canSend reports whether q may follow n pieces of its series in one request. While the series is
// unsure, pieces are sent singly until one is accepted: if the response to several were lost, the
// end of the receiver's data could not be determined.
func (s *seriesState) canSend(q Piece, n int) bool {
	return n == 0 || !s.sendsSingly() && (len(s.ends) == 0 || q.Time <= s.ends[len(s.ends)-1])
}

// sendsSingly reports whether pieces of the series are sent one by one.
func (s *seriesState) sendsSingly() bool { return s.unsure && s.outOfOrder < secondWriterThreshold }

// isNeverRejected reports whether none of the series in p was ever rejected alone.
func (t *seriesTracker) isNeverRejected(p []Piece) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return !slices.ContainsFunc(p, func(q Piece) bool { return t.states[q.Series].rejections > 0 })
}

// countBySeries returns how many pieces each series has in p.
func countBySeries(p []Piece) map[uint64]int {
	n := map[uint64]int{}
	for _, q := range p {
		n[q.Series]++
	}
	return n
}

// outOfOrderCounts returns the number of consecutive out-of-order pieces for each series of p that
// has enough of them to indicate a second writer.
func (t *seriesTracker) outOfOrderCounts(p []Piece) map[uint64]int {
	t.mu.Lock()
	defer t.mu.Unlock()
	outOfOrder := map[uint64]int{}
	for _, q := range p {
		if n := t.states[q.Series].outOfOrder; n >= secondWriterThreshold {
			outOfOrder[q.Series] = n
		}
	}
	return outOfOrder
}

// possibleEnds returns, for each series in p, the times at which the receiver's data may end.
func (t *seriesTracker) possibleEnds(p []Piece) map[uint64][]int64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	ends := map[uint64][]int64{}
	for _, q := range p {
		if m := t.states[q.Series]; len(m.ends) > 0 {
			ends[q.Series] = m.ends
		}
	}
	return ends
}

// applySearch records the result of s for p. A series with an accepted piece and no waiting pieces
// returns to its lane. A series without progress backs off, unless the search did not reach it.
func (t *seriesTracker) applySearch(p []Piece, s *search, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, q := range s.failing {
		m := t.states[q.Series]
		m.rejections = max(1, m.rejections) // a failure counts as a rejection
	}
	accepted, unsent, outOfOrder := seriesOf(s.accepted...), seriesOf(s.unsent), s.countOutOfOrder()
	open := countBySeries(append(s.unsettled[:len(s.unsettled):len(s.unsettled)], s.failing...))
	all := countBySeries(p)
	for series, n := range all {
		m := t.states[series]
		sentSingly := m.sendsSingly()
		m.waiting -= n - open[series]
		m.outOfOrder += outOfOrder[series]
		if m.ends = s.ends[series]; open[series] == 0 {
			m.ends = nil
		}
		if accepted[series] {
			// A new piece must not pass the waiting ones any more, since these are acceptable too.
			m.unsure, m.outOfOrder, m.conflict = false, 0, seriesConflict{obsolete: m.conflict.obsolete}
		}
		switch {
		case accepted[series] && m.waiting == 0:
			m.diverted, m.rejections = false, 0
			t.numDiverted--
		case sentSingly && accepted[series], unsent[series] && len(all) > 1:
			continue // it is still due
		case sentSingly && outOfOrder[series] > 0:
			m.retryAt = now // it is due when the others have had their turn
			continue
		case accepted[series]:
			m.backoff = minSeriesBackoff
		default:
			m.backoff = min(2*m.backoff, maxSeriesBackoff)
		}
		m.retryAt = now.Add(m.backoff)
	}
}

// recountWaiting sets the numbers of waiting pieces from h, which must hold all of them.
func (t *seriesTracker) recountWaiting(h pieceBuffer) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for series, m := range t.states {
		m.waiting = len(h.series[series])
	}
}

// removeWaiting stops counting p as waiting.
func (t *seriesTracker) removeWaiting(p []Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, q := range p {
		t.states[q.Series].waiting--
	}
}

// expireStates removes the idle series that have had no rejection for seriesStateTTL.
func (t *seriesTracker) expireStates(now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for series, m := range t.states {
		if m.waiting > 0 || now.Sub(m.rejectedAt) < seriesStateTTL || m.diverted && m.retryAt.After(now) {
			continue
		}
		if m.diverted {
			t.numDiverted--
		}
		delete(t.states, series)
	}
}
