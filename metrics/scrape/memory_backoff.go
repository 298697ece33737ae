package scrape

import (
	"errors"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/memory"
	"github.com/divvy-collector/divvy/metrics/scrape/scrapecache"
)

// maxBackoffSlots is the largest distance, in slots, between two requests to a target that does
// not fit into the memory or its timeout. Each request takes memory or CPU time from
// the other targets.
const maxBackoffSlots = 10

// A requestBackoff is the state of a target whose last request failed for lack of memory, or whose page
// was too slow to parse. The slots between two requests fail with the same error. It is nil for
// other targets.
type requestBackoff struct {
	err     error
	retries int // failed requests before that one
	elapsed int // slots since that request
}

// skipSlot returns the error for a slot without a request, or nil if a request is due.
func (b *requestBackoff) skipSlot(account *memory.Account) error {
	if b == nil {
		return nil
	}

	// The backoff ends when the target fits, with a margin for its response.
	needed := b.countNeededBytes()
	if memory.IsExhausted(b.err) && account.HasRoom(needed+needed/4) {
		return nil
	}

	b.elapsed++
	distance := int(backoff.Delay(1, maxBackoffSlots, b.retries)) // in slots, not nanoseconds
	if b.elapsed < distance {
		return b.err
	}
	return nil
}

// countNeededBytes returns the memory that the last request needed, or 0 if the target fits.
func (b *requestBackoff) countNeededBytes() int64 {
	if b == nil || !memory.IsExhausted(b.err) {
		return 0
	}

	e, _ := errors.AsType[*memory.Error](b.err)
	return e.Needed
}

// nextState returns the state after a scrape with the given error.
func (b *requestBackoff) nextState(err error) *requestBackoff {
	switch {
	case !memory.IsExhausted(err) && !errors.Is(err, scrapecache.ErrSlow):
		return nil
	case b == nil:
		return &requestBackoff{err: err}
	case err == b.err: // the slot was skipped
		return b
	}
	return &requestBackoff{err: err, retries: b.retries + 1}
}
