package deliver

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/queue"
)

// A receiver does not always report that a request is too large. Loki and Mimir return 429 above
// their burst size, gRPC servers use many wordings, and proxies close the connection. So a request
// that keeps failing is halved, regardless of the text of the response, unless the receiver has
// accepted one of its size.
const (
	largeRequest = 2 << 20  // bytes; gRPC accepts 4 MiB by default
	largeItem    = 64 << 10 // bytes; a smaller item fits any burst size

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
		return before >= 2 || a.Size > largeRequest
	}
	return before >= 5 && a.Size > largeRequest
}

// deliverHalves sends b in two parts after the failure a. A single large item is isolated
// instead. If done is false, b is unchanged and must be retried.
func (s *batchSender) deliverHalves(ctx context.Context, b batch, j job, a Answer, attempt int) (done bool, err error) {
	p := s.codec.cutBatch(b)
	switch len(p) {
	case 0:
		return true, nil
	case 1:
		mayExceedBurst := a.Throttled && a.Size > largeItem && attempt-j.attempts >= 5
		return mayExceedBurst && s.codec.isolatePiece(p[0]), nil
	}

	if a.RetryAfter > 0 || a.Size <= largeRequest {
		if err := s.client.waitBackoff(ctx, a, attempt); err != nil {
			return true, err
		}
	}

	second := j.forPart()
	second.depth++
	second.resent = j.resent || !a.Throttled
	first := second
	first.attempts = attempt + 1

	retried := s.client.load.retried.Load()
	if _, err := s.deliver(ctx, s.newPart(p[:len(p)/2]), first); err != nil {
		return true, err
	}

	// A half that needs no retry suggests that the size was the cause.
	neededNoRetry := s.client.load.retried.Load() == retried
	if neededNoRetry && j.depth < maxLearnedDepth && !s.noSearch {
		s.client.size.shrinkToAccepted(len(p)+1, growAfterThrottling)
	}

	_, err = s.deliver(ctx, s.newPart(p[len(p)/2:]), second)
	return true, err
}

// newPart returns a batch of p. Without searches it is a record, which Signal.Cut can divide again.
func (s *batchSender) newPart(p []Piece) batch {
	if s.noSearch {
		return batch{records: []queue.Record{s.codec.signal.Join(p)}}
	}
	return batch{pieces: p[:len(p):len(p)]}
}
