package deliver

import (
	"cmp"
	"slices"
	"time"
)

// A group has a second writer if this many of its series are rejected alone.
const (
	groupWitnesses  = 16 // without a canary
	minWitnesses    = 8  // a smaller group without a canary is searched series by series
	canaryWitnesses = 8  // in addition to a canary that is out of order
)

// A conflictFinder finds the groups with a second writer during a search, and records them in a
// conflictSet. It is safe for concurrent use.
type conflictFinder struct {
	conflicts *conflictSet
	tracker   *seriesTracker
	signal    Signal
	logger    *rejectionLogger
}

// findConflicts examines p, which was rejected with the conflict a, for groups with a second
// writer. It settles their pieces without a request for each series, and returns the others.
// changed is true if the rest may be acceptable now.
func (f *conflictFinder) findConflicts(s *search, p []Piece, a Answer) (rest []Piece, changed bool) {
	canaries, rest := partition(p, isCanary)
	if len(canaries) == 0 {
		return f.findConflictsByWitnesses(s, p, a)
	}

	// Canaries have a limit of their own, because the search for single series may have spent its budget.
	trySpend := s.trySpend
	defer func() { s.trySpend = trySpend }()
	s.trySpend = f.conflicts.canaryLimiter.Allow

	s.tryPieces(canaries)
	rejections := findCanaryRejections(s.rejected, canaries)
	if len(rejections) == 0 && len(s.unsettled) == 0 {
		return rest, false
	}
	accepted := seriesOf(append(s.accepted, s.alreadyStored)...)

	// In a widespread conflict, the groups whose canaries were not sent count as in conflict too.
	unexamined := map[uint64]bool{}
	if f.conflicts.countOngoing()+len(rejections) >= widespreadGroups {
		for _, canary := range s.unsettled {
			unexamined[canary.Group] = true
		}
		rest = append(rest, s.unsettled...)
		s.unsettled = nil
		s.unsent = nil
	}

	groups := splitByGroup(rest)
	rest = nil
	for _, group := range groups {
		r, suspected := rejections[group[0].Group]
		delete(rejections, group[0].Group)

		switch {
		case unexamined[group[0].Group]:
			f.confirmConflict(findNewest(group), a)
			s.recordRejected(group, a)
		case suspected:
			rest = append(rest, f.settleSuspect(s, group, r, accepted[r.pieces[0].Series])...)
		default:
			rest = append(rest, group...)
		}
	}

	for _, r := range rejections { // the other series of these groups were in an earlier request
		f.settleSuspect(s, nil, r, accepted[r.pieces[0].Series])
	}
	return rest, true
}

// findCanaryRejections returns the newest canary of each group that was rejected with a conflict.
// It leaves out a canary with a twin, which belongs to another target with the same labels.
func findCanaryRejections(rejected []rejection, canaries []Piece) map[uint64]rejection {
	count := map[[2]uint64]int{}
	for _, q := range canaries {
		count[[2]uint64{q.Series, uint64(q.Time)}]++
	}

	newest := map[uint64]rejection{}
	for _, r := range rejected {
		for _, q := range r.pieces {
			last, known := newest[q.Group]
			isNewest := !known || q.Time > last.pieces[0].Time
			isUnique := count[[2]uint64{q.Series, uint64(q.Time)}] == 1
			if r.response.Conflict && isUnique && isNewest {
				newest[q.Group] = rejection{[]Piece{q}, r.response}
			}
		}
	}
	return newest
}

// settleSuspect settles a group up to the time of its rejected canary, if the group has a second
// writer. ended is true if a later canary was accepted. It returns the unsettled pieces.
func (f *conflictFinder) settleSuspect(s *search, group []Piece, r rejection, ended bool) []Piece {
	canary := r.pieces[0]
	old, young := splitAt(group, canary.Time)
	old, confirmed := f.verifyConflict(s, old, r.response)

	switch {
	case !confirmed:
		return append(old, young...)
	case ended && r.response.Blame == OutOfOrder:
		// The receiver has stored the valid part of the request, or another writer's samples.
		s.alreadyStored = append(s.alreadyStored, old...)
		return young
	case !ended:
		f.confirmConflict(canary, r.response)
	}

	s.recordRejected(old, r.response)
	return young
}

// verifyConflict reports whether the series of a target collide as well as its reports. Only the
// reports do if two different targets have the same labels. It returns the unsettled pieces.
func (f *conflictFinder) verifyConflict(s *search, p []Piece, a Answer) (rest []Piece, confirmed bool) {
	reports, others := partition(p, func(q Piece) bool { return q.Report })
	if len(others) == 0 || f.conflicts.countOngoing() >= widespreadGroups {
		return p, true
	}

	if a.Blame != OutOfOrder {
		// At the same time only the series with other values are rejected. The tail of a large
		// target may have none, while earlier requests have had many.
		first, later := splitOldest(others)
		if len(first) < manySeries && f.tracker.hasDiverted() {
			return p, true
		}
		if !s.allowRequest() {
			return p, false
		}

		response := s.send(first)
		if !response.isAccepted() {
			return p, response.Conflict
		}
		s.recordAccepted(first)
		return append(later, reports...), false
	}

	witnesses, _ := splitOldest(others)
	sortBySeries(witnesses)
	for _, w := range witnesses[:min(canaryWitnesses, len(witnesses))] {
		if !s.allowRequest() {
			return p, false
		}

		response := s.send([]Piece{w})
		if response.isAccepted() {
			s.recordAccepted([]Piece{w})
			return withoutPiece(p, w), false
		}
		if !response.Conflict {
			return p, false
		}
	}
	return p, true
}

// findConflictsByWitnesses is findConflicts for a request without canaries.
func (f *conflictFinder) findConflictsByWitnesses(s *search, p []Piece, a Answer) (rest []Piece, changed bool) {
	settled := map[uint64]bool{}     // by series
	conflicting := map[uint64]bool{} // by group
	for _, group := range splitByGroup(p) {
		witnesses := splitBySeries(group)
		if group[0].Group == 0 || len(witnesses) < minWitnesses {
			continue
		}

		// The hashes choose the witnesses, so that they follow no pattern of labels.
		slices.SortFunc(witnesses, func(a, b []Piece) int { return cmp.Compare(a[0].Series, b[0].Series) })
		witnesses = witnesses[:min(groupWitnesses, len(witnesses))]

		if f.tryWitnesses(s, witnesses, settled) {
			conflicting[group[0].Group] = true
			f.confirmConflict(findNewest(group), a)
		}
	}

	_, rest = partition(p, func(q Piece) bool { return settled[q.Series] })
	rejected, rest := partition(rest, func(q Piece) bool { return conflicting[q.Group] })
	s.recordRejected(rejected, a)
	return rest, len(rejected) > 0 || len(s.rejected) > 0
}

// tryWitnesses sends some series of a group one by one, and adds them to settled. It reports whether
// the group counts as in conflict.
func (f *conflictFinder) tryWitnesses(s *search, witnesses [][]Piece, settled map[uint64]bool) bool {
	for _, series := range witnesses {
		if s.shouldStop() {
			return f.conflicts.countOngoing() >= widespreadGroups
		}

		numRejected := len(s.rejected)
		s.tryPieces(series)
		settled[series[0].Series] = true
		if countConflicts(s.rejected[numRejected:]) != len(series) {
			return false
		}
	}
	return true
}

// countConflicts returns the number of pieces that were rejected with a conflict.
func countConflicts(list []rejection) (n int) {
	for _, r := range list {
		if r.response.Conflict {
			n += len(r.pieces)
		}
	}
	return n
}

// confirmConflict records that the group of q has a second writer, and logs a new conflict.
func (f *conflictFinder) confirmConflict(q Piece, a Answer) {
	isNew := f.conflicts.confirmGroup(q)
	if isNew {
		f.logger.logSeries([]string{f.signal.Name(q) + " and the other series of its target"}, a.Text)
	}
}

// evictConflicts drops obsolete pieces, which were diverted before the second writer of their group
// was found. The later pieces of these series are sent at once. The result reports whether any piece
// was dropped.
func (sq *sideQueue) evictConflicts() bool {
	var obsolete []Piece
	for _, p := range sq.buffer.series {
		until, _ := sq.conflicts.findEnd(p[0].Group)
		if until > 0 && p[0].Time <= until {
			old, _ := splitAt(p, until)
			obsolete = append(obsolete, old...)
		}
	}
	if len(obsolete) == 0 {
		return false
	}

	sq.codec.signal.Dropped(sq.joinBySeries(obsolete, sq.laneOf), "http_400")
	sq.buffer.removeOldest(obsolete)
	sq.releaseSeries(obsolete, time.Now())

	var open []Piece // in the same records
	for series := range seriesOf(obsolete) {
		open = append(open, sq.buffer.series[series]...)
	}
	sq.buffer.removeOldest(open)
	sq.ackSettled(slices.Concat(obsolete, open), open)
	return true
}
