package deliver

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// maxProbes is the number of series that are probed after a rejection without a reason, before
	// the receiver is assumed to reject all data.
	maxProbes = 5

	// maxFailures is the number of consecutive failed requests after which a search assumes an
	// outage.
	maxFailures = 20

	// searchBudget is the capacity of a searcher's budget, in requests.
	searchBudget = 2000
)

// A searcher runs the searches for the rejected requests of an endpoint's senders, within a budget,
// and applies their results. It is safe for concurrent use.
type searcher struct {
	client     *receiverClient
	codec      *batchCodec
	side       *sideQueue
	rejections *rejectionHandler
	finder     *conflictFinder

	budget       *budget
	tooOldStreak atomic.Int64 // see search
}

// newSearch returns a search that sends its requests to the receiver and spends the budget of r.
// interrupted reports whether an outage or ctx has ended the search.
func (r *searcher) newSearch(ctx context.Context, streak *responseStreak) (s *search, interrupted func() bool) {
	s = &search{
		now:          time.Now().UnixMilli(),
		tooOldStreak: int(r.tooOldStreak.Load()),
		isolate:      r.codec.newIsolator(),
		uneven:       streak.resent,
		certain:      !streak.resent && !streak.lost,
		ends:         streak.ends,
	}

	var failed int
	var unavailable, spent bool
	s.send = func(p []Piece) Answer {
		a := r.client.postWithRetries(ctx, s, p)
		if !a.isFailure() {
			failed = 0
			return a
		}

		failed++
		unavailable = a.Unheard || a.RetryAfter > 0
		return a
	}
	s.trySpend = func() bool {
		spent = !r.budget.trySpend(time.Now())
		return !spent
	}

	interrupted = func() bool { return unavailable || ctx.Err() != nil }
	s.shouldStop = func() bool { return spent || failed > maxFailures || interrupted() }
	return s, interrupted
}

// searchGated waits at the gate and settles b, which has got the response a, in parts. Pieces that
// are rejected alone are dropped. Series that make the receiver fail are diverted, and so is the
// rest when the budget is spent. The result must be retried after a backoff, because the receiver
// currently accepts no data.
func (r *searcher) searchGated(ctx context.Context, b batch, j job, a Answer, streak *responseStreak) (again batch, err error) {
	if err := r.client.gate.enter(ctx, j.position); err != nil {
		return b, err
	}
	defer r.client.gate.leave()

	return r.runSearch(ctx, r.codec.cutBatch(b), a, streak), nil
}

// runSearch does the work of searchGated.
func (r *searcher) runSearch(ctx context.Context, p []Piece, a Answer, streak *responseStreak) (again batch) {
	s, interrupted := r.newSearch(ctx, streak)
	defer func() { streak.ends = s.ends }()
	if !streak.resent {
		s.recordPossibleEnds(p)
	}

	if !r.probeReceiver(ctx, s, &p, a, streak.searches) {
		streak.searches++
		return batch{pieces: p}
	}

	hasValidPart := a.Conflict && a.Partial
	if a.Conflict && s.certain {
		var changed bool
		p, changed = r.finder.findConflicts(s, p, a)
		if changed && len(p) > 0 {
			a = s.send(p)
		}
	}

	mayBePartlyStored := !streak.resent && a.Outcome == Refused && hasRepeatedSeries(p)
	switch {
	case len(p) == 0:
	case mayBePartlyStored && s.probePartialWrite(&p):
		s.settleByNewest(p)
	default:
		s.handleResponse(p, a)
	}
	if hasValidPart { // the receiver will never accept the rest
		s.alreadyStored = append(s.alreadyStored, s.unsettled...)
		s.unsettled = nil
	}

	r.tooOldStreak.Store(int64(s.tooOldStreak))
	r.rejections.dropRejected(s)
	r.side.addSeries(s.failing, s)

	if interrupted() {
		return batch{pieces: s.unsettled}
	}
	r.side.addSeries(s.unsettled, s)
	return batch{}
}

// probeReceiver reports whether the receiver, whose response to all of p was a, may accept parts of
// p. It sends the oldest pieces of some series, and removes an accepted piece from p. before is the
// number of earlier unsuccessful searches; each one probes different series.
func (r *searcher) probeReceiver(ctx context.Context, s *search, p *[]Piece, a Answer, before int) bool {
	series := countSeries(*p)
	canIsolate := a.Broken && s.isolate != nil

	tries := maxProbes
	switch {
	case a.Outcome != Refused && series < 2:
		if a.Broken && r.client.health.hasAcceptedRecently() {
			return true
		}
		return canIsolate && series == 1 && r.probeLaterPieces(ctx, s, p, (*p)[0].Series)
	case a.Outcome != Refused:
		tries = 2 // keeps the number of requests low in an outage
	case a.Blame != Unnamed || series <= maxProbes:
		return true
	}

	first, _ := splitOldest(*p)
	for i := range tries {
		if !s.allowRequest() {
			return false
		}

		probe := first[(before*tries+i)*(len(first)/tries+1)%len(first)]
		response := r.client.postProbe(ctx, probe)
		switch {
		case response.Outcome == Taken:
			s.recordAccepted([]Piece{probe})
			*p = withoutPiece(*p, probe)
			return true
		case response.Outcome != a.Outcome || response.Blame != a.Blame:
			return true
		case canIsolate && r.probeLaterPieces(ctx, s, p, probe.Series):
			return true
		}
	}
	return false
}
