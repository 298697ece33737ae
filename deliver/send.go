package deliver

import (
	"context"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/queue"
)

// A batchSender delivers batches. It retries each one, and divides it or has it searched, until all
// its pieces are settled. It is safe for concurrent use; the state of a call is in a delivery.
type batchSender struct {
	client     *receiverClient
	codec      *batchCodec
	side       *sideQueue
	searcher   *searcher
	rejections *rejectionHandler
	conflicts  *conflictSet
	noSearch   bool // see Config.NoSearch
}

// A job is the context in which a batch, or a part of it, is delivered.
type job struct {
	position
	resent   bool // the receiver may have stored the batch already, joined with other records
	isRepeat bool // the receiver may have stored exactly this batch already
	attempts int  // failed attempts of the batch that this one is a part of
	depth    int  // number of times that the batch was halved after failures

	// readMore takes the next records of the lane into the batch. Both functions are nil for parts.
	readMore func() []queue.Record
	isFull   func() bool // reports whether the batch has the records of a full request

	// onStuck is called while the batch keeps making the receiver fail. It may be nil.
	onStuck func()
}

// forPart returns the job of a part of the batch.
func (j job) forPart() job {
	return job{position: j.position, resent: j.resent, depth: j.depth, onStuck: j.onStuck}
}

// deliver sends b until each of its pieces is accepted, rejected or diverted. whole reports that
// the first request with a response was accepted. An error means that ctx is done or that the drain
// has ended; b is then sent again later.
func (s *batchSender) deliver(ctx context.Context, b batch, j job) (whole bool, err error) {
	d := delivery{sender: s, job: j, batch: b, streak: responseStreak{resent: j.resent}, whole: true}
	defer d.setRetrying(false)

	start := time.Now()
	for d.attempt = j.attempts; ; d.attempt++ {
		d.batch = s.filterBatch(d.batch)
		if d.batch.isEmpty() {
			s.side.budget.creditSkipped()
			return false, nil
		}
		if s.client.size.isExceeded(d.batch.countItems()) {
			return false, s.deliverInParts(ctx, s.codec.cutBatch(d.batch), j)
		}

		a, err := s.client.postGated(ctx, d.batch, j, Try{Before: d.attempt, Since: start})
		if err != nil {
			return false, err
		}
		if a.isAccepted() {
			return d.whole, nil
		}
		if n := d.batch.countItems(); a.Outcome == TooLarge && n > 1 {
			s.client.size.shrink(n, growAfter)
			continue
		}

		d.setRetrying(true)
		if settled, err := d.handleFailure(ctx, a); settled || err != nil {
			return false, err
		}
		if err := s.client.waitBackoff(ctx, a, d.attempt); err != nil {
			return false, err
		}
	}
}

// A delivery is the state of one call of deliver.
type delivery struct {
	sender     *batchSender
	job        job
	batch      batch // the unsettled pieces
	streak     responseStreak
	attempt    int
	whole      bool // no search has divided the batch
	isRetrying bool // an attempt has not succeeded
}

// setRetrying updates the endpoint's count of such deliveries.
func (d *delivery) setRetrying(isRetrying bool) {
	switch {
	case isRetrying && !d.isRetrying:
		d.sender.client.load.retrying.Add(1)
	case !isRetrying && d.isRetrying:
		d.sender.client.load.retrying.Add(-1)
	}
	d.isRetrying = isRetrying
}

// handleFailure handles a response that has not accepted the batch. Unless that settles the batch, it
// must be retried after a backoff.
func (d *delivery) handleFailure(ctx context.Context, a Answer) (settled bool, err error) {
	s := d.sender
	if a.Outcome == TooLarge {
		d.attempt = max(d.attempt, s.client.health.countFailures())
	}
	isLast := d.streak.add(a)

	if a.Outcome == TooLarge {
		isItemAtFault := s.client.size.recordOversizeItem()
		if isItemAtFault || d.streak.responses >= maxOversizeAttempts {
			s.side.addSeries(s.codec.cutBatch(d.batch), &search{})
			return true, nil
		}
	}

	switch {
	case a.Outcome == Kept:
		return true, nil
	case a.Outcome == Divide:
		return true, s.deliverEach(ctx, s.codec.cutBatch(d.batch), d.job)
	case a.Outcome == Rejected, isLast:
		s.rejections.dropRejected(&search{rejected: []rejection{{s.codec.cutBatch(d.batch), a}}})
		return true, nil
	case s.client.mayBeTooLarge(d.batch, a, d.attempt-d.job.attempts):
		return s.deliverHalves(ctx, d.batch, d.job, a, d.attempt)
	case a.Unheard, a.Throttled, s.noSearch:
		return false, nil
	}
	return d.searchIfDue(ctx, a)
}

// searchIfDue looks for the pieces that have caused the response a.
func (d *delivery) searchIfDue(ctx context.Context, a Answer) (settled bool, err error) {
	if d.job.isRepeat && a.Blame == OutOfOrder {
		d.job.isRepeat = false
		if settled, err := d.sender.settleRepeat(ctx, d.batch, d.job, a); settled || err != nil {
			return settled, err
		}
	}

	if d.job.onStuck != nil && a.Broken && d.streak.searches > 0 {
		d.job.onStuck()
	}

	isExtended := d.extendBatch(a)
	if !isExtended && !d.streak.isSearchDue() {
		return false, nil
	}

	d.whole = false
	d.batch, err = d.sender.searcher.searchGated(ctx, d.batch, d.job, a, &d.streak)
	return d.batch.isEmpty(), err
}

// maxOversizeAttempts is the number of attempts with a single piece that is too large before its
// series is diverted, if other pieces were too large as well. Some receivers temporarily reject all
// requests as too large.
const maxOversizeAttempts = 3

// deliverInParts sends p in requests of the size that the receiver accepts.
func (s *batchSender) deliverInParts(ctx context.Context, p []Piece, j job) error {
	for len(p) > 0 {
		n := min(len(p), s.client.maxRequestItems())
		if _, err := s.deliver(ctx, batch{pieces: p[:n:n]}, j.forPart()); err != nil {
			return err
		}
		p = p[n:]
	}
	return nil
}

// deliverEach sends each piece as a record of its own, which may be cut again.
func (s *batchSender) deliverEach(ctx context.Context, p []Piece, j job) error {
	for one := range slices.Chunk(p, 1) {
		b := batch{records: s.codec.joinBatch(batch{pieces: one})}
		if _, err := s.deliver(ctx, b, job{position: j.position}); err != nil {
			return err
		}
	}
	return nil
}

// filterBatch drops expired items, moves diverted series to the side queue, and returns the rest of
// b.
func (s *batchSender) filterBatch(b batch) batch {
	b = s.codec.dropExpired(b, s.client.settings.Load().MaxAge)
	if b.isEmpty() || !s.side.hasDiverted() {
		return b
	}

	p := s.codec.cutBatch(b)
	rest := s.side.divertPieces(p)
	if len(rest) < len(p) {
		return batch{pieces: rest}
	}
	return b
}

// A responseStreak counts the consecutive responses with the same outcome to one batch.
type responseStreak struct {
	resent    bool // see job
	lost      bool // a response was lost, so the receiver may have stored the request
	outcome   Outcome
	responses int
	searches  int // searches that found no acceptable piece

	extended   time.Time // see extendBatch
	lookaheads int

	ends map[uint64][]int64 // search.ends of the last search
}

// add counts a response. It reports whether that was the last attempt.
func (s *responseStreak) add(a Answer) (last bool) {
	if a.Outcome != s.outcome {
		*s = responseStreak{outcome: a.Outcome, resent: s.resent, lost: s.lost, ends: s.ends}
	}

	mayBeStored := a.Outcome == Failed || a.Repeated
	s.lost = s.lost || mayBeStored

	if !a.Unheard {
		s.responses++
	}
	return a.Tries > 0 && s.responses > a.Tries
}

const failuresBeforeSearch = 5

// isSearchDue reports whether to look for the pieces that the receiver does not accept: at the
// first rejection, or after some failures, and then less and less often.
func (s *responseStreak) isSearchDue() bool {
	isFirstRejection := s.outcome == Refused && s.searches == 0
	return isFirstRejection || s.responses >= failuresBeforeSearch<<min(s.searches, 20)
}
