package status

import (
	"slices"
	"sync"
	"time"
)

// maxPoints is the length of an endpoint's history: one hour.
const maxPoints = int(time.Hour / PointEvery)

// An Hour holds the last hour of an endpoint's history. The zero Hour is empty. It is safe for
// concurrent use.
type Hour struct {
	mu     sync.Mutex
	points []Point
	totals Point // cumulative counts at the last point
}

// Add adds p, whose counts are cumulative.
func (h *Hour) Add(p Point) {
	h.mu.Lock()
	defer h.mu.Unlock()

	before := h.totals
	h.totals = p
	p.Sent -= before.Sent
	p.SentBytes -= before.SentBytes
	p.Failed -= before.Failed
	p.Dropped -= before.Dropped

	if len(h.points) == maxPoints {
		h.points = slices.Delete(h.points, 0, 1)
	}
	h.points = append(h.points, p)
}

// Points returns the points, oldest first. Their counts are increases since the previous point.
func (h *Hour) Points() []Point {
	h.mu.Lock()
	defer h.mu.Unlock()
	return slices.Clone(h.points)
}
