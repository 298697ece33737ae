package scrape

import "github.com/divvy-collector/divvy/internal/memory"

// maxRejectionPause is the largest distance, in slots, between two requests to a target that does
// not fit into the memory. Each request takes memory from the other targets for a moment.
const maxRejectionPause = 10

// A rejection is the state of a target whose last request failed for lack of memory. The slots
// between two requests fail with the same error. A nil rejection means that the target fits.
type rejection struct {
	err      error
	distance int // slots from that request to the next
	elapsed  int
}

// skipSlot returns the error for a slot without a request, or nil if a request is due.
func (r *rejection) skipSlot() error {
	if r == nil {
		return nil
	}
	if r.elapsed++; r.elapsed < r.distance {
		return r.err
	}
	return nil
}

// follow returns the state after a scrape with the given error.
func (r *rejection) follow(err error) *rejection {
	switch {
	case !memory.IsExhausted(err):
		return nil
	case r == nil:
		return &rejection{err: err, distance: 1}
	case err == r.err: // the slot was skipped
		return r
	}
	return &rejection{err: err, distance: min(2*r.distance, maxRejectionPause)}
}
