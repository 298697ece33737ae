package deliver

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/deliver/queue"
)

// A receiver does not always report that a request is too large. Loki and Mimir return 429 above
// their burst size, gRPC servers use many wordings, and proxies close the connection. So a request
// that keeps failing is halved, regardless of the text of the response, unless the receiver has
// accepted one of its size.
const (
	largeRequest = 2 << 20 // bytes; gRPC accepts 4 MiB by default

	// These are the retries before a request is halved. A rate limit often passes within two backoffs, and
	// other failures are rarely about the size.
	retriesIfThrottled = 2
	retriesIfFailed    = 5

	// maxLearnedDepth bounds the halvings from which a limit is learned. More of them suggest an
	// outage rather than a size limit.
	maxLearnedDepth = 4

	// growAfterThrottling is the lifetime of a limit that was learned from a rate limit.
	growAfterThrottling = 5 * time.Minute
)

// mayBeTooLarge reports whether the size of b may be the cause of the failure a. before is the
// number of earlier attempts with the same size.
func (c *receiverClient) mayBeTooLarge(b batch, a Answer, before int) bool {
	switch {
	case a.Outcome != Failed || a.Broken:
		return false
	case c.size.wasAccepted(b.countItems(), a.Size):
		return false
	case a.Throttled:
		return before >= retriesIfThrottled || a.Size > largeRequest
	}
	return before >= retriesIfFailed && a.Size > largeRequest
}

// deliverHalves sends the failed batch in two parts. If done is false, it is a single item, and must
// be retried.
func (d *delivery) deliverHalves(ctx context.Context) (done bool, err error) {
	a := d.result.Answer
	p := d.codec.cutBatch(d.result.batch)
	if len(p) == 0 {
		return d.settle(nil)
	}
	if len(p) == 1 {
		return false, nil
	}

	if a.RetryAfter > 0 || a.Size <= largeRequest {
		if done, err := d.waitForRetry(ctx); done || err != nil {
			return done, err
		}
	}

	second := d.job
	second.depth++
	second.attempts = 0
	second.resent = d.job.resent || !a.Throttled
	first := second
	first.attempts = d.attempt + 1

	retried := d.client.load.retried.Load()
	if err := d.deliver(ctx, d.newPart(p[:len(p)/2]), first); err != nil {
		return false, err
	}

	// A half that needs no retry suggests that the size was the cause.
	neededNoRetry := d.client.load.retried.Load() == retried
	if neededNoRetry && d.job.depth < maxLearnedDepth && !d.cfg.NoSearch {
		d.client.size.shrinkToAccepted(len(p)+1, growAfterThrottling)
	}

	return d.settle(d.deliver(ctx, d.newPart(p[len(p)/2:]), second))
}

// newPart returns a batch of p. Without searches it is a record, which Signal.Cut can divide again.
func (s *batchSender) newPart(p []Piece) batch {
	if s.cfg.NoSearch {
		return batch{records: []queue.Record{s.codec.signal.Join(p)}}
	}
	return batch{pieces: p[:len(p):len(p)]}
}
