package deliver

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/deliver/queue"
)

// A receiverClient makes all requests of an endpoint, and waits between attempts. It keeps the limits
// on their time, concurrency and size, and counts their results. It is safe for concurrent use.
type receiverClient struct {
	codec  *batchCodec
	health *health
	drain  *drainState
	cfg    *Config
	sent   *sentMark

	settings atomic.Pointer[Settings]
	retries  *cell.Cell[struct{}] // set by RetryNow
	hurried  *cell.Cell[uint64]   // earlier records do not wait for others; set by Hurry
	gate     *gate
	flow     *LimiterFlow
	size     sizeLimit
	load     senderStats

	hasManyTenants atomic.Bool                   // the lanes are of several tenants
	senders        atomic.Pointer[chan struct{}] // semaphore for requests
}

// configure replaces the settings, and forgets the size limit that was learned with the old ones.
func (c *receiverClient) configure(s Settings) {
	c.settings.Store(&s)
	c.size.reset()

	senders := s.MaxSenders
	hasLanesByTenant := c.cfg.Tenant != nil && !c.cfg.TenantLanes
	if senders <= 0 || hasLanesByTenant {
		senders = max(senders, sharedSenders)
	}
	c.senders.Store(new(make(chan struct{}, senders)))
}

// sharedSenders is the limit on requests where each tenant has several lanes. It leaves senders for the
// others while the requests of some tenants hang.
const sharedSenders = 256

// maxRequestItems returns how many items a request may have.
func (c *receiverClient) maxRequestItems() int {
	maxItems := c.settings.Load().MaxItems
	if n := c.size.limit(); n > 0 {
		return min(n, maxItems)
	}
	return maxItems
}

// latency returns the duration of the latest request that the receiver has processed.
func (c *receiverClient) latency() time.Duration { return time.Duration(c.load.latency.Load()) }

// postGated waits at the gate, and sends once the part of b that the Router leaves. The error is that
// of ctx.
func (c *receiverClient) postGated(ctx context.Context, b batch, j job, try Try) (result, error) {
	if err := c.gate.enter(ctx, j); err != nil {
		return result{}, err
	}
	defer c.gate.leave()

	// This follows the gate, because another queue does not wait for the same peers.
	recs := c.codec.joinBatch(b)
	if c.cfg.Router != nil {
		rest, err := c.cfg.Router.Route(ctx, recs, try)
		if len(rest) == 0 {
			return result{Outcome: Kept}, nil
		}

		if isChanged := &rest[0] != &recs[0]; isChanged {
			recs = rest
			b = c.codec.reduceBatch(b, rest)
		}
		if err != nil {
			return result{batch: b, Outcome: Failed, Unheard: true, Code: "apart", Text: err.Error()}, nil
		}
	}

	r, err := c.postRecords(ctx, recs, j, try)
	r.batch = b
	return r, err
}

// postUnrouted is like postGated for a piece that stays in its record.
func (c *receiverClient) postUnrouted(ctx context.Context, b batch, j job) (result, error) {
	if err := c.gate.enter(ctx, j); err != nil {
		return result{}, err
	}
	defer c.gate.leave()

	return c.postRecords(ctx, c.codec.joinBatch(b), j, j.newTry(0))
}

// postRecords waits for a sender, makes one request and records its result. The caller has entered the
// gate, so that requests that are held back leave the senders to earlier ones.
func (c *receiverClient) postRecords(ctx context.Context, recs []queue.Record, j job, try Try) (result, error) {
	queued := time.Now()
	senders := *c.senders.Load()
	select {
	case senders <- struct{}{}:
		defer func() { <-senders }()
	case <-ctx.Done():
		return result{}, ctx.Err()
	}

	if err := c.flow.Acquire(ctx, j.class); err != nil {
		return result{}, err
	}

	start := time.Now()
	ending := RequestFailed
	defer func() { c.flow.Release(start, sumPayloads(recs), ending) }()

	c.sent.recordRequest(j.newest)
	a := c.codec.signal.Post(ctx, recs, try)
	if a.Unheard && ctx.Err() != nil {
		return result{}, ctx.Err()
	}

	elapsed := time.Since(start)
	isProcessed := a.isAccepted() || a.isFromReceiver()
	if isProcessed {
		ending = RequestProcessed
		c.load.partLatency.Store(int64(elapsed))
	} else if a.TimedOut {
		ending = RequestTimedOut
	}

	// The small requests of a search say nothing about the lanes.
	if j.cause == nil {
		c.load.busy.Add(int64(elapsed))
		if isProcessed {
			c.load.latency.Store(int64(elapsed))
		}
	}

	if items := sumItems(recs); a.isAccepted() {
		c.recordAccept(a, items, try)
		if items > 0 {
			j.evidence.accepted.Store(start)
		}
	}
	if a.Outcome != Taken && !a.isFailure() {
		c.load.rejected.Add(1)
	}
	return result{Answer: a, elapsed: time.Since(queued)}, nil
}

func sumPayloads(recs []queue.Record) (bytes int) {
	for _, rec := range recs {
		bytes += len(rec.Payload)
	}
	return bytes
}

func (c *receiverClient) recordAccept(a Answer, items int64, try Try) {
	c.gate.recordAccept()
	c.size.recordAccept(int(items), a.Size)
	c.load.delivered.Add(items)

	// The first attempt of one tenant does not show that the failure of another has ended.
	wasLogged := c.health.recordAccept(a)
	if wasLogged && (try.Before > 0 || !c.hasManyTenants.Load()) {
		c.cfg.Log.Info("the receiver accepts " + c.cfg.Items + " again")
	}
}
