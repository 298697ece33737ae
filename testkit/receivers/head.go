package receivers

import (
	"math"
	"time"
)

// A Store stores points by the rules of the Prometheus TSDB. It need not be safe for concurrent
// use.
type Store interface {
	// Append returns an error that is or wraps a Cause if p cannot be written. It checks p only
	// against committed points, not against other points of the request.
	Append(p Point) error

	// Commit writes the appended points. It silently drops points that conflict within the request.
	Commit() error

	// Rollback discards the appended points.
	Rollback()
}

// A head is a minimal in-memory Store.
type head struct {
	window    int64 // ms
	newest    int64 // of all samples
	empty     bool
	samples   map[string]Point // the latest of each series
	exemplars map[string]Point // the latest exemplar of each series
	pending   []Point
}

func newHead(window time.Duration) *head {
	return &head{
		window:    window.Milliseconds(),
		empty:     true,
		samples:   map[string]Point{},
		exemplars: map[string]Point{},
	}
}

// Append implements Store.
func (h *head) Append(p Point) error {
	if p.Exemplar != "" {
		if last, known := h.exemplars[p.Series]; known && isExemplarBefore(p, last) {
			return LateExemplar
		}
		h.pending = append(h.pending, p)
		return nil
	}

	if h.empty { // the first sample initialises the window
		h.empty = false
		h.newest = p.T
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

// checkOrder returns an error if p cannot follow the latest sample of its series.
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

// Commit implements Store. It keeps only the latest sample and exemplar of each series.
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

// Rollback implements Store.
func (h *head) Rollback() { h.pending = h.pending[:0] }

// isExemplarBefore reports whether the exemplar p sorts before last.
func isExemplarBefore(p, last Point) bool {
	if p.T != last.T {
		return p.T < last.T
	}
	return p.V < last.V
}

// sameValue reports whether two samples have equal values or histograms.
func sameValue(a, b Point) bool {
	switch {
	case a.H != nil && b.H != nil:
		return a.H.Equals(b.H)
	case a.FH != nil && b.FH != nil:
		return a.FH.Equals(b.FH)
	}

	isFloat := func(p Point) bool { return p.H == nil && p.FH == nil }
	return isFloat(a) && isFloat(b) && math.Float64bits(a.V) == math.Float64bits(b.V)
}
