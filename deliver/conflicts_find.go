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

// findConflicts examines p, which was rejected with the conflict a, for groups with a second
// writer. It settles their pieces without a request for each series, and returns the others.
// changed is true if the rest may be acceptable now.
func (e *Endpoint) findConflicts(s *search, p []Piece, a Answer) (rest []Piece, changed bool) {
	canaries, rest := partition(p, isCanary)
	if len(canaries) == 0 {
		return e.findConflictsByWitnesses(s, p, a)
	}
	defer func(spend func() bool) { s.trySpend = spend }(s.trySpend)
	s.trySpend = e.conflicts.canaryLimiter.Allow // the search for single series may have spent its budget
	s.tryPieces(canaries)
	rejections := findCanaryRejections(s.rejected, canaries)
	if len(rejections) == 0 && len(s.unsettled) == 0 {
		return rest, false
	}
	accepted, unexamined := seriesOf(append(s.accepted, s.alreadyStored)...), map[uint64]bool{}
	if e.conflicts.countOngoing()+len(rejections) >= widespreadGroups {
		for _, canary := range s.unsettled {
			unexamined[canary.Group] = true
		}
		rest, s.unsettled, s.unsent = append(rest, s.unsettled...), nil, nil
	}
	groups := splitByGroup(rest)
	rest = nil
	for _, group := range groups {
		r, suspected := rejections[group[0].Group]
		delete(rejections, group[0].Group)
		switch {
		case unexamined[group[0].Group]:
			e.confirmConflict(findNewest(group), a)
			s.recordRejected(group, a)
		case suspected:
			rest = append(rest, e.settleSuspect(s, group, r, accepted[r.pieces[0].Series])...)
		default:
			rest = append(rest, group...)
		}
	}
	for _, r := range rejections { // the other series of these groups were in an earlier request
		e.settleSuspect(s, nil, r, accepted[r.pieces[0].Series])
	}
	return rest, true
}

// findCanaryRejections returns the newest canary of each group that was rejected with a conflict.
// It leaves out a canary with a twin, which belongs to another target with the same labels.
func findCanaryRejections(rejected []rejection, canaries []Piece) map[uint64]rejection {
	count, newest := map[[2]uint64]int{}, map[uint64]rejection{}
	for _, q := range canaries {
		count[[2]uint64{q.Series, uint64(q.Time)}]++
	}
	for _, r := range rejected {
		for _, q := range r.pieces {
			last, known := newest[q.Group]
			if r.response.Conflict && count[[2]uint64{q.Series, uint64(q.Time)}] == 1 && (!known || q.Time > last.pieces[0].Time) {
				newest[q.Group] = rejection{[]Piece{q}, r.response}
			}
		}
	}
	return newest
}

// settleSuspect settles a group up to the time of its rejected canary, if the group has a second
// writer. ended is true if a later canary was accepted. It returns the unsettled pieces.
func (e *Endpoint) settleSuspect(s *search, group []Piece, r rejection, ended bool) []Piece {
	canary := r.pieces[0]
	old, young := splitAt(group, canary.Time)
	old, confirmed := e.verifyConflict(s, old, r.response)
	switch {
	case !confirmed:
		return append(old, young...)
	case ended && r.response.Blame == OutOfOrder:
		// The receiver has stored the valid part of the request, or another writer's samples.
		s.alreadyStored = append(s.alreadyStored, old...)
		return young
	case !ended:
		e.confirmConflict(canary, r.response)
	}
	s.recordRejected(old, r.response)
	return young
}

// verifyConflict reports whether the series of a target collide as well as its reports. Only the
// reports do if two different targets have the same labels. It returns the unsettled pieces.
func (e *Endpoint) verifyConflict(s *search, p []Piece, a Answer) (rest []Piece, confirmed bool) {
	reports, others := partition(p, func(q Piece) bool { return q.Report })
	if len(others) == 0 || e.conflicts.countOngoing() >= widespreadGroups {
		return p, true
	}
	if a.Blame != OutOfOrder {
		// At the same time only the series with other values are rejected. The tail of a large
		// target may have none, while earlier requests have had many.
		first, later := splitOldest(others)
		if len(first) < manySeries && e.side.hasDiverted() {
			return p, true
		}
		if s.shouldStop() || !s.trySpend() {
			return p, false
		}
		b := s.send(first)
		if b.Outcome != Taken && b.Outcome != Stored {
			return p, b.Conflict
		}
		s.recordAccepted(first)
		return append(later, reports...), false
	}
	witnesses, _ := splitOldest(others)
	sortBySeries(witnesses)
	for _, w := range witnesses[:min(canaryWitnesses, len(witnesses))] {
		if s.shouldStop() || !s.trySpend() {
			return p, false
		}
		if b := s.send([]Piece{w}); b.Outcome == Taken || b.Outcome == Stored {
			s.recordAccepted([]Piece{w})
			return withoutPiece(p, w), false
		} else if !b.Conflict {
			return p, false
		}
	}
	return p, true
}

// findConflictsByWitnesses is findConflicts for a request without canaries.
func (e *Endpoint) findConflictsByWitnesses(s *search, p []Piece, a Answer) (rest []Piece, changed bool) {
	settled, conflicting := map[uint64]bool{}, map[uint64]bool{}
	for _, group := range splitByGroup(p) {
		witnesses := splitBySeries(group)
		if group[0].Group == 0 || len(witnesses) < minWitnesses {
			continue
		}
		// The hashes choose the witnesses, so that they follow no pattern of labels.
		slices.SortFunc(witnesses, func(a, b []Piece) int { return cmp.Compare(a[0].Series, b[0].Series) })
		all := true
		for _, series := range witnesses[:min(groupWitnesses, len(witnesses))] {
			if s.shouldStop() {
				all = e.conflicts.countOngoing() >= widespreadGroups
				break
			}
			rejected := len(s.rejected)
			s.tryPieces(series)
			settled[series[0].Series] = true
			if all = countConflicts(s.rejected[rejected:]) == len(series); !all {
				break
			}
		}
		if all {
			conflicting[group[0].Group] = true
			e.confirmConflict(findNewest(group), a)
		}
	}
	_, rest = partition(p, func(q Piece) bool { return settled[q.Series] })
	rejected, rest := partition(rest, func(q Piece) bool { return conflicting[q.Group] })
	s.recordRejected(rejected, a)
	return rest, len(rejected) > 0 || len(s.rejected) > 0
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
func (e *Endpoint) confirmConflict(q Piece, a Answer) {
	if e.conflicts.confirmGroup(q) {
		e.rejections.logSeries(e.cfg.Log, e.cfg.Items, []string{e.signal.Name(q) + " and the other series of its target"}, a.Text)
	}
}

// evictConflicts drops obsolete pieces, which were diverted before the second writer of their group
// was found. The later pieces of these series are sent at once. The result reports whether any piece was dropped.
func (sq *sideQueue) evictConflicts() bool {
	var obsolete []Piece
	for _, p := range sq.buffer.series {
		until, _ := sq.e.conflicts.findEnd(p[0].Group)
		if until > 0 && p[0].Time <= until {
			old, _ := splitAt(p, until)
			obsolete = append(obsolete, old...)
		}
	}
	if len(obsolete) == 0 {
		return false
	}
	sq.e.signal.Dropped(sq.joinBySeries(obsolete, sq.laneOf), "http_400")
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
