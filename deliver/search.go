package deliver

import (
	"math"
	"slices"
)

// A search finds the pieces of a rejected request that the receiver accepts. A piece is settled
// once it is known to be stored or rejected.
//
// The search resends the request in parts, down to single pieces. Only pieces that are rejected
// alone are dropped. Parts are cut between series, so that they are independent, and each series is
// sent oldest piece first.
//
// A receiver that stores no part of a rejected request costs one request for each rejected piece,
// which is the minimum without further information. Two reasons for a rejection concern time, and
// allow shortcuts:
//
//   - A piece is too old: so is everything that is not newer (settleTooOld).
//   - A piece is out of order: the receiver has newer ones of the series, mostly
//     because it has stored this very request before and the response was lost.
//     Then it has the pieces that follow up to one moment, which is the same for
//     the series that were sent together (catchUp).
//
// A search does I/O only through its callbacks.
type search struct {
	send       func([]Piece) Answer // sends pieces in one request
	shouldStop func() bool          // whether to leave the rest unsettled
	trySpend   func() bool          // takes one more request from the budget, if there is any left

	isolate func(Piece) bool // stores a piece outside its series; nil: series keep their order
	working map[uint64]bool  // failing series of which a piece was accepted

	certain bool  // the receiver cannot have had the pieces before
	now     int64 // Unix ms
	uneven  bool  // an earlier process may have sent some series further than others

	// ends holds, for each series, the times at which the receiver's data may end. Each is the end
	// of a request whose response was lost, or that was rejected because of other pieces. The data
	// may also end before all of them.
	ends map[uint64][]int64 // Unix ms, ascending

	numAccepted    int             // number of pieces in accepted
	accepted       [][]Piece       // pieces that the receiver has now
	badSeries      int             // series that were rejected alone
	badStreak      int             // consecutive series that were rejected alone
	settledSeries  int             // series that were settled
	rejected       []rejection     // pieces to drop
	alreadyStored  []Piece         // pieces that the receiver had before
	failing        []Piece         // pieces that make the receiver fail, whole series
	unsettled      []Piece         // pieces that are not settled, in order
	unsent         []Piece         // the part of unsettled that was not sent
	loneRejections map[uint64]int  // pieces of each series that were rejected alone
	tooOldStreak   int             // consecutive rounds in which all probes were too old
	failingSeries  map[uint64]bool // series in failing
}

// A rejection holds rejected pieces and the response that rejected them.
type rejection struct {
	pieces   []Piece
	response Answer
}

// maxLoneRejections is the number of pieces of a series that must be rejected alone before the rest
// of the series is dropped on a single rejection.
const maxLoneRejections = 3

// allowRequest reports whether the search may send another request, and charges it to the budget.
func (s *search) allowRequest() bool { return !s.shouldStop() && s.trySpend() }

// handleResponse settles p, whose request got the response a. It may send further requests.
func (s *search) handleResponse(p []Piece, a Answer) {
	one := isOneSeries(p)
	switch {
	case a.isAccepted():
		s.recordAccepted(p)
	case a.isFailure() && one:
		s.settleFailure(p, a)
	case len(p) == 1, a.Outcome == Rejected, one && s.rejectsSeries(a, p[0].Series):
		s.recordRejected(p, a)
	case a.Blame == TooOld:
		s.settleTooOld(p, a)
	case a.Blame == OutOfOrder && hasRepeatedSeries(p):
		s.settleOutOfOrder(p)
	default:
		s.tryParts(p)
	}
}

// rejectsSeries reports whether the response a, to pieces of one series, applies to each of them.
func (s *search) rejectsSeries(a Answer, series uint64) bool {
	if a.Outcome != Refused {
		return false
	}

	keepsBeingRejected := a.Blame == Unnamed && s.loneRejections[series] >= maxLoneRejections
	return a.Blame == OfSeries || keepsBeingRejected
}

// tryPieces sends p and settles it, unless the search has to stop.
func (s *search) tryPieces(p []Piece) {
	if len(s.failingSeries) > 0 {
		p = s.skipFailing(p)
	}

	switch {
	case len(p) == 0:
	case !s.allowRequest():
		s.unsettled = append(s.unsettled, p...)
		s.unsent = append(s.unsent, p...)
	default:
		s.handleResponse(p, s.send(p))
	}
}

// skipFailing appends the pieces of failing series to s.failing, and returns the others.
func (s *search) skipFailing(p []Piece) (others []Piece) {
	for _, q := range p {
		if s.failingSeries[q.Series] {
			s.failing = append(s.failing, q)
		} else {
			others = append(others, q)
		}
	}
	return others
}

// tryParts settles p, which probably has invalid pieces, by sending it in parts.
func (s *search) tryParts(p []Piece) {
	for len(p) > 1 {
		head, tail := s.splitInTwo(p)
		numRejected := len(s.rejected)
		numFailing := len(s.failing)
		s.tryPieces(head)
		p = tail

		// After a valid head the invalid pieces are in the rest, so a request for all of it would be wasted.
		wasValid := len(s.rejected) == numRejected && len(s.failing) == numFailing
		if !wasValid && s.mayBeAccepted(p) {
			break
		}
	}
	s.tryPieces(p)
}

// mayBeAccepted reports whether it is worth a request to send p whole, given the share of series
// that were rejected so far.
func (s *search) mayBeAccepted(p []Piece) bool {
	if s.badStreak >= 4 { // a run of rejected series may end at any time
		return s.badStreak%16 == 0
	}
	return s.badSeries < 3 || s.badSeries%16 == 0 || s.badSeries*countSeries(p) <= s.settledSeries
}

// recordAccepted records that the receiver has stored p.
func (s *search) recordAccepted(p []Piece) {
	s.numAccepted += len(p)
	s.badStreak = 0
	s.accepted = append(s.accepted, p)
	s.settledSeries += countSeries(p)
}

// recordFailing records that p, which belongs to one series, makes the receiver fail.
func (s *search) recordFailing(p []Piece) {
	if s.failingSeries == nil {
		s.failingSeries = map[uint64]bool{}
	}
	s.failingSeries[p[0].Series] = true

	s.failing = append(s.failing, p...)
	s.settledSeries++
	s.badSeries++
}

// recordLostResponse records that the receiver may have stored p without confirming it.
func (s *search) recordLostResponse(p []Piece) {
	s.certain = false
	if !s.uneven {
		s.recordPossibleEnds(p)
	}
}

// recordPossibleEnds records that the receiver may have stored p: the response was lost, or the
// request was rejected because of other pieces.
func (s *search) recordPossibleEnds(p []Piece) {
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

// discardEnd removes the first possible end of q's series unless it is after q. q is settled, so
// that end is ruled out or no longer matters.
func (s *search) discardEnd(q Piece) {
	if ends := s.ends[q.Series]; len(ends) > 0 && ends[0] <= q.Time {
		s.ends[q.Series] = ends[1:]
	}
}

// clearEnds removes the possible ends of the series in p if the response a makes earlier lost
// responses irrelevant. An out-of-order rejection does not.
func (s *search) clearEnds(p []Piece, a Answer) {
	if len(s.ends) == 0 {
		return
	}

	isDefinite := a.Outcome == Taken || (a.Blame != OutOfOrder && isOneSeries(p))
	if !isDefinite {
		return
	}
	for _, q := range p {
		delete(s.ends, q.Series)
	}
}

// recordRejected marks p to be dropped.
func (s *search) recordRejected(p []Piece, a Answer) {
	if len(p) == 0 {
		return
	}

	s.rejected = append(s.rejected, rejection{p, a})
	s.settledSeries++
	s.badSeries++
	s.badStreak++

	if len(p) == 1 {
		if s.loneRejections == nil {
			s.loneRejections = map[uint64]int{}
		}
		s.loneRejections[p[0].Series]++
	}
}

// settleTooOld settles p, in which some piece is too old for the receiver. It probes the oldest
// pieces of some series. If all probes are too old, so is every piece that is not newer.
func (s *search) settleTooOld(p []Piece, a Answer) {
	// Future timestamps get the same error text, so they are no probes.
	first, _ := splitOldest(p)
	first = slices.DeleteFunc(first, func(q Piece) bool { return q.Time > s.now })
	probes := sampleEvenly(first, s.countAgeProbes())

	newest := int64(math.MinInt64)
	for _, probe := range probes {
		if s.shouldStop() {
			s.unsettled = append(s.unsettled, p...)
			return
		}

		b := s.send([]Piece{probe})
		if b.Outcome != Refused || b.Blame != TooOld {
			s.tooOldStreak = 0
			s.handleResponse([]Piece{probe}, b)
			s.tryParts(withoutPiece(p, probe))
			return
		}
		newest = max(newest, probe.Time)
	}

	if len(probes) == 0 {
		s.tryParts(p)
		return
	}

	s.tooOldStreak++
	old, young := splitAt(p, newest)
	s.recordRejected(old, a)

	if hasRepeatedSeries(young) && !isOneSeries(young) {
		s.settleTooOld(young, a) // most likely some of it is too old as well
	} else {
		s.tryPieces(young)
	}
}

// countAgeProbes returns the number of series to probe before all pieces of an age are assumed to
// be too old. The first round uses more, because the error text may be misleading.
func (s *search) countAgeProbes() int {
	if s.tooOldStreak == 0 {
		return 12
	}
	return 3
}

// sampleEvenly returns up to n evenly spaced pieces of p.
func sampleEvenly(p []Piece, n int) (list []Piece) {
	n = min(n, len(p))
	for i := range n {
		list = append(list, p[(i+1)*len(p)/n-1])
	}
	return list
}

// manySeries is the number of series from which it pays to check first whether the receiver has
// stored the valid part of a rejected request.
const manySeries = 100

// probePartialWrite reports whether the receiver has stored the valid part of all, which it has
// just rejected. In that case the oldest piece of a series is now out of order, because the request
// had newer ones. An accepted probe is removed from all.
func (s *search) probePartialWrite(all *[]Piece) bool {
	p := *all
	if countSeries(p) < manySeries {
		return false
	}

	first, rest := splitOldest(p)
	repeated := seriesOf(rest)
	first = slices.DeleteFunc(first, func(q Piece) bool { return !repeated[q.Series] })

	behind := 0
	for _, probe := range sampleEvenly(first, manySeries/3) {
		if !s.allowRequest() {
			return false
		}

		a := s.send([]Piece{probe})
		switch {
		case a.Outcome == Taken:
			s.recordAccepted([]Piece{probe})
			*all = withoutPiece(p, probe)
			return false
		case a.Blame == OutOfOrder:
			behind++
		}
	}
	return behind >= manySeries/6
}

// settleByNewest settles p, whose valid part the receiver has stored. It resends the newest piece
// of each series, which is accepted again if the series is valid.
func (s *search) settleByNewest(p []Piece) {
	older := slices.Clone(p)
	slices.Reverse(older)
	newest, older := splitOldest(older)
	slices.Reverse(newest)
	slices.Reverse(older)

	rejections, open := s.tryPartsAndList(newest)
	bad := map[uint64]Answer{}
	for _, r := range rejections {
		for _, q := range r.pieces {
			bad[q.Series] = r.response
		}
	}

	for _, q := range older {
		a, rejected := bad[q.Series]
		switch {
		case rejected:
			s.rejected = append(s.rejected, rejection{[]Piece{q}, a})
		case open[q.Series]:
			s.unsettled = append(s.unsettled, q)
		default:
			s.alreadyStored = append(s.alreadyStored, q)
		}
	}
	sortByTime(s.unsettled)
}

// tryPartsAndList is like tryParts, and also returns the new rejections and the series that it has
// left unsettled or found failing.
func (s *search) tryPartsAndList(p []Piece) (rejections []rejection, open map[uint64]bool) {
	numRejected := len(s.rejected)
	numUnsettled := len(s.unsettled)
	numFailing := len(s.failing)

	s.tryParts(p)
	return s.rejected[numRejected:], seriesOf(s.unsettled[numUnsettled:], s.failing[numFailing:])
}

// settleOutOfOrder settles p, which has several pieces of a series. It finds the affected series by
// sending the oldest piece of each; the others continue at once. For an affected series, the
// receiver has stored an earlier request whose response was lost, or that was rejected because of
// other pieces.
func (s *search) settleOutOfOrder(p []Piece) {
	first, rest := splitOldest(p)
	rejections, unsettled := s.tryPartsAndList(first)

	behind := map[uint64]bool{}
	for _, r := range rejections {
		for _, q := range r.pieces {
			behind[q.Series] = r.response.Blame == OutOfOrder
			s.discardEnd(q)
		}
	}

	last := map[uint64]int64{}
	for _, q := range rest {
		last[q.Series] = q.Time
	}

	var (
		others []Piece // of series that are not out of order
		late   []Piece // of series without a known end
		all    []Piece // of series that the receiver may have completely
		stored []Piece // up to the first possible end of their series
		young  []Piece // after that end
	)
	for _, q := range rest {
		ends := s.ends[q.Series]
		switch {
		case unsettled[q.Series]:
			s.unsettled = append(s.unsettled, q)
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
		s.recordAccepted(stored)
	}
	for _, q := range stored {
		s.discardEnd(q)
	}
	if len(all) > 0 {
		s.settleByNewest(all)
	}

	s.tryPieces(others)
	s.tryPieces(young)
	s.catchUp(late)
}

// catchUp settles p, whose series are all out of order up to some time. It advances by one piece of
// each series until the receiver accepts them.
func (s *search) catchUp(p []Piece) {
	for i := 0; len(p) > 0; i++ {
		if s.shouldStop() {
			s.unsettled = append(s.unsettled, p...)
			return
		}

		if s.uneven {
			s.settleOutOfOrder(p)
			return
		}

		first, rest := splitOldest(p)
		a := s.send(first)
		if a.Outcome == Refused && a.Blame == OutOfOrder {
			if len(first) > 1 {
				probe := first[i%len(first)]
				if b := s.send([]Piece{probe}); b.Outcome == Taken { // its series has caught up, others have not
					s.recordAccepted([]Piece{probe})
					s.tryParts(withoutPiece(p, probe))
					return
				}
			}

			s.recordRejected(first, a)
			p = rest
			continue
		}

		s.handleResponse(first, a)
		s.tryPieces(rest)
		return
	}
}

// splitInTwo splits p into parts that can be sent consecutively. head has as many series as are
// likely to be all valid, given the results so far. For a single series, head is the older half.
func (s *search) splitInTwo(p []Piece) (head, tail []Piece) {
	n := countSeries(p)
	if n == 1 {
		return p[:len(p)/2], p[len(p)/2:]
	}

	most := n / 2
	if s.badSeries > 0 {
		most = min(most, max(1, 7*s.settledSeries/(10*s.badSeries)))
	}
	return splitAfterSeries(p, most)
}
