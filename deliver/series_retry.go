package deliver

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

// This file has the methods of seriesTracker that select the next pieces of the side queue, and
// that apply the result of their request.

// listDue returns the pieces of h to retry now. They belong to at most maxSeries due series of one
// tenant, or fewer once limit pieces are reached. Rejected series come last, and contested ones are
// left to the sweep.
func (t *seriesTracker) listDue(h pieceBuffer, maxSeries, limit int, now time.Time) (p []Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()

	isLater := func(series uint64) bool {
		m := t.series[series]
		return len(h.series[series]) == 0 || m.state == contested || m.retryAt.After(now)
	}

	list := slices.DeleteFunc(t.candidates, isLater)
	if len(list) < maxSeries { // sorting all series for each request would cost more than the request
		list = slices.DeleteFunc(slices.Collect(maps.Keys(h.series)), isLater)
	}

	slices.SortFunc(list, func(a, b uint64) int {
		m, o := t.series[a], t.series[b]
		return cmp.Or(cmp.Compare(m.state, o.state), m.retryAt.Compare(o.retryAt), cmp.Compare(a, b))
	})
	t.candidates = list[:min(len(list), max(2*maxSeries, 256))]

	for _, series := range list[:min(maxSeries, len(list))] {
		if len(p) >= limit {
			break
		}
		if len(p) > 0 && h.series[series][0].Tenant != p[0].Tenant {
			continue
		}
		p = append(p, t.series[series].selectSendable(h.series[series])...)
	}
	sortByTime(p)
	return p
}

// selectSendable returns the waiting pieces p that may share a request. An unsure series is sent
// piece by piece until one is accepted: if the response to several were lost, the end of the
// receiver's data could not be determined.
func (m *trackedSeries) selectSendable(p []Piece) []Piece {
	if m.state == unsure {
		return p[:1]
	}
	if len(m.ends) == 0 {
		return p
	}

	upToEnd, _ := splitAt(p, m.ends[len(m.ends)-1])
	return p[:max(1, len(upToEnd))]
}

// listContested returns the waiting pieces of each contested series, the least recently probed
// series first.
func (t *seriesTracker) listContested(h pieceBuffer) (list [][]Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()

	for series, p := range h.series {
		if t.series[series].state == contested {
			list = append(list, p)
		}
	}

	slices.SortFunc(list, func(p, q []Piece) int {
		a, b := p[0].Series, q[0].Series
		return cmp.Or(t.series[a].retryAt.Compare(t.series[b].retryAt), cmp.Compare(a, b))
	})
	return list
}

// hasRejected reports whether a series of p is in the state rejected.
func (t *seriesTracker) hasRejected(p []Piece) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.ContainsFunc(p, func(q Piece) bool { return t.series[q.Series].state == rejected })
}

// A seriesResult is the part of a search that concerns one series.
type seriesResult struct {
	open     int // pieces that still wait
	accepted bool
	failed   bool // it makes the receiver fail
	unsent   bool // the search did not reach it

	hasPossibleEnd bool // the receiver may already have some of the open pieces; see search.ends

	dropped  int    // pieces that were rejected alone
	newest   int64  // time of the last of them
	response Answer // to that piece
}

// listResults returns the result of s for each series of p.
func (s *search) listResults(p []Piece) map[uint64]*seriesResult {
	results := map[uint64]*seriesResult{}
	for series := range seriesOf(p) {
		results[series] = &seriesResult{}
	}

	for series := range seriesOf(s.accepted...) {
		results[series].accepted = true
	}
	for _, q := range s.unsettled {
		results[q.Series].open++
		results[q.Series].hasPossibleEnd = len(s.ends[q.Series]) > 0
	}
	for _, q := range s.unsent {
		results[q.Series].unsent = true
	}
	for _, q := range s.failing {
		results[q.Series].open++
		results[q.Series].failed = true
	}
	for _, r := range s.rejected {
		for _, q := range r.pieces {
			one := results[q.Series]
			one.dropped++
			one.newest = q.Time
			one.response = r.response
		}
	}
	return results
}

// applySearch records the result of s for p, the oldest pieces of some diverted series.
func (t *seriesTracker) applySearch(p []Piece, s *search, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()

	results := s.listResults(p)
	for series, n := range countBySeries(p) {
		m := t.series[series]
		r := results[series]
		switch {
		case r.accepted:
			t.acceptLocked(m, now)
		case r.unsent && len(results) > 1: // it is still due
		default:
			t.applyFailureLocked(m, r, s.certain, now)
		}

		m.ends = nil
		if r.open > 0 {
			m.ends = s.ends[series]
		}
		t.removeWaitingLocked(m, n-r.open, now)
	}
}

// applyFailureLocked records that no piece of a series was accepted, and schedules its next retry.
// certain is false if a response was lost.
func (t *seriesTracker) applyFailureLocked(m *trackedSeries, r *seriesResult, certain bool, now time.Time) {
	switch {
	case r.failed:
		t.applyLocked(m, onRejection, now)
	case r.dropped > 0 && r.response.Blame != TooOld:
		hasLaterEnd := len(m.ends) > 0 && m.ends[len(m.ends)-1] > r.newest
		mayBeOwn := !certain || m.state == unsure || hasLaterEnd

		// Only the last piece of a request whose response was lost can show a second writer. If the
		// budget has ended before that piece, the series keeps its state until the next retry.
		isUndecided := mayBeOwn && r.hasPossibleEnd && r.response.Blame == OutOfOrder
		if isUndecided {
			break
		}

		m.repeats += r.dropped
		event := classifyRejection(r.response, mayBeOwn && m.repeats < maxRepeats)
		t.applyLocked(m, event, now)
		if event == onRepeat {
			m.retryAt = now // its next piece is due when the other series have had their turn
			return
		}
		m.repeats = 0
	}

	m.retries++
	m.scheduleRetry(now)
}
