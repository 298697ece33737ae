package deliver

import (
	"context"
	"time"

	"github.com/divvy-collector/divvy/deliver/queue"
)

// A Router moves failing data to other queues, so that it does not delay the rest of its queue. Moved
// data must be on disk when a method returns. A Router must be safe for concurrent use.
type Router interface {
	// Route precedes each request. It moves the items that must follow earlier ones to another queue, and
	// returns the others. After an error these are not sent, and Route is called again later.
	Route(ctx context.Context, recs []queue.Record, try Try) (rest []queue.Record, err error)

	// Move follows a failed request, and is repeated every second of its backoff. It reports whether it
	// has moved recs.
	Move(ctx context.Context, recs []queue.Record, try Try, a Answer) bool

	// Divert moves series that fail while the receiver accepts others, or that a search has had no time
	// for. It returns the pieces that stay.
	Divert(ctx context.Context, p []Piece, try Try, a Answer) (rest []Piece)
}

// InheritFailure prepares the open endpoint for the next n records, which have failed in another queue
// with the response a. It applies Retry-After, and expects the receiver to have some of their items.
func (e *Endpoint) InheritFailure(n int, a Answer) {
	if a.isFailure() {
		e.client.load.retried.Add(1)
	}
	if a.Outcome != Refused {
		e.backlog.markResent(e.End() + uint64(n))
		e.backlog.sent.recordRepeat(time.Now().UnixMilli())
	}

	if a.RetryAfter > 0 {
		e.client.gate.throttle(a.RetryAfter)
		e.client.recordFailure(a)
		e.health.recordBackoff(a.RetryAfter)
	}
}

// FindCongestion reports whether records stay on disk because others occupy the memory or the window of a
// catch-up, and whether all senders are busy.
func (e *Endpoint) FindCongestion() (lacksMemory, lacksSenders bool) {
	senders := *e.client.senders.Load()
	return e.client.load.isReaderBlocked.Load(), len(senders) == cap(senders)
}
