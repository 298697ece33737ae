package deliver

import (
	"context"
	"slices"
	"time"
)

// A lane's search for single series in conflict has a small budget, because all series of the lane
// wait for it. The side queue continues the search with the oldest waiting piece of each series:
//
//	unexamined ─┬─ accepted alone or with others ──► sent like any series that is set apart
//	            └─ rejected alone ──► suspected ──► untried pieces: one request for each scrape
//
// A suspected series without untried pieces returns to its lane (conflicts_series.go).

// The limit of requests for that search. A series in conflict takes one to five of them, once.
const (
	examineRate  = 100 // per second
	examineBurst = 20_000
)

// examineConflicts searches until no piece is left to examine. It reports whether there were any.
func (x *apart) examineConflicts(ctx context.Context) (found bool) {
	for round := 0; ctx.Err() == nil && x.e.Failures() == 0; round++ {
		x.read()
		unexamined, suspected := x.listUntried(x.held, x.e.limit())
		p := slices.Concat(unexamined, suspected)
		if len(p) == 0 {
			break
		}
		s, _ := x.e.newSearch(ctx, &responseStreak{lost: true, ends: x.ends(p)})
		s.spend = x.e.conflicts.examineLimiter.Allow
		s.try(unexamined)
		if len(suspected) > 0 { // the first series is also sent alone, so they take turns
			first := round % len(suspected)
			s.catchUp(slices.Concat(suspected[first:], suspected[:first]))
		}
		x.e.giveUp(s)
		x.settleExamined(p, s, time.Now())
		x.held.drop(p)
		x.giveBack(p, append(s.left, s.failing...))
		if found = true; len(s.left) > 0 {
			break
		}
	}
	return found
}

// requestExamination marks the series of p that are set apart as possibly in conflict.
func (x *marks) requestExamination(p []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for _, q := range p {
		if m := x.of[q.Series]; m != nil && m.apart && !m.conflict.suspected {
			m.conflict.unexamined = true
		}
	}
}

// listUntried returns the oldest piece of up to limit series that examineConflicts has to send.
func (x *marks) listUntried(h held, limit int) (unexamined, suspected []Piece) {
	x.mu.Lock()
	defer x.mu.Unlock()
	for series, p := range h.of {
		switch c := x.of[series].conflict; {
		case c.unexamined:
			unexamined = append(unexamined, p[0])
		case c.suspected && c.untried:
			suspected = append(suspected, p[0])
		}
	}
	sortBySeries(unexamined)
	sortBySeries(suspected)
	return unexamined[:min(limit, len(unexamined))], suspected[:min(limit, len(suspected))]
}

// settleExamined records the result of the search s for p, which has one piece of each series.
func (x *marks) settleExamined(p []Piece, s *search, now time.Time) {
	x.settle(p, s, now)
	x.mu.Lock()
	defer x.mu.Unlock()
	for series := range seriesOf(append(s.good, s.failing)...) {
		m := x.of[series]
		m.conflict, m.next = seriesConflict{}, now
	}
	for _, r := range s.refused {
		for _, q := range r.pieces {
			// Before its last end, this node's own request may be the cause of the rejection.
			if m := x.of[q.Series]; !r.answer.Conflict || len(s.ends[q.Series]) == 0 || slices.Max(s.ends[q.Series]) <= q.Time {
				m.conflict.unexamined, m.conflict.suspected = false, r.answer.Conflict
				x.suspects = x.suspects || r.answer.Conflict
			} else {
				m.ends = s.ends[q.Series]
			}
		}
	}
}
