package deliver

import (
	"context"
	"errors"
	"time"
)

// A result is the response that has ended the attempts to send a batch.
type result struct {
	Answer
	batch                 // the part of the batch that the response is about
	elapsed time.Duration // of the last attempt
	lost    bool          // an earlier response was lost, so the receiver may have stored the batch

	working map[uint64]bool // series of which the receiver has accepted a probe
}

// isSettled reports whether the batch needs no further request. Otherwise some of its pieces are the
// cause of the response.
func (r result) isSettled() bool { return r.isAccepted() || r.Outcome == Kept }

// errSkipping ends a delivery whose dispatcher is being replaced; see job.trySkip.
var errSkipping = errors.New("the backlog is too old for the receiver")

// A delivery is the state of the attempts to send one batch.
type delivery struct {
	*batchSender
	job     job
	result  result
	attempt int
	hurried int // attempts that have cut a backoff short, and so do not double it
	streak  responseStreak
}

// post sends b until it is settled, or the response is known to be caused by some of its pieces.
func (s *batchSender) post(ctx context.Context, b batch, j job) (result, error) {
	d := delivery{batchSender: s, job: j, result: result{batch: b}, attempt: j.attempts}

	done, err := d.sendOnce(ctx)
	if done || err != nil {
		return d.result, err
	}

	s.client.load.retrying.Add(1)
	defer s.client.load.retrying.Add(-1)

	for !done && err == nil {
		done, err = d.waitForRetry(ctx)
		if !done && err == nil {
			d.attempt++
			done, err = d.sendOnce(ctx)
		}
	}
	return d.result, err
}

// settle records that the batch was dealt with in another way than by its own request.
func (d *delivery) settle(err error) (done bool, _ error) {
	d.result.Answer = Answer{Outcome: Kept}
	return true, err
}

func (d *delivery) newTry() Try { return d.job.newTry(d.attempt) }

func (j job) newTry(before int) Try {
	return Try{Before: before, Since: j.since, Resent: j.resent || j.lost, Written: j.written, Barrier: j.barrier}
}

// sendOnce makes one attempt. Unless done is true, the batch must be retried.
func (d *delivery) sendOnce(ctx context.Context) (done bool, err error) {
	r := &d.result
	r.batch = d.codec.dropExpired(r.batch, d.client.settings.Load().MaxAge)
	if r.isEmpty() {
		return d.settle(nil)
	}
	if d.client.size.isExceeded(r.countItems()) {
		return d.settle(d.deliverInParts(ctx, d.codec.cutBatch(r.batch), d.job))
	}

	attempt := d.job
	if r.TimedOut {
		attempt.class = RetryRequest
	}

	sent, err := d.client.postGated(ctx, r.batch, attempt, d.newTry())
	if err != nil {
		return false, err
	}

	// The receiver may have stored a request that has failed. It then rejects the retry as out of order,
	// which must not be mistaken for a second writer.
	sent.lost = r.lost || sent.Outcome == Failed || sent.Repeated
	sent.working = r.working
	*r = sent
	d.job.lost = d.job.lost || sent.lost

	mayBeExpired := r.Blame == TooOld && d.job.standing == trusted && d.job.cause == nil
	if mayBeExpired && d.job.trySkip(d.job.position) && !r.isSettled() {
		return false, errSkipping
	}
	if r.isSettled() {
		return true, nil
	}
	if mayBeExpired && d.tryMove(ctx) {
		return d.settle(nil)
	}
	return d.handleFailure(ctx)
}

// handleFailure is the part of sendOnce for a response that has not settled the batch.
func (d *delivery) handleFailure(ctx context.Context) (done bool, err error) {
	a, b := d.result.Answer, d.result.batch
	isLast := d.streak.add(a) && time.Since(d.streak.since) >= findRetryTime(*d.client.settings.Load(), a.Tries)

	switch {
	case a.Outcome == TooLarge && b.countItems() > 1:
		d.client.size.shrink(b.countItems(), growAfter)
		return d.sendOnce(ctx)
	case a.Outcome == TooLarge:
		return d.handleOversizeItem(ctx)
	case a.Outcome == Divide:
		return d.settle(d.deliverEach(ctx, d.codec.cutBatch(b), d.job))
	case a.Outcome == Rejected, isLast:
		d.dropRequest(b, a)
		return d.settle(nil)
	case d.job.isBlamed(a):
		return true, nil
	case d.tryMove(ctx):
		return d.settle(nil)
	case a.Limited != 0 && d.tryDivertLimited(ctx):
		return d.sendOnce(ctx)
	case d.client.mayBeTooLarge(b, a, d.attempt-d.job.attempts):
		return d.deliverHalves(ctx)
	}
	return d.findEvidence(ctx)
}

// isBlamed reports whether the response a is known to be about pieces of the batch.
func (j job) isBlamed(a Answer) bool {
	isExplained := a.Outcome == Refused && (a.Blame != Unnamed || j.standing != trusted)
	isExamined := j.cause != nil && a.Outcome == j.cause.Outcome && a.Code == j.cause.Code
	return isExplained || isExamined
}

// tryMove offers the failed batch to the Router, and reports whether another queue has it now.
func (d *delivery) tryMove(ctx context.Context) bool {
	if d.cfg.Router == nil {
		return false
	}
	return d.cfg.Router.Move(ctx, d.codec.joinBatch(d.result.batch), d.newTry(), d.result.Answer)
}

// tryDivertLimited removes the series that is over its own rate limit from the batch. The rest must be
// sent again, because a response names only one such series.
func (d *delivery) tryDivertLimited(ctx context.Context) bool {
	r := &d.result
	limited, others := partition(d.codec.cutBatch(r.batch), func(q Piece) bool { return q.Series == r.Limited })
	if len(limited) == 0 || len(d.divert(ctx, limited, d.job, r.Answer)) > 0 {
		return false
	}

	r.batch = batch{pieces: others}
	return true
}

// handleOversizeItem moves a single item that is too large out of the way. It is not dropped here,
// because some proxies reject all requests as too large for a while.
func (d *delivery) handleOversizeItem(ctx context.Context) (done bool, err error) {
	if !d.client.size.recordOversizeItem() {
		return false, nil
	}

	p := d.codec.cutBatch(d.result.batch)
	if rest := d.moveFailing(ctx, rejection{pieces: p, response: d.result.Answer}, seriesOf(p), d.job); len(rest) > 0 {
		return false, nil
	}
	return d.settle(nil)
}

// waitForRetry waits for the backoff. A backoff can last minutes, so it checks meanwhile whether the
// batch has begun to delay other data. done is true if the batch has moved for that reason.
func (d *delivery) waitForRetry(ctx context.Context) (done bool, err error) {
	hasMoved := false
	err = d.client.waitBackoff(ctx, d.result.Answer, d.attempt-d.hurried, func() bool {
		hasMoved = d.tryMove(ctx)
		if !hasMoved && d.mayFindEvidence() {
			d.hurried++
			return true
		}
		return hasMoved
	})

	if hasMoved {
		return d.settle(nil)
	}
	return false, err
}

// A responseStreak counts the consecutive responses with the same outcome to one batch.
type responseStreak struct {
	outcome   Outcome
	since     time.Time // of the first response
	responses int

	probeRounds int // see probeBatch
	nextRound   int // the number of responses at which the next round is due
}

// add counts a response. It reports whether that was the last attempt.
func (s *responseStreak) add(a Answer) (last bool) {
	if a.Outcome != s.outcome {
		*s = responseStreak{outcome: a.Outcome, since: time.Now()}
	}

	// Attempts without a response do not count, or an outage would use up the tries and drop the batch.
	if !a.Unheard {
		s.responses++
	}
	return a.Tries > 0 && s.responses > a.Tries
}
