package deliver

import (
	"context"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/internal/base/backoff"
)

// A receiverClient makes all requests of an endpoint, and waits between attempts. It keeps the limits
// on their time, concurrency and size, and counts their results. It is safe for concurrent use.
type receiverClient struct {
	codec  *batchCodec
	health *health
	drain  *drainState
	log    *slog.Logger
	items  string // see Config.Items

	// Each accepted request adds credit to both budgets.
	searchBudget *budget
	sideBudget   *budget

	settings atomic.Pointer[Settings]
	retries  *cell.Cell[struct{}] // set by RetryNow
	hurried  *cell.Cell[uint64]   // earlier records do not wait for others; set by Hurry
	gate     *gate
	size     sizeLimit
	load     senderStats

	hasTenantLanes bool
	senders        atomic.Pointer[chan struct{}] // semaphore for the requests of tenant lanes
}

// configure replaces the settings, and forgets the size limit that was learned with the old ones.
func (c *receiverClient) configure(s Settings) {
	c.settings.Store(&s)
	c.size.reset()
	c.senders.Store(new(make(chan struct{}, max(1, s.MaxSenders))))
}

// maxRequestItems returns how many items a request may have.
func (c *receiverClient) maxRequestItems() int {
	maxItems := c.settings.Load().MaxItems
	if n := c.size.limit(); n > 0 {
		return min(n, maxItems)
	}
	return maxItems
}

// latency returns the duration of the latest accepted request.
func (c *receiverClient) latency() time.Duration { return time.Duration(c.load.latency.Load()) }

// postBatch sends b once and records the result.
func (c *receiverClient) postBatch(ctx context.Context, b batch, try Try) Answer {
	start := time.Now()
	recs := c.codec.joinBatch(b)
	a := c.codec.signal.Post(ctx, recs, try)
	elapsed := time.Since(start)
	c.load.busy.Add(int64(elapsed))

	switch a.Outcome {
	case Taken, Stored:
		c.load.latency.Store(int64(elapsed))
		c.gate.recordAccept()
		c.size.recordAccept(b.countItems(), a.Size)
		c.load.delivered.Add(sumItems(recs))

		c.searchBudget.creditAccepted()
		c.sideBudget.addCredit(sideCreditPerAccept)

		wasLogged := c.health.recordAccept()
		if wasLogged && c.showsRecovery(a, try) {
			c.log.Info("the receiver accepts " + c.items + " again")
		}
	case Refused, TooLarge, Rejected, Divide, Kept:
		c.load.rejected.Add(1)
	}
	return a
}

// showsRecovery reports whether an accepted request shows that a logged failure has ended. With
// tenant lanes it may be of another tenant, or may only have moved to the queue of its tenant.
func (c *receiverClient) showsRecovery(a Answer, try Try) bool {
	wasSent := a.Size > 0
	return !c.hasTenantLanes || (try.Before > 0 && wasSent)
}

// postProbe sends a single piece once. The caller must have entered the gate.
func (c *receiverClient) postProbe(ctx context.Context, probe Piece) Answer {
	return c.postBatch(ctx, batch{pieces: []Piece{probe}}, Try{Since: time.Now()})
}

// postGated waits at the gate and sends b once. The error is that of ctx.
func (c *receiverClient) postGated(ctx context.Context, b batch, j job, try Try) (Answer, error) {
	if err := c.gate.enter(ctx, j.position); err != nil {
		return Answer{}, err
	}
	defer c.gate.leave()

	// This follows the gate, so that requests that are held back leave the senders to earlier ones.
	release, err := c.acquireSender(ctx)
	if err != nil {
		return Answer{}, err
	}
	defer release()

	try.Written = j.written
	try.Barrier = j.barrier
	a := c.postBatch(ctx, b, try)
	if a.Unheard && ctx.Err() != nil {
		return a, ctx.Err()
	}
	return a, nil
}

// postUntilAnswered sends p until the response may be about its content.
func (c *receiverClient) postUntilAnswered(ctx context.Context, p []Piece, j job) (Answer, error) {
	for try := (Try{Since: time.Now()}); ; try.Before++ {
		a, err := c.postGated(ctx, batch{pieces: p}, j, try)
		if err != nil || !a.isFailure() {
			return a, err
		}

		if err := c.waitBackoff(ctx, a, try.Before); err != nil {
			return a, err
		}

		mayConcernContent := a.Broken || a.Throttled
		if mayConcernContent && try.Before >= 2 {
			return a, nil
		}
	}
}

// postWithRetries sends p for s until the receiver accepts or rejects it, or has failed several
// times. The search needs a definite result, because the next response depends on whether p was
// stored.
func (c *receiverClient) postWithRetries(ctx context.Context, s *search, p []Piece) Answer {
	const maxRetries = 4
	for try := (Try{Since: time.Now()}); ; try.Before++ {
		a := c.postBatch(ctx, batch{pieces: p}, try)
		if a.isFailure() || a.Repeated {
			s.recordLostResponse(p)
		}
		if !a.isFailure() {
			s.clearEnds(p, a)
			return a
		}

		isStillBroken := a.Broken && try.Before > 0
		if a.RetryAfter > 0 || isStillBroken || try.Before == maxRetries {
			return a
		}
		if !backoff.Sleep(ctx, computeBackoff(*c.settings.Load(), a, try.Before)) {
			return a
		}
	}
}
