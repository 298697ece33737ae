package deliver

import (
	"cmp"
	"context"
	"slices"
	"time"
)

// Prometheus rejects a request whole, so one series in conflict hides the series that have
// recovered. The side queue therefore probes suspected series alone, with a request for about every
// second sample. A limit spares the receiver if many series stay in conflict. Conflicts tend to end
// together, so all series are probed as soon as one has recovered.
//
// A probe starts with the oldest waiting piece, because no data is lost if that is accepted.

const (
	probeRate  = 5 // requests per second
	probeBurst = 100

	// Some probes continue after a burst, so that the recovery of many series is never overlooked.
	// Each may take two requests of probeRate.
	steadyRate  = 2 // probes per second
	steadyBurst = 6

	// probeDelay is the time for which a new conflict gets no probes, since finding its series has
	// just taken many requests.
	probeDelay = 30 * time.Second

	// minProbes is the number of series of a rejected request that are probed with every scrape.
	minProbes = 3

	// enoughJumps is the number of series that were accepted only with their newest piece, after
	// which the oldest pieces of the others are not tried.
	enoughJumps = 3
)

// probeSuspects probes the series that are due. It reports whether one has recovered.
func (sq *sideQueue) probeSuspects(ctx context.Context) (recovered bool) {
	if sq.e.Failures() > 0 || !sq.hasProbeCredit() {
		return false
	}
	s, _ := sq.e.newSearch(ctx, &responseStreak{lost: true})
	limiter, paid := sq.e.conflicts.seriesLimiter, 0
	s.trySpend = func() bool {
		switch {
		case len(s.accepted) > 0:
			return sq.e.conflicts.examineLimiter.Allow()
		case !sq.spendProbeCredit():
			return false
		case limiter.Allow():
			paid++
			return true
		}
		return sq.e.conflicts.steadyLimiter.Allow()
	}
	send, requests := s.send, 0
	s.send = func(p []Piece) Answer { requests++; return send(p) }
	p := s.probeSeries(sq.listSuspects(sq.buffer))
	if requests > paid && len(s.accepted) == 0 { // later probes make up for these requests
		limiter.ReserveN(time.Now(), min(requests-paid, probeBurst))
	}
	sq.finishExamination(p, s)
	return len(s.accepted) > 0
}

// probeSeries probes the waiting pieces of each series in turn, and returns the pieces that it has
// handled.
func (s *search) probeSeries(list [][]Piece) (handled []Piece) {
	var newest, older []Piece
	var conflict Answer
	jumps := 0
	for _, p := range list {
		if last := len(p) - 1; len(s.accepted) > 0 && (last == 0 || jumps >= enoughJumps) {
			newest, older = append(newest, p[last]), append(older, p[:last]...)
		} else if s.shouldStop() || !s.trySpend() {
			break
		} else if a, jumped := s.probeOneSeries(p); jumped {
			conflict = a
			jumps++
		}
		handled = append(handled, p...)
	}
	s.tryPieces(newest)
	open := seriesOf(s.unsettled, s.failing)
	left, obsolete := partition(older, func(q Piece) bool { return open[q.Series] })
	s.recordRejected(obsolete, conflict)
	s.unsettled = append(s.unsettled, left...)
	sortByTime(s.unsettled)
	return handled
}

// probeOneSeries sends the oldest piece of the series p, and after a conflict its newest one. It returns the
// first response. jumped is true if only the second request was accepted.
func (s *search) probeOneSeries(p []Piece) (a Answer, jumped bool) {
	last := len(p) - 1
	switch a = s.send(p[:1]); {
	case a.Outcome == Failed || a.Outcome == Barred:
		s.unsettled = append(s.unsettled, p...)
	case !a.Conflict:
		s.handleResponse(p[:1], a)
		s.unsettled = append(s.unsettled, p[1:]...)
	case last == 0, last == 1 && len(s.accepted) == 0: // one request stands for two scrapes
		s.recordRejected(p, a)
	default:
		switch b := s.send(p[last:]); {
		case b.Conflict:
			s.recordRejected(p, b)
		case b.Outcome == Taken || b.Outcome == Stored:
			s.recordRejected(p[:last], a)
			s.recordAccepted(p[last:])
			return a, true
		default:
			s.recordRejected(p[:1], a)
			s.unsettled = append(s.unsettled, p[1:]...)
		}
	}
	return a, false
}

// listSuspects returns the waiting pieces of the suspected series, the least recently rejected first.
// It leaves out a series for which this node's own request may be the cause of a rejection.
func (t *seriesTracker) listSuspects(h pieceBuffer) (list [][]Piece) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for series, p := range h.series {
		if m := t.states[series]; m.conflict.suspected && !m.conflict.untried && len(m.ends) == 0 {
			list = append(list, p)
		}
	}
	slices.SortFunc(list, func(p, q []Piece) int {
		a, b := p[0].Series, q[0].Series
		return cmp.Or(cmp.Compare(t.states[a].conflict.rejected, t.states[b].conflict.rejected), cmp.Compare(a, b))
	})
	return list
}

// earnProbeCredit allows probes for p, which was rejected with a conflict.
func (t *seriesTracker) earnProbeCredit(p []Piece, now time.Time) {
	t.mu.Lock()
	defer t.mu.Unlock()
	n := 0
	for _, q := range p {
		c := &t.ensureStateLocked(q.Series).conflict
		if c.since = cmp.Or(c.since, now.UnixMilli()); now.Sub(time.UnixMilli(c.since)) >= probeDelay {
			n++
		}
	}
	t.probeCredit = min(probeBurst, t.probeCredit+max((n+1)/2, min(n, minProbes)))
}

func (t *seriesTracker) hasProbeCredit() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.probeCredit > 0
}

func (t *seriesTracker) spendProbeCredit() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	had := t.probeCredit > 0
	t.probeCredit = max(0, t.probeCredit-1)
	return had
}
