package deliver

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/queue"
)

// sideQueue holds series that the receiver refuses again and again, or that make it fail,
// so that they do not hold up the others. What comes of them is kept in a log of its
// own, beside the endpoint's, and asked for now and then, as far as the budget goes.
//
//	lane ─divert─► log ─► held ─ask─► taken: the series is well again
//	                                  refused alone: given up; the series stays here
//
// The log's own cursor cannot pass a series that waits for long. So what is settled
// behind it is written down as well: the next process does not ask for it again.
//
// Invariant: while anything of a series is here, nothing of it is sent by a lane, except
// to find the end of a conflict (conflicts_series.go).
type sideQueue struct {
	seriesTracker
	e      *Endpoint
	budget budget

	dir     string
	opening sync.Mutex
	queue   atomic.Pointer[queue.Log] // nil until it is needed
	opened  chan struct{}             // closed when log is set

	diverting sync.RWMutex // held for reading while pieces are on their way to the log
	dropped   int64        // records that the log has lost to its cap, as far as marks know it

	freeRequests int           // requests that series may take now that were never refused
	compactedAt  time.Time     // when the log was last written anew
	retryAt      time.Time     // when to ask again although nobody answers
	buffer       pieceBuffer   // what was read from log and is not settled; run's alone
	arrived      chan struct{} // signal: pieces were set apart that may be of a suspected series
	lastRound    chan struct{} // closed when everything is to be asked for once more
	done         chan struct{} // closed when that is done

	ctx            context.Context // of run
	stop           func()
	startLastRound func() // closes last
}

const (
	sideQueueBytes = 64 << 20 // cap of the log
	maxBuffered    = 50_000   // pieces that are in memory at a time
	sideBudget     = 30       // requests

	// sideCreditPerAccept is the requests that come back for each accepted one. With the refunds, series
	// that are always rejected add less than half to the number of requests.
	sideCreditPerAccept = 0.2

	// creditPerRestoredSeries is how many requests there are in addition for each series that an earlier
	// process has left here: it takes some to find out how far it has sent them.
	creditPerRestoredSeries = 4

	// While draining everything is asked for once more.
	lastRoundBudget  = 500 // requests
	lastRoundTimeout = 10 * time.Second

	// sideQueueSuffix is that of the log's directory. No endpoint has a name with a dot.
	sideQueueSuffix = ".apart"
)

// Lanes of the log say why a series is here, so that the next process knows it.
const (
	rejectedLane     = 1 << iota // the receiver has refused something of it
	unsureLane                   // the receiver may have more of it than we know
	secondWriterLane             // somebody else writes it, too: much of it was out of order
	markerLane                   // the piece is no piece to send, but a note
	conflictLane                 // it may be in conflict: see conflicts_examine.go
	suspectLane                  // the examination has shown a second writer

	settledLane = markerLane                // what there is of the series up to this piece is settled
	sentLane    = markerLane | rejectedLane // the series was sent up to this piece
)

func (x *sideQueue) init(e *Endpoint) {
	x.e, x.dir = e, e.cfg.Dir(e.cfg.Root)+sideQueueSuffix
	x.states, x.started = map[uint64]*seriesState{}, time.Now().UnixMilli()
	x.lastRound, x.done, x.opened = make(chan struct{}), make(chan struct{}), make(chan struct{})
	x.arrived = make(chan struct{}, 1)
	x.budget.capacity = sideBudget
	x.ctx, x.stop = context.WithCancel(context.Background())
	x.startLastRound = sync.OnceFunc(func() { close(x.lastRound) })
}

// addSeries sets the series of p apart, with p, which s has not settled.
func (x *sideQueue) addSeries(p []Piece, s *search) {
	if len(p) > 0 {
		x.setDiverted(p, s, time.Now())
		x.divertPieces(p)
		x.markEnds(p, s.ends)
	}
}

// divertPieces keeps the pieces of p whose series are set apart, and returns the others.
func (x *sideQueue) divertPieces(p []Piece) (others []Piece) { return x.divertTried(p, false) }

// divertTried is like divert. tried is true if p was rejected with a conflict.
func (x *sideQueue) divertTried(p []Piece, tried bool) (others []Piece) {
	x.diverting.RLock()
	defer x.diverting.RUnlock()
	diverted, others := x.partitionDiverted(p, tried)
	if x.appendPieces(diverted); len(diverted) > 0 && x.mayHaveSuspects() {
		notify(x.arrived)
	}
	return others
}

// run sends the waiting pieces until stop or startLastRound is called.
func (x *sideQueue) run(s *supervise.Supervisor) {
	ctx := supervise.NewContext(x.ctx, s)
	defer close(x.done)
	ticker := time.NewTicker(minSeriesBackoff)
	defer ticker.Stop()
	for {
		select {
		case now := <-ticker.C:
			if x.hasDiverted() {
				x.resolveConflicts(ctx)
				x.retryDue(ctx, time.Now())
				x.compactQueue(now)
				x.expireStates(now)
			}
			x.fillBuffer() // notes would count as waiting items until they are read
		case <-x.arrived:
			if x.resolveConflicts(ctx) {
				x.retryDue(ctx, time.Now())
			}
		case <-x.lastRound:
			x.fillBuffer()
			x.budget.reset(lastRoundBudget)
			ctx, cancel := context.WithTimeout(ctx, lastRoundTimeout)
			defer cancel()
			x.retryDue(ctx, time.Now().Add(maxSeriesBackoff))
			return
		case <-ctx.Done():
			return
		}
	}
}

// resolveConflicts settles the waiting pieces of series with a second writer, as far as that is
// possible without the budget. It reports whether some series may be due now.
func (x *sideQueue) resolveConflicts(ctx context.Context) bool {
	for x.fillBuffer(); x.evictConflicts(); {
		x.fillBuffer()
	}
	examined := x.examineConflicts(ctx)
	return x.probeSuspects(ctx) || examined
}

// maintainQueue syncs the log from its creation until ctx is done.
func (x *sideQueue) maintainQueue(ctx context.Context) {
	select {
	case <-x.opened:
		x.queue.Load().Run(ctx)
	case <-ctx.Done():
	}
}

// retryDue sends what is held and due at a time, as far as the budget goes: one series, and
// more at a time as long as they are taken, for what was refused for one reason is often
// taken again at one time.
func (x *sideQueue) retryDue(ctx context.Context, now time.Time) {
	if x.e.Failures() > 0 && now.Before(x.retryAt) {
		return // the lanes notice first when the receiver is back
	}
	x.freeRequests, x.candidates = freeRequestsPerRound, nil
	for series := 1; ; {
		switch x.retrySeries(ctx, series, now) {
		case nil:
			series *= 2
		case errPartlyAccepted:
			series = max(1, series/4)
		default:
			return
		}
	}
}

var (
	errNoneDue        = errors.New("nothing is due, or the budget is spent")
	errUnavailable    = errors.New("nobody answers")
	errPartlyAccepted = errors.New("some of it was not taken")
)

// allowRequest takes a request for p from what there is for series that were never refused, or
// from the budget.
func (x *sideQueue) allowRequest(p []Piece) bool {
	if x.freeRequests > 0 && x.isNeverRejected(p) {
		x.freeRequests--
		return true
	}
	return x.budget.trySpend(time.Now())
}

// retrySeries sends what is due at a time, of so many series.
func (x *sideQueue) retrySeries(ctx context.Context, series int, now time.Time) error {
	p := x.listDue(x.buffer, series, x.e.maxRequestItems(), now)
	if len(p) == 0 || ctx.Err() != nil || !x.allowRequest(p) {
		return errNoneDue
	}
	s, err := x.sendAndSearch(ctx, p)
	if len(s.accepted) > 0 || len(p)-len(s.unsettled)-len(s.failing) >= minPiecesForRefund {
		x.budget.refundRequest()
	}
	x.applySearch(p, s, time.Now())
	x.buffer.removeOldest(p)
	x.ackSettled(p, append(s.unsettled, s.failing...))
	for _, r := range s.rejected {
		if r.response.Conflict { // the budget alone cannot keep up with its new pieces
			x.requestExamination(r.pieces)
		}
	}
	if err == nil && len(s.unsettled)+len(s.failing)+len(s.rejected) > 0 {
		return errPartlyAccepted
	}
	return err
}

const (
	freeRequestsPerRound = 200 // requests at a time for series that were never refused
	maxRequestsPerSeries = 8   // requests that a series may take before it is the turn of the next
	minPiecesForRefund   = 100 // pieces that make up for a request if it settles them, taken or not
)

// sendAndSearch sends p. If that is refused, and p is of a single series, it finds out what of it
// the receiver takes.
func (x *sideQueue) sendAndSearch(ctx context.Context, p []Piece) (*search, error) {
	s := &search{now: time.Now().UnixMilli(), outOfOrderCounts: x.outOfOrderCounts(p), ends: x.possibleEnds(p), isolate: x.e.newIsolator()}
	spent := 0
	s.send = func(q []Piece) Answer {
		x.markSent(q)
		return x.e.postWithRetries(ctx, s, q)
	}
	s.shouldStop = func() bool { return ctx.Err() != nil || spent >= maxRequestsPerSeries }
	s.trySpend = func() bool {
		spent++
		return x.budget.trySpend(time.Now())
	}
	a, one := s.send(p), isOneSeries(p)
	ambiguous := a.Outcome == Failed || a.Outcome == TooLarge // about p, or about everything
	switch {
	case a.Unheard, a.RetryAfter > 0, a.Outcome == Barred, ambiguous && one && !x.e.health.hasAcceptedRecently() && !(a.Broken && s.isolate != nil):
		s.unsettled = p
		x.retryAt = time.Now().Add(maxUnreachableBackoff)
		return s, errUnavailable
	case a.Outcome != Taken && !one:
		s.unsettled, s.unsent = p, p
	default:
		if a.Outcome == Refused {
			s.recordPossibleEnds(p) // it may have stored the good part
		}
		s.handleResponse(p, a)
	}
	x.e.dropRejected(s)
	return s, nil
}
