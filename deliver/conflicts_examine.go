package deliver

import (
	"context"
	"slices"
	"time"
)

// A lane's search for single series in conflict has a small budget, because all series of the lane
// wait for it. The side queue continues the search with the oldest waiting piece of each series:
//
//	unexamined ─┬─ accepted alone or with others ──► sent like any diverted series
//	            └─ rejected alone ──► suspected ──► untried pieces: one request for each scrape
//
// The series in such a request lose their pieces together. That is only done for pieces that are
// older than the series' last rejection alone, or if the receiver stores the valid part of a request.
//
// A suspected series without untried pieces returns to its lane (conflicts_series.go).

// The limit of requests for that search. A series in conflict takes one to five of them, once.
const (
	examineRate  = 100 // per second
	examineBurst = 20_000
)

// maxUntried is the number of pieces that may remain untried after an examination. They have
// arrived meanwhile, and so would others during the next one. None may remain if the receiver stores
// the valid part of a request, because a series can then have recovered unnoticed.
const maxUntried = 3

// examineConflicts searches until no piece is left to examine. It reports whether there were any.
func (sq *sideQueue) examineConflicts(ctx context.Context) (found bool) {
	for round := 0; ctx.Err() == nil && sq.e.Failures() == 0; round++ {
		sq.fillBuffer()
		unexamined, suspected := sq.listUntried(sq.buffer, sq.e.maxRequestItems())
		p := slices.Concat(unexamined, suspected)
		if len(p) == 0 {
			break
		}
		s, _ := sq.e.newSearch(ctx, &responseStreak{lost: true, ends: sq.possibleEnds(p)})
		s.trySpend = sq.e.conflicts.examineLimiter.Allow
		s.tryPieces(unexamined)
		if len(suspected) > 0 { // the first series is also sent alone, so they take turns
			first := round % len(suspected)
			s.catchUp(slices.Concat(suspected[first:], suspected[:first]))
		}
		sq.finishExamination(p, s, suspected...)
		if found = true; len(s.unsettled) > 0 {
			break
		}
	}
	return found
}

// finishExamination applies the result of s for p, which has the oldest pieces of some series. The
// pieces in walked were not rejected alone.
func (sq *sideQueue) finishExamination(p []Piece, s *search, walked ...Piece) {
	if len(p) == 0 {
		return
	}
	sq.e.dropRejected(s)
	sq.settleExamined(p, s, seriesOf(walked), time.Now())
	sq.buffer.removeOldest(p)
	sq.ackSettled(p, append(s.unsettled, s.failing...))
}

// requestExamination marks the diverted series of p as possibly in conflict.
func (t *seriesTracker) requestExamination(p []Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, q := range p {
		if m := t.states[q.Series]; m != nil && m.diverted && !m.conflict.suspected {
			m.conflict.unexamined = true
		}
	}
}

// listUntried returns the oldest piece of up to limit series that examineConflicts has to send.
func (t *seriesTracker) listUntried(h pieceBuffer, limit int) (unexamined, suspected []Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for series, p := range h.series {
		m := t.states[series]
		switch c := &m.conflict; {
		case c.unexamined:
			unexamined = append(unexamined, p[0])
		case !c.suspected || !c.untried:
		case p[0].Time <= c.rejected, c.partial:
			suspected = append(suspected, p[0])
		case c.walked && m.waiting <= maxUntried:
			c.untried, c.walked = false, false
		default:
			unexamined = append(unexamined, p[0])
		}
	}
	sortBySeries(unexamined)
	sortBySeries(suspected)
	return unexamined[:min(limit, len(unexamined))], suspected[:min(limit, len(suspected))]
}

// settleExamined updates the series states for finishExamination.
func (t *seriesTracker) settleExamined(p []Piece, s *search, walked map[uint64]bool, now time.Time) {
	t.applySearch(p, s, now)
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range s.rejected {
		for _, q := range r.pieces {
			m, ends := t.states[q.Series], s.ends[q.Series]
			c := &m.conflict
			isInherited := q.Time < t.started && !c.suspected && m.outOfOrder < secondWriterThreshold
			switch mayBeOwn := r.response.Blame == OutOfOrder && (isInherited || len(ends) > 0 && slices.Max(ends) > q.Time); {
			case !r.response.Conflict:
				c.unexamined, c.suspected = false, false
			case mayBeOwn: // this node's own request may be the cause of the rejection
				m.ends = ends
			case !walked[q.Series]:
				c.unexamined, c.suspected, c.rejected, t.suspects = false, true, s.now, true
			}
			c.walked, c.partial = c.untried && m.waiting > 0, r.response.Partial
		}
	}
	for series := range seriesOf(append(s.accepted, s.failing)...) {
		m := t.states[series]
		m.conflict, m.retryAt = seriesConflict{}, now
	}
	for series := range seriesOf(s.accepted...) {
		t.states[series].rejections = 0 // its other pieces need no budget
	}
}
