package deliver

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/queue"
)

const (
	// maxProbes is the number of series that are probed after a rejection without a reason, before
	// the receiver is assumed to reject all data.
	maxProbes = 5

	// maxFailures is the number of consecutive failed requests after which a search assumes an
	// outage.
	maxFailures = 20

	// manyRejected is the number of series from which a second search would cost too many requests,
	// so that they are diverted at their first rejection.
	manyRejected = 10
)

// newSearch returns a search that sends its requests to the receiver and spends the budget of the
// endpoint. interrupted reports whether an outage or ctx has ended the search.
func (e *Endpoint) newSearch(ctx context.Context, v *responseStreak) (s *search, interrupted func() bool) {
	s = &search{
		now: time.Now().UnixMilli(), tooOldStreak: int(e.tooOldStreak.Load()), isolate: e.newIsolator(),
		uneven: v.resent, certain: !v.resent && !v.lost, ends: v.ends,
	}
	failed, unavailable, spent := 0, false, false
	s.send = func(q []Piece) (x Answer) {
		if x = e.postWithRetries(ctx, s, q); x.Outcome != Failed && x.Outcome != Barred {
			failed = 0
			return x
		}
		failed++
		unavailable = x.Unheard || x.RetryAfter > 0
		return x
	}
	s.shouldStop = func() bool { return unavailable || spent || failed > maxFailures || ctx.Err() != nil }
	s.trySpend = func() bool {
		spent = !e.budget.trySpend(time.Now())
		return !spent
	}
	return s, func() bool { return unavailable || ctx.Err() != nil }
}

// searchGated waits at the gate and settles b, which has got the response a, in parts. Pieces that
// are rejected alone are dropped. Series that make the receiver fail are diverted, and so is the
// rest when the budget is spent. The result must be retried after a backoff, because the receiver
// currently accepts no data.
func (e *Endpoint) searchGated(ctx context.Context, b batch, j job, a Answer, v *responseStreak) (again batch, err error) {
	if err := e.gate.enter(ctx, j.position); err != nil {
		return b, err
	}
	defer e.gate.leave()
	return e.runSearch(ctx, e.cutBatch(b), a, v), nil
}

// runSearch does the work of searchGated.
func (e *Endpoint) runSearch(ctx context.Context, p []Piece, a Answer, v *responseStreak) (again batch) {
	s, interrupted := e.newSearch(ctx, v)
	defer func() { v.ends = s.ends }()
	if !v.resent {
		s.recordPossibleEnds(p)
	}
	if !e.probeReceiver(ctx, s, &p, a, v.searches) {
		v.searches++
		return batch{pieces: p}
	}
	stored := a.Conflict && a.Partial
	if a.Conflict && s.certain {
		var changed bool
		if p, changed = e.findConflicts(s, p, a); changed && len(p) > 0 {
			a = s.send(p)
		}
	}
	switch {
	case len(p) == 0:
	case !v.resent && a.Outcome == Refused && hasRepeatedSeries(p) && s.probePartialWrite(&p):
		s.settleByNewest(p)
	default:
		s.handleResponse(p, a)
	}
	if stored { // the receiver has the valid part, and will never accept the rest
		s.alreadyStored, s.unsettled = append(s.alreadyStored, s.unsettled...), nil
	}
	e.tooOldStreak.Store(int64(s.tooOldStreak))
	e.dropRejected(s)
	e.side.addSeries(s.failing, s)
	if interrupted() {
		return batch{pieces: s.unsettled}
	}
	e.side.addSeries(s.unsettled, s)
	return batch{}
}

// postWithRetries sends p for s until the receiver accepts or rejects it, or has failed several
// times. The search needs a definite result, because the next response depends on whether p was
// stored.
func (e *Endpoint) postWithRetries(ctx context.Context, s *search, p []Piece) (a Answer) {
	const maxRetries = 4
	for try := (Try{Since: time.Now()}); ; try.Before++ {
		a = e.postBatch(ctx, batch{pieces: p}, try)
		if a.Outcome != Failed && a.Outcome != Barred {
			s.clearEnds(p, a)
			return a
		}
		if s.certain = false; !s.uneven {
			s.recordPossibleEnds(p)
		}
		if a.RetryAfter > 0 || a.Broken && try.Before > 0 || try.Before == maxRetries {
			return a
		}
		select {
		case <-time.After(computeBackoff(*e.settings.Load(), a, try.Before)):
		case <-ctx.Done():
			return a
		}
	}
}

// probeReceiver reports whether the receiver, whose response to all of p was a, may accept parts of
// p. It sends the oldest pieces of some series, and removes an accepted piece from p. before is the
// number of earlier unsuccessful searches; each one probes different series.
func (e *Endpoint) probeReceiver(ctx context.Context, s *search, p *[]Piece, a Answer, before int) bool {
	series, tries := countSeries(*p), maxProbes
	isolates := a.Broken && s.isolate != nil
	switch {
	case a.Outcome != Refused && series < 2:
		return a.Broken && e.health.hasAcceptedRecently() || isolates && series == 1 && e.probeLaterPieces(ctx, s, p, (*p)[0].Series)
	case a.Outcome != Refused:
		tries = 2 // keeps the number of requests low in an outage
	case a.Blame != Unnamed || series <= maxProbes:
		return true
	}
	first, _ := splitOldest(*p)
	for i := range tries {
		if s.shouldStop() || !s.trySpend() {
			return false
		}
		one := first[(before*tries+i)*(len(first)/tries+1)%len(first)]
		switch b := e.postBatch(ctx, batch{pieces: []Piece{one}}, Try{Since: time.Now()}); {
		case b.Outcome == Taken:
			s.recordAccepted([]Piece{one})
			*p = withoutPiece(*p, one)
			return true
		case b.Outcome != a.Outcome || b.Blame != a.Blame, isolates && e.probeLaterPieces(ctx, s, p, one.Series):
			return true
		}
	}
	return false
}

// dropRejected drops the pieces that were rejected in a search, and records a rejection for their
// series. Series with accepted or unsettled pieces are exempt.
func (e *Endpoint) dropRejected(s *search) {
	if len(s.alreadyStored) > 0 {
		e.signal.Dropped([]queue.Record{e.signal.Join(s.alreadyStored)}, KnownReason)
	}
	if len(s.rejected) == 0 {
		return
	}
	exempt := seriesOf(append(s.accepted, s.unsettled, s.failing)...)
	recorded := map[uint64]bool{}
	var names []string
	for _, r := range s.rejected {
		e.signal.Dropped([]queue.Record{e.signal.Join(r.pieces)}, r.response.Code)
		for _, p := range r.pieces {
			if r.response.Outcome != Refused || recorded[p.Series] || exempt[p.Series] {
				continue
			}
			recorded[p.Series] = true
			if until, known := e.conflicts.findEnd(p.Group); known && p.Time <= until && r.response.Conflict {
				continue
			}
			if e.side.recordRejection(p.Series, r.response, s, time.Now()) {
				names = append(names, e.signal.Name(p))
			}
		}
	}
	if s.hasRejectedMany() {
		e.side.budget.keepOnly(maxProbes) // the search has just examined them; a few show whether they recover
	}
	last := s.rejected[len(s.rejected)-1].response
	if s.numAccepted == 0 && !(last.Conflict && e.health.hasAcceptedRecently()) {
		e.health.recordRejection(last)
	}
	switch {
	case len(names) > 0:
		e.rejections.logSeries(e.cfg.Log, e.cfg.Items, names, last.Text)
	case last.Outcome == Rejected:
		e.rejections.logRequest(e.cfg.Log, e.cfg.Items, last.Text)
	}
}

// hasRejectedMany reports whether s has found manyRejected series with a fault of their own.
func (s *search) hasRejectedMany() bool { return s.certain && s.badSeries >= manyRejected }

// A rejectionLogger logs the names of rejected series, each once and at a limited rate.
type rejectionLogger struct {
	mu              sync.Mutex
	names           []string // not yet logged
	more            int      // series that did not fit into names
	seriesLoggedAt  time.Time
	requestLoggedAt time.Time // when logRequest last logged
}

const maxNames = 20 // per log line

// logSeries logs rejected series, or saves their names for the next line.
func (l *rejectionLogger) logSeries(log *slog.Logger, items string, names []string, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range names {
		if len(l.names) < maxNames {
			l.names = append(l.names, name)
		} else {
			l.more++
		}
	}
	if now := time.Now(); now.Sub(l.seriesLoggedAt) >= quietPeriod {
		log.Warn("the receiver rejects "+items+"; they are discarded", "reason", reason, "series", l.names, "more_series", l.more)
		l.names, l.more, l.seriesLoggedAt = nil, 0, now
	}
}

// logRequest logs that whole requests are rejected, at most once a minute.
func (l *rejectionLogger) logRequest(log *slog.Logger, items, reason string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); now.Sub(l.requestLoggedAt) >= time.Minute {
		log.Warn("the receiver rejects whole requests; their "+items+" are discarded", "reason", reason)
		l.requestLoggedAt = now
	}
}
