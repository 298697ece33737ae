package receivers

import (
	"math"
	"time"
)

// A Store keeps points by the rules of Prometheus' database. It is used by one
// goroutine at a time.
type Store interface {
	// Append returns why p cannot be written, as an error that is or wraps a Cause,
	// or nil. Points of one request are held against what was committed before it.
	Append(p Point) error

	// Commit writes what was appended. Points of one request that contradict each
	// other are left out without a word.
	Commit() error

	// Rollback forgets what was appended.
	Rollback()
}

// A head is a Store in memory, as plain as can be.
type head struct {
	window    int64 // ms
	newest    int64 // of all samples
	empty     bool
	samples   map[string]Point // the latest of each series
	exemplars map[string]Point // the latest exemplar of each series
	pending   []Point
}

func newHead(window time.Duration) *head {
	return &head{window: window.Milliseconds(), empty: true, samples: map[string]Point{}, exemplars: map[string]Point{}}
}

// Append judges p by what was committed.
func (h *head) Append(p Point) error {
	if p.Exemplar != "" {
		if last, known := h.exemplars[p.Series]; known && isExemplarBefore(p, last) {
			return LateExemplar
		}
		h.pending = append(h.pending, p)
		return nil
	}
	if h.empty { // the first sample of all says where time begins
		h.empty, h.newest = false, p.T
	}
	if p.T < h.newest-h.window {
		return OutOfBounds
	}
	if err := h.checkOrder(p); err != nil {
		return err
	}
	h.pending = append(h.pending, p)
	return nil
}

// checkOrder returns why p cannot follow the latest sample of its series, or nil.
func (h *head) checkOrder(p Point) error {
	last, known := h.samples[p.Series]
	switch {
	case !known || p.T > last.T:
		return nil
	case p.T < last.T:
		return OutOfOrder
	case !sameValue(p, last):
		return Duplicate
	}
	return nil
}

// Commit keeps the latest of what was appended.
func (h *head) Commit() error {
	for _, p := range h.pending {
		if p.Exemplar != "" {
			if last, known := h.exemplars[p.Series]; !known || !isExemplarBefore(p, last) {
				h.exemplars[p.Series] = p
			}
		} else if h.checkOrder(p) == nil {
			h.samples[p.Series] = p
			h.newest = max(h.newest, p.T)
		}
	}
	h.Rollback()
	return nil
}

// Rollback forgets what is pending.
func (h *head) Rollback() { h.pending = h.pending[:0] }

// isExemplarBefore reports whether the exemplar p belongs before last.
func isExemplarBefore(p, last Point) bool {
	return p.T < last.T || p.T == last.T && p.V < last.V
}

// sameValue reports whether two samples of one time say the same.
func sameValue(a, b Point) bool {
	switch {
	case a.H != nil && b.H != nil:
		return a.H.Equals(b.H)
	case a.FH != nil && b.FH != nil:
		return a.FH.Equals(b.FH)
	}
	return a.H == nil && b.H == nil && a.FH == nil && b.FH == nil && math.Float64bits(a.V) == math.Float64bits(b.V)
}
