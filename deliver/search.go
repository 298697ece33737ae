package deliver

import (
	"math"
	"slices"
)

// A search finds out which pieces of a refused request the receiver takes.
//
// It sends the request again in parts, down to single pieces. What is taken has
// arrived, what is refused alone is given up, and nothing else is. Parts are cut
// between series, so that they do not depend on each other, and a series is sent
// from its oldest piece on.
//
// Receivers that store nothing of a refused request cost one request for each
// refused piece, and no search can do better unless it knows more. Two reasons
// say more, because they are about time:
//
//   - A piece is too old: so is everything that is not newer (tooOld).
//   - A piece is out of order: the receiver has newer ones of the series, mostly
//     because it has stored this very request before and the answer was lost.
//     Then it has the pieces that follow up to one moment, which is the same for
//     the series that were sent together (catchUp).
//
// It decides and does no I/O: ask does.
type search struct {
	ask   func([]Piece) Answer // sends pieces in one request
	stop  func() bool          // whether to leave the rest unsettled
	spend func() bool          // takes one more request from the budget, if there is any left

	isolate func(Piece) bool // stores a piece outside its series; nil: series keep their order
	working map[uint64]bool  // failing series of which a piece was accepted

	certain bool           // the receiver cannot have had the pieces before
	now     int64          // Unix ms
	uneven  bool           // an earlier process may have sent some series further than others
	behind  map[uint64]int // how many pieces of a series were out of order before, if many

	// ends are where what the receiver has of a series may end: with a request whose
	// answer was lost, or in which something else was refused; or before all of them.
	ends map[uint64][]int64 // Unix ms, rising

	taken   int             // pieces that the receiver has now
	good    [][]Piece       // which these are
	bad     int             // series that were refused alone
	misses  int             // of them, one after the other
	series  int             // series that were settled
	refused []refusal       // pieces that are given up
	known   []Piece         // pieces that the receiver had before
	failing []Piece         // pieces that make the receiver fail, whole series
	left    []Piece         // pieces that are not settled, in order
	unasked []Piece         // those of left that the receiver was not asked for
	alone   map[uint64]int  // pieces of a series that were refused alone
	old     int             // how often everything of an age was too old, since it last was not
	stuck   map[uint64]bool // series in failing
}

// A refusal is what the receiver refused alone, and why.
type refusal struct {
	pieces []Piece
	answer Answer
}

// surely is after how many pieces that were refused alone the rest of a series,
// which is refused together, is given up with them.
const surely = 3

// settle finds out about p, which was sent and answered with a.
func (s *search) settle(p []Piece, a Answer) {
	one := oneSeries(p)
	switch {
	case a.Outcome == Taken, a.Outcome == Stored:
		s.take(p)
	case (a.Outcome == Failed || a.Outcome == Barred) && one:
		s.settleFailure(p, a)
	case len(p) == 1, a.Outcome == Rejected,
		one && a.Outcome == Refused && (a.Blame == OfSeries || a.Blame == Unnamed && s.alone[p[0].Series] >= surely):
		s.refuse(p, a)
	case a.Blame == OutOfOrder && one && s.behind[p[0].Series] > 0:
		s.stillBehind(p, a)
	case a.Blame == TooOld:
		s.tooOld(p, a)
	case a.Blame == OutOfOrder && repeats(p):
		s.outOfOrder(p)
	default:
		s.tryParts(p)
	}
}

// try asks for p and settles it.
func (s *search) try(p []Piece) {
	if len(s.stuck) > 0 {
		p = s.follow(p)
	}
	switch {
	case len(p) == 0:
	case s.stop() || !s.spend():
		s.left, s.unasked = append(s.left, p...), append(s.unasked, p...)
	default:
		s.settle(p, s.ask(p))
	}
}

// follow puts the pieces of series that make the receiver fail behind their older ones,
// and returns the others.
func (s *search) follow(p []Piece) (others []Piece) {
	for _, q := range p {
		if s.stuck[q.Series] {
			s.failing = append(s.failing, q)
		} else {
			others = append(others, q)
		}
	}
	return others
}

// tryParts settles p, most likely not all good, by asking for parts of it.
func (s *search) tryParts(p []Piece) {
	for len(p) > 1 {
		head, tail := s.divide(p)
		refused, stuck := len(s.refused), len(s.failing)
		s.try(head)
		p = tail
		good := len(s.refused) == refused && len(s.failing) == stuck
		if !good && s.mayBeGood(p) {
			break
		}
	}
	s.try(p)
}

// mayBeGood reports whether it is worth a request to send p whole, given the share of series
// that were rejected so far.
func (s *search) mayBeGood(p []Piece) bool {
	if s.misses >= 4 { // a run of rejected series may end at any time
		return s.misses%16 == 0
	}
	return s.bad < 3 || s.bad%16 == 0 || s.bad*countSeries(p) <= s.series
}

// take notes that the receiver has p.
func (s *search) take(p []Piece) {
	s.taken += len(p)
	s.misses = 0
	s.good = append(s.good, p)
	s.series += countSeries(p)
}

// fail notes that the receiver fails because of p, which is of one series.
func (s *search) fail(p []Piece) {
	if s.stuck == nil {
		s.stuck = map[uint64]bool{}
	}
	s.stuck[p[0].Series] = true
	s.failing = append(s.failing, p...)
	s.series++
	s.bad++
}

// mayHave notes that the receiver may have p: the answer was lost, or p was refused with
// something else in it.
func (s *search) mayHave(p []Piece) {
	newest := map[uint64]int64{}
	for _, q := range p {
		newest[q.Series] = q.Time
	}
	if s.ends == nil {
		s.ends = map[uint64][]int64{}
	}
	for series, t := range newest {
		s.ends[series] = withEnd(s.ends[series], t)
	}
}

// withEnd returns ends with t.
func withEnd(ends []int64, t int64) []int64 {
	if i, known := slices.BinarySearch(ends, t); !known {
		return slices.Insert(slices.Clone(ends), i, t)
	}
	return ends
}

// pass notes that q is settled: what the receiver has does not end there, or nobody needs
// to know.
func (s *search) pass(q Piece) {
	if ends := s.ends[q.Series]; len(ends) > 0 && ends[0] <= q.Time {
		s.ends[q.Series] = ends[1:]
	}
}

// heard notes that the receiver has answered a to p. What was lost before is settled with
// that, unless p is out of order.
func (s *search) heard(p []Piece, a Answer) {
	if len(s.ends) > 0 && (a.Outcome == Taken || a.Blame != OutOfOrder && oneSeries(p)) {
		for _, q := range p {
			delete(s.ends, q.Series)
		}
	}
}

// refuse gives p up.
func (s *search) refuse(p []Piece, a Answer) {
	if len(p) == 0 {
		return
	}
	s.refused = append(s.refused, refusal{p, a})
	s.series++
	s.bad++
	s.misses++
	if len(p) == 1 {
		if s.alone == nil {
			s.alone = map[uint64]int{}
		}
		s.alone[p[0].Series]++
	}
}

// tooOld settles p, of which something is older than the receiver takes. It asks
// for the oldest pieces of some series. If each is too old, so is everything that is
// not newer than they are.
func (s *search) tooOld(p []Piece, a Answer) {
	first, _ := frontier(p)
	first = slices.DeleteFunc(first, func(q Piece) bool { return q.Time > s.now }) // refused with the same words
	probes, newest := spread(first, s.witnesses()), int64(math.MinInt64)
	for _, probe := range probes {
		if s.stop() {
			s.left = append(s.left, p...)
			return
		}
		b := s.ask([]Piece{probe})
		if b.Outcome != Refused || b.Blame != TooOld {
			s.old = 0
			s.settle([]Piece{probe}, b)
			s.tryParts(without(p, probe))
			return
		}
		newest = max(newest, probe.Time)
	}
	if len(probes) == 0 {
		s.tryParts(p)
		return
	}
	s.old++
	old, young := splitAt(p, newest)
	s.refuse(old, a)
	if repeats(young) && !oneSeries(young) {
		s.tooOld(young, a) // most likely some of it is too old as well
	} else {
		s.try(young)
	}
}

// witnesses returns how many series are asked for before everything of an age is
// taken to be too old: many the first time, for the words may mean something else.
func (s *search) witnesses() int {
	if s.old == 0 {
		return 12
	}
	return 3
}

// spread returns n pieces of p, or all, from its whole length.
func spread(p []Piece, n int) (list []Piece) {
	n = min(n, len(p))
	for i := range n {
		list = append(list, p[(i+1)*len(p)/n-1])
	}
	return list
}

// many is from how many series on it pays to find out first whether the receiver has
// stored the good part of what it refused.
const many = 100

// storedGood reports whether the receiver has stored the good part of p, which it was
// sent just now and has refused. Then the oldest pieces of series are out of order,
// because there are newer ones in p. A piece that is taken is removed from p.
func (s *search) storedGood(all *[]Piece) bool {
	p := *all
	if countSeries(p) < many {
		return false
	}
	_, rest := frontier(p)
	repeated := seriesOf(rest)
	first, _ := frontier(p)
	first = slices.DeleteFunc(first, func(q Piece) bool { return !repeated[q.Series] })
	behind := 0
	for _, probe := range spread(first, many/3) {
		if s.stop() || !s.spend() {
			return false
		}
		switch a := s.ask([]Piece{probe}); {
		case a.Outcome == Taken:
			s.take([]Piece{probe})
			*all = without(p, probe)
			return false
		case a.Blame == OutOfOrder:
			behind++
		}
	}
	return behind >= many/6
}

// newestOnly settles p, of which the receiver has stored the good part. It asks for the
// newest piece of each series, which is taken once more where the series is good.
func (s *search) newestOnly(p []Piece) {
	older := slices.Clone(p)
	slices.Reverse(older)
	newest, older := frontier(older)
	slices.Reverse(newest)
	slices.Reverse(older)
	refused, left, failing := len(s.refused), len(s.left), len(s.failing)
	s.tryParts(newest)
	open := seriesOf(s.left[left:], s.failing[failing:])
	bad := map[uint64]Answer{}
	for _, r := range s.refused[refused:] {
		for _, q := range r.pieces {
			bad[q.Series] = r.answer
		}
	}
	for _, q := range older {
		a, refused := bad[q.Series]
		switch {
		case refused:
			s.refused = append(s.refused, refusal{[]Piece{q}, a})
		case open[q.Series]:
			s.left = append(s.left, q)
		default:
			s.known = append(s.known, q)
		}
	}
	sortByTime(s.left)
}

// outOfOrder settles p, which has several pieces of a series. It finds out which
// series are affected by the oldest piece of each; the others go on at once. Of those
// that are, the receiver has what it was sent when an answer was lost, or when it refused
// something else in the same request.
func (s *search) outOfOrder(p []Piece) {
	first, rest := frontier(p)
	refused, left, failing := len(s.refused), len(s.left), len(s.failing)
	s.tryParts(first)
	unsettled := seriesOf(s.left[left:], s.failing[failing:])
	behind := map[uint64]bool{}
	for _, r := range s.refused[refused:] {
		for _, q := range r.pieces {
			behind[q.Series] = r.answer.Blame == OutOfOrder
			s.pass(q)
		}
	}
	last := map[uint64]int64{}
	for _, q := range rest {
		last[q.Series] = q.Time
	}
	var stored, all, young, late, others []Piece
	for _, q := range rest {
		switch ends := s.ends[q.Series]; {
		case unsettled[q.Series]:
			s.left = append(s.left, q)
		case !behind[q.Series]:
			others = append(others, q)
		case len(ends) == 0:
			late = append(late, q)
		case ends[0] >= last[q.Series]:
			all = append(all, q)
		case q.Time <= ends[0]:
			stored = append(stored, q)
		default:
			young = append(young, q)
		}
	}
	if len(stored) > 0 {
		s.take(stored)
	}
	for _, q := range stored {
		s.pass(q)
	}
	if len(all) > 0 {
		s.newestOnly(all)
	}
	s.try(others)
	s.try(young)
	s.catchUp(late)
}

// catchUp settles p, whose series are all out of order up to some moment. It goes
// on from one piece of each to the next until the receiver takes them.
func (s *search) catchUp(p []Piece) {
	for i := 0; len(p) > 0; i++ {
		if s.stop() {
			s.left = append(s.left, p...)
			return
		}
		if s.uneven {
			s.outOfOrder(p)
			return
		}
		first, rest := frontier(p)
		a := s.ask(first)
		if a.Outcome == Refused && a.Blame == OutOfOrder {
			if len(first) > 1 {
				probe := first[i%len(first)]
				if b := s.ask([]Piece{probe}); b.Outcome == Taken { // its series has caught up, others have not
					s.take([]Piece{probe})
					s.tryParts(without(p, probe))
					return
				}
			}
			s.refuse(first, a)
			p = rest
			continue
		}
		s.settle(first, a)
		s.try(rest)
		return
	}
}

// steps is how many pieces of a series have to be out of order, one after the other,
// before several are given up at a time.
const steps = 10

// stillBehind settles p, which is of one series that somebody else writes, too, and is out
// of order again. It asks for later and later pieces: if one is out of order, so are all
// before it. As many are passed over as were refused before, so little is lost when the
// other one stops.
func (s *search) stillBehind(p []Piece, a Answer) {
	for refused := s.behind[p[0].Series]; ; {
		if s.stop() || !s.spend() {
			s.left = append(s.left, p...)
			return
		}
		n := min(refused, len(p))
		last := p[n-1 : n]
		if b := s.ask(last); b.Outcome != Refused || b.Blame != OutOfOrder {
			s.refuse(p[:n-1], a)
			s.settle(last, b)
			s.try(p[n:])
			return
		}
		s.refuse(p[:n], a)
		if p = p[n:]; len(p) == 0 {
			return
		}
		refused += n
	}
}

// outOfOrderPieces returns how many pieces of each series were refused as out of order.
func (s *search) outOfOrderPieces() map[uint64]int {
	n := map[uint64]int{}
	for _, r := range s.refused {
		if r.answer.Blame == OutOfOrder {
			for _, q := range r.pieces {
				n[q.Series]++
			}
		}
	}
	return n
}

// divide returns p in two parts that can be asked for one after the other. The
// first has as many series as are likely to be all good, by what was found so
// far; of a single series it has the older half.
func (s *search) divide(p []Piece) (head, tail []Piece) {
	n := countSeries(p)
	if n == 1 {
		return p[:len(p)/2], p[len(p)/2:]
	}
	most := n / 2
	if s.bad > 0 {
		most = min(most, max(1, 7*s.series/(10*s.bad)))
	}
	return firstSeries(p, most)
}

// firstSeries returns the pieces of the first n series, and the others.
func firstSeries(p []Piece, n int) (head, tail []Piece) {
	in := map[uint64]bool{}
	for _, q := range p {
		if in[q.Series] || len(in) < n {
			in[q.Series] = true
			head = append(head, q)
		} else {
			tail = append(tail, q)
		}
	}
	return head, tail
}

// frontier returns the first piece of each series, and the others.
func frontier(p []Piece) (first, rest []Piece) {
	seen := make(map[uint64]bool, len(p))
	for _, q := range p {
		if seen[q.Series] {
			rest = append(rest, q)
		} else {
			seen[q.Series] = true
			first = append(first, q)
		}
	}
	return first, rest
}

// splitAt returns what is not newer than a time, and what is.
func splitAt(p []Piece, t int64) (old, young []Piece) {
	for _, q := range p {
		if q.Time <= t {
			old = append(old, q)
		} else {
			young = append(young, q)
		}
	}
	return old, young
}

// without returns p without the first piece of the series of one.
func without(p []Piece, one Piece) []Piece {
	i := slices.IndexFunc(p, func(q Piece) bool { return q.Series == one.Series })
	return slices.Delete(slices.Clone(p), i, i+1)
}

// seriesOf returns which series lists have pieces of.
func seriesOf(lists ...[]Piece) map[uint64]bool {
	in := map[uint64]bool{}
	for _, p := range lists {
		for _, q := range p {
			in[q.Series] = true
		}
	}
	return in
}

// bySeries returns the pieces of each series.
func bySeries(p []Piece) [][]Piece { return splitBy(p, func(q Piece) uint64 { return q.Series }) }

// splitBy returns the pieces with each key, in the order in which the keys first occur.
func splitBy(p []Piece, key func(Piece) uint64) (lists [][]Piece) {
	at := map[uint64]int{}
	for _, q := range p {
		i, known := at[key(q)]
		if !known {
			i = len(lists)
			at[key(q)] = i
			lists = append(lists, nil)
		}
		lists[i] = append(lists[i], q)
	}
	return lists
}

func countSeries(p []Piece) int { return len(seriesOf(p)) }

// oneSeries reports whether all of p is of one series.
func oneSeries(p []Piece) bool {
	return !slices.ContainsFunc(p, func(q Piece) bool { return q.Series != p[0].Series })
}

// repeats reports whether p has several pieces of a series.
func repeats(p []Piece) bool { return countSeries(p) < len(p) }
