package deliver

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/internal/runtime/supervise"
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
// Invariant: while the side queue has pieces of a series, no lane sends that series.
type sideQueue struct {
	*seriesTracker

	cfg        *Config
	client     *receiverClient
	codec      *batchCodec
	rejections *rejectionHandler
	conflicts  *conflictSet
	budget     *budget

	dir     string
	opening sync.Mutex
	queue   atomic.Pointer[queue.Log] // nil until it is needed
	opened  chan struct{}             // closed when queue is set

	diverting sync.RWMutex // held for reading while pieces are being appended to the queue
	dropped   int64        // records lost to the queue's size limit, as of the last recount

	freeRequests int           // requests left in this round for series that are not rejected
	compactedAt  time.Time     // time of the last compaction
	sweptAt      time.Time     // start of the last sweep
	retryAt      time.Time     // earliest retry while the receiver fails
	buffer       pieceBuffer   // unsettled pieces that were read from queue; owned by run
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

	// A drain retries all series one last time, within these limits.
	lastRoundBudget  = 500 // requests
	lastRoundTimeout = 10 * time.Second

	// sideQueueSuffix ends the name of the side queue's directory. No endpoint's directory name
	// contains a dot.
	sideQueueSuffix = ".apart"
)

// newSideQueue returns a side queue that shares the state of series and groups with rejections.
func newSideQueue(cfg *Config, client *receiverClient, rejections *rejectionHandler) *sideQueue {
	sq := &sideQueue{
		seriesTracker: rejections.tracker,
		cfg:           cfg,
		client:        client,
		codec:         client.codec,
		rejections:    rejections,
		conflicts:     rejections.conflicts,
		budget:        client.sideBudget,
		dir:           cfg.Dir(cfg.Root) + sideQueueSuffix,
		opened:        make(chan struct{}),
		lastRound:     make(chan struct{}),
		done:          make(chan struct{}),
	}

	sq.ctx, sq.stop = context.WithCancel(context.Background())
	sq.startLastRound = sync.OnceFunc(func() { close(sq.lastRound) })
	return sq
}

// addSeries diverts the series of p and stores p, which s has not settled.
func (sq *sideQueue) addSeries(p []Piece, s *search) {
	if len(p) == 0 {
		return
	}

	sq.diverting.RLock()
	defer sq.diverting.RUnlock()

	sq.deferPieces(p, s, time.Now())
	sq.appendPieces(p)
	sq.markEnds(p, s.ends)
}

// divertPieces stores the pieces of p that belong to diverted series, and returns the others.
func (sq *sideQueue) divertPieces(p []Piece) (others []Piece) {
	sq.diverting.RLock()
	defer sq.diverting.RUnlock()

	diverted, others := sq.partitionDiverted(p)
	sq.appendPieces(diverted)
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
				sq.runRound(ctx, time.Now())
				sq.compactQueue(now)
			}
			sq.expireSeries(now)
			sq.fillBuffer() // markers would count as waiting items until they are read
		case <-sq.lastRound:
			ctx, cancel := context.WithTimeout(ctx, lastRoundTimeout)
			defer cancel()
			sq.budget.reset(lastRoundBudget)
			sq.runRound(ctx, time.Now().Add(maxSeriesBackoff))
			return
		case <-ctx.Done():
			return
		}
	}
}

// runRound retries the series that are due at now.
func (sq *sideQueue) runRound(ctx context.Context, now time.Time) {
	sq.fillBuffer()
	for sq.evictConflicts() {
		sq.fillBuffer()
	}

	if sq.client.health.countFailures() > 0 && now.Before(sq.retryAt) {
		return // the lanes notice first when the receiver is back
	}

	if now.Sub(sq.sweptAt) >= sweepInterval {
		sq.sweptAt = time.Now()
		sq.sweepContested(ctx)
	}
	sq.retryDue(ctx, now)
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
	sq.freeRequests = freeRequestsPerRound
	sq.candidates = nil

	for series := 1; ctx.Err() == nil; {
		p := sq.listDue(sq.buffer, series, sq.client.maxRequestItems(), now)
		if len(p) == 0 || !sq.allowRequest(p) {
			return
		}

		s, err := sq.retryPieces(ctx, p)
		if err != nil {
			return
		}

		open := len(s.unsettled) + len(s.failing)
		if len(s.accepted) > 0 || len(p)-open >= minPiecesForRefund {
			sq.budget.refundRequest()
		}

		if open+len(s.rejected) == 0 {
			series = min(2*series, maxBuffered)
		} else {
			series = max(1, series/4)
		}
	}
}

const (
	freeRequestsPerRound = 500 // for series that are not in the state rejected
	maxRequestsPerSeries = 8   // before the next series gets its turn
	minPiecesForRefund   = 100 // a request that settles this many pieces is refunded, even if rejected
)

// allowRequest reports whether a request for p may be sent, and charges it to freeRequests or to
// the budget.
func (sq *sideQueue) allowRequest(p []Piece) bool {
	if sq.freeRequests > 0 && !sq.hasRejected(p) {
		sq.freeRequests--
		return true
	}
	return sq.budget.trySpend(time.Now())
}

// retryPieces sends the oldest pieces of some series, and records the result.
func (sq *sideQueue) retryPieces(ctx context.Context, p []Piece) (*search, error) {
	s := sq.newSearch(ctx, p)
	err := sq.sendAndSearch(s, p)

	sq.applySearch(p, s, time.Now())
	sq.buffer.removeOldest(p)
	sq.ackSettled(p, append(s.unsettled, s.failing...))
	return s, err
}

// newSearch returns a search for p that spends the budget of the side queue.
func (sq *sideQueue) newSearch(ctx context.Context, p []Piece) *search {
	s := &search{
		now:     time.Now().UnixMilli(),
		certain: true,
		ends:    sq.possibleEnds(p),
		isolate: sq.codec.newIsolator(),
	}
	s.send = func(q []Piece) Answer {
		sq.markSent(q)
		return sq.client.postWithRetries(ctx, s, q)
	}

	spent := 0
	s.shouldStop = func() bool { return ctx.Err() != nil || spent >= maxRequestsPerSeries }
	s.trySpend = func() bool {
		spent++
		return sq.budget.trySpend(time.Now())
	}
	return s
}

var errUnavailable = errors.New("the receiver is unavailable")

// sendAndSearch sends p. If p is rejected and belongs to a single series, it searches for the
// pieces that the receiver accepts.
func (sq *sideQueue) sendAndSearch(s *search, p []Piece) error {
	a := s.send(p)
	isDown := a.Unheard || a.RetryAfter > 0 || a.Outcome == Barred

	// The failure of one series says nothing about it, unless other requests succeed.
	isAmbiguous := a.Outcome == Failed || a.Outcome == TooLarge
	canIsolate := a.Broken && s.isolate != nil
	hasUnknownCause := isAmbiguous && !canIsolate && !sq.client.health.hasAcceptedRecently()

	one := isOneSeries(p)
	switch {
	case isDown, one && hasUnknownCause:
		s.unsettled = p
		sq.retryAt = time.Now().Add(maxUnreachableBackoff)
		return errUnavailable
	case a.Outcome != Taken && !one:
		s.unsettled = p
		s.unsent = p
	default:
		if a.Outcome == Refused {
			s.recordPossibleEnds(p) // the receiver may have stored the valid part
		}
		s.handleResponse(p, a)
	}

	sq.rejections.dropRejected(s)
	return nil
}
