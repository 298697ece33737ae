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

func (x *sideQueue) init(e *Endpoint) {
	x.e, x.dir = e, e.cfg.Dir(e.cfg.Root)+sideQueueSuffix
	x.states, x.started = map[uint64]*seriesState{}, time.Now().UnixMilli()
	x.lastRound, x.done, x.opened = make(chan struct{}), make(chan struct{}), make(chan struct{})
	x.arrived = make(chan struct{}, 1)
	x.budget.capacity = sideBudget
	x.ctx, x.stop = context.WithCancel(context.Background())
	x.startLastRound = sync.OnceFunc(func() { close(x.lastRound) })
}

// addSeries diverts the series of p and stores p, which s has not settled.
func (x *sideQueue) addSeries(p []Piece, s *search) {
	if len(p) > 0 {
		x.setDiverted(p, s, time.Now())
		x.divertPieces(p)
		x.markEnds(p, s.ends)
	}
}

// divertPieces stores the pieces of p that belong to diverted series, and returns the others.
func (x *sideQueue) divertPieces(p []Piece) (others []Piece) { return x.divertTried(p, false) }

// divertTried is like divertPieces. tried is true if p was rejected with a conflict.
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
			x.fillBuffer() // markers would count as waiting items until they are read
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

// maintainQueue syncs the queue from its creation until ctx is done.
func (x *sideQueue) maintainQueue(ctx context.Context) {
	select {
	case <-x.opened:
		x.queue.Load().Run(ctx)
	case <-ctx.Done():
	}
}

// retryDue sends the buffered series that are due at now, within the budget. It starts with one
// series and doubles the number while they are accepted, because series that were rejected for the
// same reason often recover together.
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
	errNoneDue        = errors.New("no series is due, or the budget is spent")
	errUnavailable    = errors.New("the receiver is unavailable")
	errPartlyAccepted = errors.New("some pieces were not accepted")
)

// allowRequest reports whether a request for p may be sent. It charges the request to freeRequests
// if no series of p was ever rejected, and otherwise to the budget.
func (x *sideQueue) allowRequest(p []Piece) bool {
	if x.freeRequests > 0 && x.isNeverRejected(p) {
		x.freeRequests--
		return true
	}
	return x.budget.trySpend(time.Now())
}

// retrySeries sends up to the given number of series that are due at now.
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
	freeRequestsPerRound = 200 // for series that were never rejected
	maxRequestsPerSeries = 8   // before the next series gets its turn
	minPiecesForRefund   = 100 // a request that settles this many pieces is refunded, even if rejected
)

// sendAndSearch sends p. If p is rejected and belongs to a single series, it searches for the
// pieces that the receiver accepts.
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
	ambiguous := a.Outcome == Failed || a.Outcome == TooLarge // the cause may be p or the receiver
	switch {
	case a.Unheard, a.RetryAfter > 0, a.Outcome == Barred, ambiguous && one && !x.e.health.hasAcceptedRecently() && !(a.Broken && s.isolate != nil):
		s.unsettled = p
		x.retryAt = time.Now().Add(maxUnreachableBackoff)
		return s, errUnavailable
	case a.Outcome != Taken && !one:
		s.unsettled, s.unsent = p, p
	default:
		if a.Outcome == Refused {
			s.recordPossibleEnds(p) // the receiver may have stored the valid part
		}
		s.handleResponse(p, a)
	}
	x.e.dropRejected(s)
	return s, nil
}
