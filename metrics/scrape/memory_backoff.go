package scrape

import (
	"errors"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/memory"
)

// maxBackoffSlots is the largest distance, in slots, between two requests to a target that does
// not fit into the memory. Each request takes memory from the other targets for a moment.
const maxBackoffSlots = 10

// A memoryBackoff is the state of a target whose last request failed for lack of memory. The slots
// between two requests fail with the same error. It is nil if the target fits.
type memoryBackoff struct {
	err     error
	retries int // failed requests before that one
	elapsed int // slots since that request
}

// skipSlot returns the error for a slot without a request, or nil if a request is due.
func (b *memoryBackoff) skipSlot(account *memory.Account) error {
	if b == nil {
		return nil
	}

	// The backoff ends when the target fits, with a margin for its response.
	if needed := b.countNeededBytes(); account.HasRoom(needed + needed/4) {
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
func (b *memoryBackoff) countNeededBytes() int64 {
	if b == nil {
		return 0
	}

	e, _ := errors.AsType[*memory.Error](b.err)
	return e.Needed
}

// nextState returns the state after a scrape with the given error.
func (b *memoryBackoff) nextState(err error) *memoryBackoff {
	switch {
	case !memory.IsExhausted(err):
		return nil
	case b == nil:
		return &memoryBackoff{err: err}
	case err == b.err: // the slot was skipped
		return b
	}
	return &memoryBackoff{err: err, retries: b.retries + 1}
}
