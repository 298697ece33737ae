package deliver

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/queue"
)

const (
	// witnesses is how many series are asked for before a receiver that does not say
	// why it refuses is taken for one that takes nothing.
	witnesses = 5

	// maxFailures is how many requests of a search may fail one after the other
	// before that is taken for an outage.
	maxFailures = 20

	// manyRejected is the number of series from which a second search would cost too many
	// requests, so that they are set apart at their first rejection.
	manyRejected = 10
)

// newSearch returns a search that sends its requests to the receiver and spends the budget of the
// endpoint. interrupted reports whether an outage or ctx has ended the search.
func (e *Endpoint) newSearch(ctx context.Context, v *responseStreak) (s *search, interrupted func() bool) {
	s = &search{
		now: time.Now().UnixMilli(), old: int(e.old.Load()), isolate: e.newIsolator(),
		uneven: v.resent, certain: !v.resent && !v.lost, ends: v.ends,
	}
	failed, away, spent := 0, false, false
	s.ask = func(q []Piece) (x Answer) {
		if x = e.insist(ctx, s, q); x.Outcome != Failed && x.Outcome != Barred {
			failed = 0
			return x
		}
		failed++
		away = x.Unheard || x.RetryAfter > 0
		return x
	}
	s.stop = func() bool { return away || spent || failed > maxFailures || ctx.Err() != nil }
	s.spend = func() bool {
		spent = !e.budget.spend(time.Now())
		return !spent
	}
	return s, func() bool { return away || ctx.Err() != nil }
}

// searchInTurn waits at the gate and settles b, which has got the response a, in parts. Pieces
// that are rejected alone are dropped. Series that make the receiver fail are set apart, and so
// is the rest when the budget ends. The result must be sent again after a pause, because the
// receiver accepts nothing now.
func (e *Endpoint) searchInTurn(ctx context.Context, b batch, j job, a Answer, v *responseStreak) (again batch, err error) {
	if err := e.gate.enter(ctx, j.position); err != nil {
		return b, err
	}
	defer e.gate.leave()
	return e.search(ctx, e.cut(b), a, v), nil
}

// search does the work of searchInTurn.
func (e *Endpoint) search(ctx context.Context, p []Piece, a Answer, v *responseStreak) (again batch) {
	s, interrupted := e.newSearch(ctx, v)
	defer func() { v.ends = s.ends }()
	if !v.resent {
		s.mayHave(p)
	}
	if !e.alive(ctx, s, &p, a, v.searches) {
		v.searches++
		return batch{pieces: p}
	}
	conflict, stored := a.Conflict && !v.resent, a.Conflict && a.Partial
	if a.Conflict && s.certain {
		var changed bool
		if p, changed = e.findConflicts(s, p, a); changed && len(p) > 0 {
			a = s.ask(p)
		}
	}
	switch {
	case len(p) == 0:
	case !v.resent && a.Outcome == Refused && repeats(p) && s.storedGood(&p):
		s.newestOnly(p)
	default:
		s.settle(p, a)
	}
	if stored { // the receiver has the valid part, and will never accept the rest
		s.known, s.left = append(s.known, s.left...), nil
	}
	e.old.Store(int64(s.old))
	e.giveUp(s)
	e.apart.take(s.failing, s)
	if interrupted() {
		return batch{pieces: s.left}
	}
	if conflict {
		e.apart.set(s.left, s, time.Now())
		e.apart.requestExamination(s.left)
		for _, r := range s.refused {
			e.apart.requestExamination(r.pieces)
		}
	}
	e.apart.take(s.left, s)
	return batch{}
}

// insist sends p for s until the receiver says whether it takes it, or has failed several
// times: what it does with the next request depends on what it has of this one.
func (e *Endpoint) insist(ctx context.Context, s *search, p []Piece) (a Answer) {
	const most = 4
	for try := (Try{Since: time.Now()}); ; try.Before++ {
		a = e.post(ctx, batch{pieces: p}, try)
		if a.Outcome != Failed && a.Outcome != Barred {
			s.heard(p, a)
			return a
		}
		if s.certain = false; !s.uneven {
			s.mayHave(p)
		}
		if a.RetryAfter > 0 || a.Broken && try.Before > 0 || try.Before == most {
			return a
		}
		select {
		case <-time.After(computeBackoff(*e.settings.Load(), a, try.Before)):
		case <-ctx.Done():
			return a
		}
	}
}

// alive reports whether the receiver, which answered a to all of p, may take parts of
// it: it asks for the oldest pieces of some series. What it takes is removed from p.
// before counts the searches that found nothing: each asks for others.
func (e *Endpoint) alive(ctx context.Context, s *search, p *[]Piece, a Answer, before int) bool {
	series, tries := countSeries(*p), witnesses
	isolates := a.Broken && s.isolate != nil
	switch {
	case a.Outcome != Refused && series < 2:
		return a.Broken && e.health.takes() || isolates && series == 1 && e.probeLaterPieces(ctx, s, p, (*p)[0].Series)
	case a.Outcome != Refused:
		tries = 2 // in an outage that is all there is to ask
	case a.Blame != Unnamed || series <= witnesses:
		return true
	}
	first, _ := frontier(*p)
	for i := range tries {
		if s.stop() || !s.spend() {
			return false
		}
		one := first[(before*tries+i)*(len(first)/tries+1)%len(first)]
		switch b := e.post(ctx, batch{pieces: []Piece{one}}, Try{Since: time.Now()}); {
		case b.Outcome == Taken:
			s.take([]Piece{one})
			*p = without(*p, one)
			return true
		case b.Outcome != a.Outcome || b.Blame != a.Blame, isolates && e.probeLaterPieces(ctx, s, p, one.Series):
			return true
		}
	}
	return false
}

// giveUp drops what the receiver has refused in a search, and remembers whose it
// was. Nothing is held against a series of which it took something, or that is not
// settled yet.
func (e *Endpoint) giveUp(s *search) {
	if len(s.known) > 0 {
		e.signal.Dropped([]queue.Record{e.signal.Join(s.known)}, KnownReason)
	}
	if len(s.refused) == 0 {
		return
	}
	well := seriesOf(append(s.good, s.left, s.failing)...)
	struck := map[uint64]bool{}
	var names []string
	for _, r := range s.refused {
		e.signal.Dropped([]queue.Record{e.signal.Join(r.pieces)}, r.answer.Code)
		for _, p := range r.pieces {
			if r.answer.Outcome != Refused || struck[p.Series] || well[p.Series] {
				continue
			}
			struck[p.Series] = true
			if until, known := e.conflicts.findEnd(p.Group); known && p.Time <= until && r.answer.Conflict {
				continue
			}
			if e.apart.strike(p.Series, r.answer.Blame, s.certain && s.bad >= manyRejected, time.Now()) {
				names = append(names, e.signal.Name(p))
			}
			if s.certain || !r.answer.Conflict { // otherwise this node's own request may be the cause
				e.apart.noteCause(p.Series, r.answer.Conflict)
			}
		}
	}
	if s.certain && s.bad >= manyRejected {
		e.apart.budget.keepOnly(witnesses) // the search has just examined them; a few show whether they recover
	}
	last := s.refused[len(s.refused)-1].answer
	if s.taken == 0 && !(last.Conflict && e.health.takes()) {
		e.health.refuse(last)
	}
	switch {
	case len(names) > 0:
		e.refusals.tell(e.cfg.Log, e.cfg.Items, names, last.Text)
	case last.Outcome == Rejected:
		e.refusals.tellWhole(e.cfg.Log, e.cfg.Items, last.Text)
	}
}

// A ledger names series that were refused in the log: each once, and few lines
// at a time.
type ledger struct {
	mu    sync.Mutex
	names []string // that were not logged yet
	more  int      // series without a place in names
	last  time.Time
	whole time.Time // when the log last said that whole requests are refused
}

const maxNames = 20 // in one line of the log

// tell logs that series were refused, now or with the next ones.
func (l *ledger) tell(log *slog.Logger, items string, names []string, why string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, name := range names {
		if len(l.names) < maxNames {
			l.names = append(l.names, name)
		} else {
			l.more++
		}
	}
	if now := time.Now(); now.Sub(l.last) >= quiet {
		log.Warn("the receiver rejects "+items+"; they are discarded", "reason", why, "series", l.names, "more_series", l.more)
		l.names, l.more, l.last = nil, 0, now
	}
}

// tellWhole logs that whole requests are refused, once a minute.
func (l *ledger) tellWhole(log *slog.Logger, items, why string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if now := time.Now(); now.Sub(l.whole) >= time.Minute {
		log.Warn("the receiver rejects whole requests; their "+items+" are discarded", "reason", why)
		l.whole = now
	}
}
