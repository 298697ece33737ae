package deliver

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

// seriesTracker are what an endpoint remembers of series that the receiver refused, or that
// made it fail. Any number of goroutines may use them.
//
//	refused once ──again──► apart ──something is taken, and nothing waits──► well
//	                          │ ▲
//	                          └─┘ asked for in vain: the next time after twice as long
type seriesTracker struct {
	mu          sync.Mutex
	states      map[uint64]*seriesState // by series
	numDiverted int                     // series that are set apart

	candidates []uint64 // the series that due returns next, in the current round
	suspects   bool     // some of the series that are set apart may have a second writer

	probeCredit int   // series that probeSuspects may probe
	started     int64 // Unix ms; an earlier process may have sent older pieces
}

// A seriesState is that of one series.
type seriesState struct {
	rejections int       // requests in which it was refused alone
	rejectedAt time.Time // of them
	diverted   bool
	waiting    int           // pieces that were set apart and are not settled
	retryAt    time.Time     // when it is to be asked for
	backoff    time.Duration // before that

	// The receiver may have newer pieces than we know of: an earlier process or
	// somebody else has sent them.
	unsure bool

	// ends are those of a search. What is asked for next ends there, too, so that
	// there are few.
	ends      []int64
	markedEnd int64 // the last of them that was noted in the log

	outOfOrder int // pieces that were out of order, one after the other

	conflict seriesConflict
}

const (
	seriesStateTTL   = time.Hour       // after the last refusal of a series
	maxTrackedSeries = 100_000         // series that are remembered
	minSeriesBackoff = 5 * time.Second // wait after a series was set apart
	maxSeriesBackoff = time.Minute     // longest wait
)

// divertThreshold returns after how many refusals a series is set apart.
func divertThreshold(b Blame) int {
	switch b {
	case OfSeries:
		return 1
	case TooOld:
		return 1 << 30 // says nothing about what comes
	}
	return 2
}

// hasDiverted reports whether some series is set apart.
func (x *seriesTracker) hasDiverted() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.numDiverted > 0
}

// releaseSeries notes that p was dropped because of a conflict that concerns no single series. Its
// series continue in their lanes, or as soon as their later pieces are sent.
func (x *seriesTracker) releaseSeries(p []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for series, n := range countBySeries(p) {
		m := x.states[series]
		*m = seriesState{waiting: m.waiting - n, diverted: m.diverted, rejectedAt: m.rejectedAt, backoff: minSeriesBackoff, conflict: m.conflict}
		if m.waiting == 0 && m.diverted {
			m.diverted = false
			x.numDiverted--
		}
	}
}

// ensureStateLocked returns the mark of a series.
func (x *seriesTracker) ensureStateLocked(series uint64) *seriesState {
	m := x.states[series]
	if m == nil {
		m = &seriesState{}
		x.states[series] = m
	}
	return m
}

// setDivertedLocked sets a series apart.
func (x *seriesTracker) setDivertedLocked(m *seriesState, now time.Time) {
	if !m.diverted {
		m.diverted, m.backoff, m.retryAt, m.conflict = true, minSeriesBackoff, now.Add(minSeriesBackoff), seriesConflict{}
		x.numDiverted++
	}
}

// recordRejection remembers that pieces of a series were refused alone. It reports whether that
// is news. With atOnce the series is set apart without a second rejection.
func (x *seriesTracker) recordRejection(series uint64, b Blame, atOnce bool, now time.Time) (isNew bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.states[series] == nil && len(x.states) >= maxTrackedSeries {
		return false
	}
	m := x.ensureStateLocked(series)
	if b == OutOfOrder && m.diverted && m.sendsSingly() {
		return false // an earlier process has sent it, as was to be expected
	}
	if isNew = now.Sub(m.rejectedAt) > seriesStateTTL; isNew {
		m.rejections = 0
	}
	m.rejectedAt = now
	m.unsure = m.unsure || b == OutOfOrder
	if m.rejections++; m.rejections >= divertThreshold(b) || atOnce && b != TooOld {
		x.setDivertedLocked(m, now)
	}
	return isNew
}

// setDiverted sets the series of p apart. s is the search that did not settle them.
func (x *seriesTracker) setDiverted(p []Piece, s *search, now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for series := range seriesOf(p) {
		m := x.ensureStateLocked(series)
		m.ends, m.unsure = s.ends[series], m.unsure || s.uneven
		x.setDivertedLocked(m, now)
	}
}

// restorePiece takes over a piece that an earlier process has set apart.
func (x *seriesTracker) restorePiece(q Piece, lane uint16, ends []int64, now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	m := x.ensureStateLocked(q.Series)
	m.waiting++
	x.setDivertedLocked(m, now)
	// Whoever sent several pieces was sure of what there was before.
	m.ends, m.unsure = ends, len(ends) == 0 && (m.unsure || lane&unsureLane != 0)
	if lane&secondWriterLane != 0 {
		m.outOfOrder = secondWriterThreshold
	}
	m.conflict.unexamined, m.conflict.untried = lane&conflictLane != 0, true
	m.conflict.suspected = lane&suspectLane != 0
	x.suspects = x.suspects || m.conflict.suspected
	if lane&rejectedLane != 0 {
		m.rejections, m.rejectedAt = divertThreshold(Unnamed), now
	}
}

// partitionDiverted returns the pieces of p whose series are set apart, and which wait from now
// on, and the others. tried is true if p was rejected with a conflict.
func (x *seriesTracker) partitionDiverted(p []Piece, tried bool) (diverted, others []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, q := range p {
		if m := x.states[q.Series]; m != nil && m.diverted {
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
func (x *seriesTracker) laneOf(series uint64) (lane uint16) {
	x.mu.Lock()
	defer x.mu.Unlock()
	m := x.states[series]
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

// advanceMarkers returns the pieces of p, one of each series, that are not the last to be noted.
func (x *seriesTracker) advanceMarkers(p []Piece) (list []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, q := range p {
		if m := x.states[q.Series]; m.markedEnd != q.Time {
			m.markedEnd = q.Time
			list = append(list, q)
		}
	}
	return list
}

// listDue returns the pieces of h that are to be asked for. They are of as many series as most
// says, whose time has come, or of fewer if those have limit pieces.
// Series that were never refused alone come first: they are here because others made the
// receiver fail, or because a search had to end.
func (x *seriesTracker) listDue(h pieceBuffer, maxSeries, limit int, now time.Time) (p []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	isLater := func(series uint64) bool { return len(h.series[series]) == 0 || x.states[series].retryAt.After(now) }
	list := slices.DeleteFunc(x.candidates, isLater)
	if len(list) < maxSeries { // sorting all series for each request would cost more than the request
		list = slices.DeleteFunc(slices.Collect(maps.Keys(h.series)), isLater)
	}
	slices.SortFunc(list, func(a, b uint64) int {
		m, o := x.states[a], x.states[b]
		return cmp.Or(min(m.rejections, 1)-min(o.rejections, 1), m.retryAt.Compare(o.retryAt), cmp.Compare(a, b))
	})
	x.candidates = list[:min(len(list), max(2*maxSeries, 256))]
	for _, series := range list[:min(maxSeries, len(list))] {
		if limit <= 0 {
			break
		}
		limit -= len(h.series[series])
		for i, q := range h.series[series] {
			if !x.states[series].canSend(q, i) {
				break
			}
			p = append(p, q)
		}
	}
	sortByTime(p)
	return p
}

// canSend reports whether q may be sent after n pieces of its series in one request. Where
// the receiver may have more than we know, one is sent at a time until one is taken: if
// the answer to many is lost, nobody knows where they end.
func (m *seriesState) canSend(q Piece, n int) bool {
	return n == 0 || !m.sendsSingly() && (len(m.ends) == 0 || q.Time <= m.ends[len(m.ends)-1])
}

// sendsSingly reports whether pieces of the series are sent one by one.
func (m *seriesState) sendsSingly() bool { return m.unsure && m.outOfOrder < secondWriterThreshold }

// isNeverRejected reports whether none of the series in p was ever refused alone.
func (x *seriesTracker) isNeverRejected(p []Piece) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return !slices.ContainsFunc(p, func(q Piece) bool { return x.states[q.Series].rejections > 0 })
}

// countBySeries returns how many pieces each series has in p.
func countBySeries(p []Piece) map[uint64]int {
	n := map[uint64]int{}
	for _, q := range p {
		n[q.Series]++
	}
	return n
}

// outOfOrderCounts returns how many pieces were out of order one after the other, of series in p of
// which there were many: somebody else writes them, too.
func (x *seriesTracker) outOfOrderCounts(p []Piece) map[uint64]int {
	x.mu.Lock()
	defer x.mu.Unlock()
	outOfOrder := map[uint64]int{}
	for _, q := range p {
		if n := x.states[q.Series].outOfOrder; n >= secondWriterThreshold {
			outOfOrder[q.Series] = n
		}
	}
	return outOfOrder
}

// possibleEnds returns where what the receiver has of each series in p may end.
func (x *seriesTracker) possibleEnds(p []Piece) map[uint64][]int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	ends := map[uint64][]int64{}
	for _, q := range p {
		if m := x.states[q.Series]; len(m.ends) > 0 {
			ends[q.Series] = m.ends
		}
	}
	return ends
}

// applySearch notes what became of p. A series of which something was taken and nothing
// waits is well again. One that has not come further is asked for later, unless there was
// no time for it.
func (x *seriesTracker) applySearch(p []Piece, s *search, now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, q := range s.failing {
		m := x.states[q.Series]
		m.rejections = max(1, m.rejections) // it is not innocent
	}
	accepted, unsent, outOfOrder := seriesOf(s.accepted...), seriesOf(s.unsent), s.countOutOfOrder()
	open := countBySeries(append(s.unsettled[:len(s.unsettled):len(s.unsettled)], s.failing...))
	all := countBySeries(p)
	for series, n := range all {
		m := x.states[series]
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
			x.numDiverted--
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

// recountWaiting notes that nothing waits but h.
func (x *seriesTracker) recountWaiting(h pieceBuffer) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for series, m := range x.states {
		m.waiting = len(h.series[series])
	}
}

// removeWaiting notes that p does not wait any more.
func (x *seriesTracker) removeWaiting(p []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, q := range p {
		x.states[q.Series].waiting--
	}
}

// expireStates drops the marks of series of which nothing was refused for long.
func (x *seriesTracker) expireStates(now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for series, m := range x.states {
		if m.waiting > 0 || now.Sub(m.rejectedAt) < seriesStateTTL || m.diverted && m.retryAt.After(now) {
			continue
		}
		if m.diverted {
			x.numDiverted--
		}
		delete(x.states, series)
	}
}
