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

// A sideQueue holds the series that the receiver rejects repeatedly, or that make it fail, so that
// they do not delay the others. The pieces of these diverted series are stored in a separate
// on-disk queue and retried periodically, within a request budget.
//
//	lane ─► queue ─► buffer ─retry──► accepted: the series returns to its lane
//	                                  rejected alone: dropped; the series stays here
//
// The queue's cursor cannot pass a series that waits for a long time. Markers therefore record the
// settled pieces after the cursor, so that the next process does not resend them.
//
// Invariant: while the side queue has pieces of a series, no lane sends that series, except to find
// the end of a conflict (conflicts_series.go).
type sideQueue struct {
	seriesTracker
	e      *Endpoint
	budget budget

	dir     string
	opening sync.Mutex
	queue   atomic.Pointer[queue.Log] // nil until it is needed
	opened  chan struct{}             // closed when queue is set

	diverting sync.RWMutex // held for reading while pieces are being appended to the queue
	dropped   int64        // records lost to the queue's size limit, as of the last recount

	freeRequests int           // requests left in this round for series that were never rejected
	compactedAt  time.Time     // time of the last compaction
	retryAt      time.Time     // earliest retry while the receiver fails
	buffer       pieceBuffer   // unsettled pieces that were read from queue; owned by run
	arrived      chan struct{} // signal: newly diverted pieces may belong to a suspected series
	lastRound    chan struct{} // closed to retry all series one last time
	done         chan struct{} // closed when run returns

	ctx            context.Context // of run
	stop           func()
	startLastRound func() // closes lastRound
}

const (
	sideQueueBytes = 64 << 20 // size limit of the queue
	maxBuffered    = 50_000   // pieces that are in memory at a time
	sideBudget     = 30       // requests

	// sideCreditPerAccept is the budget, in requests, that each accepted request earns. With the
	// refunds, series that are always rejected add less than half to the number of requests.
	sideCreditPerAccept = 0.2

	// creditPerRestoredSeries is the number of extra requests for each series that an earlier
	// process left in the side queue. They are needed to find out how far it was sent.
	creditPerRestoredSeries = 4

	// A drain retries all series one last time, within these limits.
	lastRoundBudget  = 500 // requests
	lastRoundTimeout = 10 * time.Second

	// sideQueueSuffix ends the name of the side queue's directory. No endpoint's directory name
	// contains a dot.
	sideQueueSuffix = ".apart"
)

// The lane of a record in the side queue is a bit set. It preserves the reason for the diversion
// across restarts.
const (
	rejectedLane     = 1 << iota // the receiver has rejected a piece of the series
	unsureLane                   // the receiver may have more pieces than are known to be sent
	secondWriterLane             // many pieces were out of order, so the series has a second writer
	markerLane                   // the piece is a marker, and is not sent
	conflictLane                 // it may be in conflict: see conflicts_examine.go
	suspectLane                  // the examination has shown a second writer

	settledLane = markerLane                // marker: the series is settled up to this piece
	sentLane    = markerLane | rejectedLane // marker: the series was sent up to this piece
)

func (sq *sideQueue) init(e *Endpoint) {
	sq.e, sq.dir = e, e.cfg.Dir(e.cfg.Root)+sideQueueSuffix
	sq.states, sq.started = map[uint64]*seriesState{}, time.Now().UnixMilli()
	sq.lastRound, sq.done, sq.opened = make(chan struct{}), make(chan struct{}), make(chan struct{})
	sq.arrived = make(chan struct{}, 1)
	sq.budget.capacity = sideBudget
	sq.ctx, sq.stop = context.WithCancel(context.Background())
	sq.startLastRound = sync.OnceFunc(func() { close(sq.lastRound) })
}

// addSeries diverts the series of p and stores p, which s has not settled.
func (sq *sideQueue) addSeries(p []Piece, s *search) {
	if len(p) > 0 {
		sq.setDiverted(p, s, time.Now())
		sq.divertPieces(p)
		sq.markEnds(p, s.ends)
	}
}

// divertPieces stores the pieces of p that belong to diverted series, and returns the others.
func (sq *sideQueue) divertPieces(p []Piece) (others []Piece) { return sq.divertTried(p, false) }

// divertTried is like divertPieces. tried is true if p was rejected with a conflict.
func (sq *sideQueue) divertTried(p []Piece, tried bool) (others []Piece) {
	sq.diverting.RLock()
	defer sq.diverting.RUnlock()
	diverted, others := sq.partitionDiverted(p, tried)
	if sq.appendPieces(diverted); len(diverted) > 0 && sq.mayHaveSuspects() {
		notify(sq.arrived)
	}
	return others
}

// run sends the waiting pieces until stop or startLastRound is called.
func (sq *sideQueue) run(s *supervise.Supervisor) {
	ctx := supervise.NewContext(sq.ctx, s)
	defer close(sq.done)
	ticker := time.NewTicker(minSeriesBackoff)
	defer ticker.Stop()
	for {
		select {
		case now := <-ticker.C:
			if sq.hasDiverted() {
				sq.resolveConflicts(ctx)
				sq.retryDue(ctx, time.Now())
				sq.compactQueue(now)
				sq.expireStates(now)
			}
			sq.fillBuffer() // markers would count as waiting items until they are read
		case <-sq.arrived:
			if sq.resolveConflicts(ctx) {
				sq.retryDue(ctx, time.Now())
			}
		case <-sq.lastRound:
			sq.fillBuffer()
			sq.budget.reset(lastRoundBudget)
			ctx, cancel := context.WithTimeout(ctx, lastRoundTimeout)
			defer cancel()
			sq.retryDue(ctx, time.Now().Add(maxSeriesBackoff))
			return
		case <-ctx.Done():
			return
		}
	}
}

// resolveConflicts settles the waiting pieces of series with a second writer, as far as that is
// possible without the budget. It reports whether some series may be due now.
func (sq *sideQueue) resolveConflicts(ctx context.Context) bool {
	for sq.fillBuffer(); sq.evictConflicts(); {
		sq.fillBuffer()
	}
	examined := sq.examineConflicts(ctx)
	return sq.probeSuspects(ctx) || examined
}

// maintainQueue syncs the queue from its creation until ctx is done.
func (sq *sideQueue) maintainQueue(ctx context.Context) {
	select {
	case <-sq.opened:
		sq.queue.Load().Run(ctx)
	case <-ctx.Done():
	}
}

// retryDue sends the buffered series that are due at now, within the budget. It starts with one
// series and doubles the number while they are accepted, because series that were rejected for the
// same reason often recover together.
func (sq *sideQueue) retryDue(ctx context.Context, now time.Time) {
	if sq.e.Failures() > 0 && now.Before(sq.retryAt) {
		return // the lanes notice first when the receiver is back
	}
	sq.freeRequests, sq.candidates = freeRequestsPerRound, nil
	for series := 1; ; {
		switch sq.retrySeries(ctx, series, now) {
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
	errNoneDue        = errors.New("no series is due, or the budget is spent")
	errUnavailable    = errors.New("the receiver is unavailable")
	errPartlyAccepted = errors.New("some pieces were not accepted")
)

// allowRequest reports whether a request for p may be sent. It charges the request to freeRequests
// if no series of p was ever rejected, and otherwise to the budget.
func (sq *sideQueue) allowRequest(p []Piece) bool {
	if sq.freeRequests > 0 && sq.isNeverRejected(p) {
		sq.freeRequests--
		return true
	}
	return sq.budget.trySpend(time.Now())
}

// retrySeries sends up to the given number of series that are due at now.
func (sq *sideQueue) retrySeries(ctx context.Context, series int, now time.Time) error {
	p := sq.listDue(sq.buffer, series, sq.e.maxRequestItems(), now)
	if len(p) == 0 || ctx.Err() != nil || !sq.allowRequest(p) {
		return errNoneDue
	}
	s, err := sq.sendAndSearch(ctx, p)
	if len(s.accepted) > 0 || len(p)-len(s.unsettled)-len(s.failing) >= minPiecesForRefund {
		sq.budget.refundRequest()
	}
	sq.applySearch(p, s, time.Now())
	sq.buffer.removeOldest(p)
	sq.ackSettled(p, append(s.unsettled, s.failing...))
	for _, r := range s.rejected {
		if r.response.Conflict { // the budget alone cannot keep up with its new pieces
			sq.requestExamination(r.pieces)
		}
	}
	if err == nil && len(s.unsettled)+len(s.failing)+len(s.rejected) > 0 {
		return errPartlyAccepted
	}
	return err
}

const (
	freeRequestsPerRound = 200 // for series that were never rejected
	maxRequestsPerSeries = 8   // before the next series gets its turn
	minPiecesForRefund   = 100 // a request that settles this many pieces is refunded, even if rejected
)

// sendAndSearch sends p. If p is rejected and belongs to a single series, it searches for the
// pieces that the receiver accepts.
func (sq *sideQueue) sendAndSearch(ctx context.Context, p []Piece) (*search, error) {
	s := &search{now: time.Now().UnixMilli(), outOfOrderCounts: sq.outOfOrderCounts(p), ends: sq.possibleEnds(p), isolate: sq.e.newIsolator()}
	spent := 0
	s.send = func(q []Piece) Answer {
		sq.markSent(q)
		return sq.e.postWithRetries(ctx, s, q)
	}
	s.shouldStop = func() bool { return ctx.Err() != nil || spent >= maxRequestsPerSeries }
	s.trySpend = func() bool {
		spent++
		return sq.budget.trySpend(time.Now())
	}
	a, one := s.send(p), isOneSeries(p)
	ambiguous := a.Outcome == Failed || a.Outcome == TooLarge // the cause may be p or the receiver
	switch {
	case a.Unheard, a.RetryAfter > 0, a.Outcome == Barred, ambiguous && one && !sq.e.health.hasAcceptedRecently() && !(a.Broken && s.isolate != nil):
		s.unsettled = p
		sq.retryAt = time.Now().Add(maxUnreachableBackoff)
		return s, errUnavailable
	case a.Outcome != Taken && !one:
		s.unsettled, s.unsent = p, p
	default:
		if a.Outcome == Refused {
			s.recordPossibleEnds(p) // the receiver may have stored the valid part
		}
		s.handleResponse(p, a)
	}
	sq.e.dropRejected(s)
	return s, nil
}
