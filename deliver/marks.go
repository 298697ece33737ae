package deliver

import (
	"cmp"
	"maps"
	"slices"
	"sync"
	"time"
)

// marks are what an endpoint remembers of series that the receiver refused, or that
// made it fail. Any number of goroutines may use them.
//
//	refused once ──again──► apart ──something is taken, and nothing waits──► well
//	                          │ ▲
//	                          └─┘ asked for in vain: the next time after twice as long
type marks struct {
	mu   sync.Mutex
	of   map[uint64]*mark // by series
	many int              // series that are set apart

	candidates []uint64 // the series that due returns next, in the current round
	suspects   bool     // some of the series that are set apart may have a second writer

	probeCredit int   // series that probeSuspects may probe
	started     int64 // Unix ms; an earlier process may have sent older pieces
}

// A mark is that of one series.
type mark struct {
	strikes int       // requests in which it was refused alone
	last    time.Time // of them
	apart   bool
	waiting int           // pieces that were set apart and are not settled
	next    time.Time     // when it is to be asked for
	wait    time.Duration // before that

	// The receiver may have newer pieces than we know of: an earlier process or
	// somebody else has sent them.
	unsure bool

	// ends are those of a search. What is asked for next ends there, too, so that
	// there are few.
	ends  []int64
	noted int64 // the last of them that was noted in the log

	behind int // pieces that were out of order, one after the other

	conflict seriesConflict
}

const (
	forgetAfter = time.Hour       // after the last refusal of a series
	maxMarks    = 100_000         // series that are remembered
	firstAsk    = 5 * time.Second // wait after a series was set apart
	lastAsk     = time.Minute     // longest wait
)

// enoughStrikes returns after how many refusals a series is set apart.
func enoughStrikes(b Blame) int {
	switch b {
	case OfSeries:
		return 1
	case TooOld:
		return 1 << 30 // says nothing about what comes
	}
	return 2
}

// any reports whether some series is set apart.
func (x *marks) any() bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return x.many > 0
}

// release notes that p was dropped because of a conflict that concerns no single series. Its
// series continue in their lanes, or as soon as their later pieces are sent.
func (x *marks) release(p []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for series, n := range piecesOf(p) {
		m := x.of[series]
		*m = mark{waiting: m.waiting - n, apart: m.apart, last: m.last, wait: firstAsk, conflict: m.conflict}
		if m.waiting == 0 && m.apart {
			m.apart = false
			x.many--
		}
	}
}

// markLocked returns the mark of a series.
func (x *marks) markLocked(series uint64) *mark {
	m := x.of[series]
	if m == nil {
		m = &mark{}
		x.of[series] = m
	}
	return m
}

// setLocked sets a series apart.
func (x *marks) setLocked(m *mark, now time.Time) {
	if !m.apart {
		m.apart, m.wait, m.next, m.conflict = true, firstAsk, now.Add(firstAsk), seriesConflict{}
		x.many++
	}
}

// strike remembers that pieces of a series were refused alone. It reports whether that
// is news. With atOnce the series is set apart without a second rejection.
func (x *marks) strike(series uint64, b Blame, atOnce bool, now time.Time) (news bool) {
	x.mu.Lock()
	defer x.mu.Unlock()
	if x.of[series] == nil && len(x.of) >= maxMarks {
		return false
	}
	m := x.markLocked(series)
	if b == OutOfOrder && m.apart && m.walks() {
		return false // an earlier process has sent it, as was to be expected
	}
	if news = now.Sub(m.last) > forgetAfter; news {
		m.strikes = 0
	}
	m.last = now
	m.unsure = m.unsure || b == OutOfOrder
	if m.strikes++; m.strikes >= enoughStrikes(b) || atOnce && b != TooOld {
		x.setLocked(m, now)
	}
	return news
}

// set sets the series of p apart. s is the search that did not settle them.
func (x *marks) set(p []Piece, s *search, now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for series := range seriesOf(p) {
		m := x.markLocked(series)
		m.ends, m.unsure = s.ends[series], m.unsure || s.uneven
		x.setLocked(m, now)
	}
}

// inherit takes over a piece that an earlier process has set apart.
func (x *marks) inherit(q Piece, lane uint16, ends []int64, now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	m := x.markLocked(q.Series)
	m.waiting++
	x.setLocked(m, now)
	// Whoever sent several pieces was sure of what there was before.
	m.ends, m.unsure = ends, len(ends) == 0 && (m.unsure || lane&unsureLane != 0)
	if lane&rivalLane != 0 {
		m.behind = steps
	}
	m.conflict.unexamined, m.conflict.untried = lane&conflictLane != 0, true
	m.conflict.suspected = lane&suspectLane != 0
	x.suspects = x.suspects || m.conflict.suspected
	if lane&struckLane != 0 {
		m.strikes, m.last = enoughStrikes(Unnamed), now
	}
}

// divide returns the pieces of p whose series are set apart, and which wait from now
// on, and the others. tried is true if p was rejected with a conflict.
func (x *marks) divide(p []Piece, tried bool) (mine, others []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, q := range p {
		if m := x.of[q.Series]; m != nil && m.apart {
			m.waiting++
			m.conflict.untried = m.conflict.untried || !tried
			mine = append(mine, q)
		} else {
			others = append(others, q)
		}
	}
	return mine, others
}

// laneOf returns the lane for pieces of a series.
func (x *marks) laneOf(series uint64) (lane uint16) {
	x.mu.Lock()
	defer x.mu.Unlock()
	m := x.of[series]
	if m.strikes > 0 {
		lane |= struckLane
	}
	if m.unsure {
		lane |= unsureLane
	}
	if m.behind >= steps {
		lane |= rivalLane
	}
	if m.conflict.unexamined || m.conflict.suspected {
		lane |= conflictLane
	}
	if m.conflict.suspected {
		lane |= suspectLane
	}
	return lane
}

// news returns the pieces of p, one of each series, that are not the last to be noted.
func (x *marks) news(p []Piece) (list []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, q := range p {
		if m := x.of[q.Series]; m.noted != q.Time {
			m.noted = q.Time
			list = append(list, q)
		}
	}
	return list
}

// due returns the pieces of h that are to be asked for. They are of as many series as most
// says, whose time has come, or of fewer if those have limit pieces.
// Series that were never refused alone come first: they are here because others made the
// receiver fail, or because a search had to end.
func (x *marks) due(h held, most, limit int, now time.Time) (p []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	isLater := func(series uint64) bool { return len(h.of[series]) == 0 || x.of[series].next.After(now) }
	list := slices.DeleteFunc(x.candidates, isLater)
	if len(list) < most { // sorting all series for each request would cost more than the request
		list = slices.DeleteFunc(slices.Collect(maps.Keys(h.of)), isLater)
	}
	slices.SortFunc(list, func(a, b uint64) int {
		m, o := x.of[a], x.of[b]
		return cmp.Or(min(m.strikes, 1)-min(o.strikes, 1), m.next.Compare(o.next), cmp.Compare(a, b))
	})
	x.candidates = list[:min(len(list), max(2*most, 256))]
	for _, series := range list[:min(most, len(list))] {
		if limit <= 0 {
			break
		}
		limit -= len(h.of[series])
		for i, q := range h.of[series] {
			if !x.of[series].allows(q, i) {
				break
			}
			p = append(p, q)
		}
	}
	sortByTime(p)
	return p
}

// allows reports whether q may be sent after n pieces of its series in one request. Where
// the receiver may have more than we know, one is sent at a time until one is taken: if
// the answer to many is lost, nobody knows where they end.
func (m *mark) allows(q Piece, n int) bool {
	return n == 0 || !m.walks() && (len(m.ends) == 0 || q.Time <= m.ends[len(m.ends)-1])
}

// walks reports whether pieces of the series are sent one by one.
func (m *mark) walks() bool { return m.unsure && m.behind < steps }

// innocent reports whether none of the series in p was ever refused alone.
func (x *marks) innocent(p []Piece) bool {
	x.mu.Lock()
	defer x.mu.Unlock()
	return !slices.ContainsFunc(p, func(q Piece) bool { return x.of[q.Series].strikes > 0 })
}

// piecesOf returns how many pieces each series has in p.
func piecesOf(p []Piece) map[uint64]int {
	n := map[uint64]int{}
	for _, q := range p {
		n[q.Series]++
	}
	return n
}

// behind returns how many pieces were out of order one after the other, of series in p of
// which there were many: somebody else writes them, too.
func (x *marks) behind(p []Piece) map[uint64]int {
	x.mu.Lock()
	defer x.mu.Unlock()
	behind := map[uint64]int{}
	for _, q := range p {
		if n := x.of[q.Series].behind; n >= steps {
			behind[q.Series] = n
		}
	}
	return behind
}

// ends returns where what the receiver has of each series in p may end.
func (x *marks) ends(p []Piece) map[uint64][]int64 {
	x.mu.Lock()
	defer x.mu.Unlock()
	ends := map[uint64][]int64{}
	for _, q := range p {
		if m := x.of[q.Series]; len(m.ends) > 0 {
			ends[q.Series] = m.ends
		}
	}
	return ends
}

// settle notes what became of p. A series of which something was taken and nothing
// waits is well again. One that has not come further is asked for later, unless there was
// no time for it.
func (x *marks) settle(p []Piece, s *search, now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, q := range s.failing {
		m := x.of[q.Series]
		m.strikes = max(1, m.strikes) // it is not innocent
	}
	good, unasked, behind := seriesOf(s.good...), seriesOf(s.unasked), s.outOfOrderPieces()
	open := piecesOf(append(s.left[:len(s.left):len(s.left)], s.failing...))
	all := piecesOf(p)
	for series, n := range all {
		m := x.of[series]
		walked := m.walks()
		m.waiting -= n - open[series]
		m.behind += behind[series]
		if m.ends = s.ends[series]; open[series] == 0 {
			m.ends = nil
		}
		if good[series] {
			// A new piece must not pass the waiting ones any more, since these are acceptable too.
			m.unsure, m.behind, m.conflict = false, 0, seriesConflict{obsolete: m.conflict.obsolete}
		}
		switch {
		case good[series] && m.waiting == 0:
			m.apart, m.strikes = false, 0
			x.many--
		case walked && good[series], unasked[series] && len(all) > 1:
			continue // it is still due
		case walked && behind[series] > 0:
			m.next = now // it is due when the others have had their turn
			continue
		case good[series]:
			m.wait = firstAsk
		default:
			m.wait = min(2*m.wait, lastAsk)
		}
		m.next = now.Add(m.wait)
	}
}

// recount notes that nothing waits but h.
func (x *marks) recount(h held) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for series, m := range x.of {
		m.waiting = len(h.of[series])
	}
}

// lose notes that p does not wait any more.
func (x *marks) lose(p []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, q := range p {
		x.of[q.Series].waiting--
	}
}

// forget drops the marks of series of which nothing was refused for long.
func (x *marks) forget(now time.Time) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for series, m := range x.of {
		if m.waiting > 0 || now.Sub(m.last) < forgetAfter || m.apart && m.next.After(now) {
			continue
		}
		if m.apart {
			x.many--
		}
		delete(x.of, series)
	}
}
