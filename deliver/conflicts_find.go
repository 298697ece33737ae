package deliver

import (
	"cmp"
	"slices"

	"golang.org/x/time/rate"
)

// A group without a canary has a second writer if this many of its series are rejected alone.
const (
	groupWitnesses = 16
	minWitnesses   = 8 // a smaller group is searched series by series
)

// newCanaryLimiter returns the limit of requests with canaries, which is about one per group.
func newCanaryLimiter() *rate.Limiter { return rate.NewLimiter(100, 5000) }

// findConflicts examines p, which was rejected with the conflict a, for groups with a second
// writer. It settles their pieces without a request for each series, and returns the others.
// changed is true if the rest may be acceptable now.
func (e *Endpoint) findConflicts(s *search, p []Piece, a Answer) (rest []Piece, changed bool) {
	canaries, rest := partition(p, isCanary)
	if len(canaries) == 0 {
		return e.findConflictsByWitnesses(s, p, a)
	}
	spend := s.spend
	s.spend = e.canaryLimiter.Allow // the search for single series may have spent its budget
	s.try(canaries)
	s.spend = spend
	accepted := seriesOf(append(s.good, s.known)...)
	until, suspected := map[uint64]Piece{}, map[uint64]bool{}
	for _, r := range s.refused {
		for _, q := range r.pieces {
			if last, known := until[q.Group]; r.answer.Conflict && (!known || q.Time > last.Time) {
				until[q.Group] = q
			}
		}
	}
	for _, canary := range until {
		if !accepted[canary.Series] {
			e.confirmConflict(canary, a)
		}
	}
	if e.conflicts.countOngoing() >= widespreadGroups {
		for _, canary := range s.left {
			e.confirmConflict(canary, a)
			suspected[canary.Group] = true
		}
		rest, s.left, s.unasked = append(rest, s.left...), nil, nil
	}
	var rejected []Piece
	rest = slices.DeleteFunc(rest, func(q Piece) bool {
		canary, known := until[q.Group]
		switch {
		case suspected[q.Group] || known && q.Time <= canary.Time && !accepted[canary.Series]:
			rejected = append(rejected, q)
		case known && q.Time <= canary.Time:
			// The canary's later samples are there, so the receiver has stored the valid part of the
			// request, or another writer's samples.
			s.known = append(s.known, q)
		default:
			return false
		}
		return true
	})
	s.refuse(rejected, a)
	return rest, len(until)+len(suspected) > 0
}

// findConflictsByWitnesses is findConflicts for a request without canaries.
func (e *Endpoint) findConflictsByWitnesses(s *search, p []Piece, a Answer) (rest []Piece, changed bool) {
	settled, conflicting := map[uint64]bool{}, map[uint64]bool{}
	for _, group := range splitByGroup(p) {
		witnesses := bySeries(group)
		if group[0].Group == 0 || len(witnesses) < minWitnesses {
			continue
		}
		// The hashes choose the witnesses, so that they follow no pattern of labels.
		slices.SortFunc(witnesses, func(a, b []Piece) int { return cmp.Compare(a[0].Series, b[0].Series) })
		all := true
		for _, series := range witnesses[:min(groupWitnesses, len(witnesses))] {
			if s.stop() {
				all = e.conflicts.countOngoing() >= widespreadGroups
				break
			}
			refused := len(s.refused)
			s.try(series)
			settled[series[0].Series] = true
			if all = countConflicts(s.refused[refused:]) == len(series); !all {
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
	s.refuse(rejected, a)
	return rest, len(rejected) > 0 || len(s.refused) > 0
}

// countConflicts returns the number of pieces that were rejected with a conflict.
func countConflicts(list []refusal) (n int) {
	for _, r := range list {
		if r.answer.Conflict {
			n += len(r.pieces)
		}
	}
	return n
}

// confirmConflict records that the group of q has a second writer, and logs a new conflict.
func (e *Endpoint) confirmConflict(q Piece, a Answer) {
	if e.conflicts.confirm(q) {
		e.refusals.tell(e.cfg.Log, e.cfg.Items, []string{e.signal.Name(q) + " and the other series of its target"}, a.Text)
	}
}

// evictConflicts drops the pieces of series that were set apart before the second writer of their
// group was found. The later pieces of these series are sent at once. The result reports whether
// there were any.
func (x *apart) evictConflicts() bool {
	var obsolete []Piece
	for _, p := range x.held.of {
		if until, known := x.e.conflicts.findEnd(p[0].Group); known && p[0].Time <= until {
			old, _ := splitAt(p, until)
			obsolete = append(obsolete, old...)
		}
	}
	if len(obsolete) == 0 {
		return false
	}
	x.e.signal.Dropped(x.records(obsolete, x.laneOf), "http_400")
	x.held.drop(obsolete)
	x.release(obsolete)
	var open []Piece // in the same records
	for series := range seriesOf(obsolete) {
		open = append(open, x.held.of[series]...)
	}
	x.held.drop(open)
	x.giveBack(slices.Concat(obsolete, open), open)
	return true
}
