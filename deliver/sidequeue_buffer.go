package deliver

import (
	"cmp"
	"slices"
)

// A pieceBuffer holds the unsettled pieces that were read from the side queue, by series and in
// time order. The cost of retrying a series is therefore independent of the backlog of other
// series.
type pieceBuffer struct {
	series map[uint64][]Piece
	n      int // pieces of all series
}

// add inserts p in time order.
func (h *pieceBuffer) add(p []Piece) {
	if h.series == nil {
		h.series = map[uint64][]Piece{}
	}
	h.n += len(p)
	for _, one := range splitBySeries(p) {
		all := append(h.series[one[0].Series], one...)
		sortByTime(all)
		h.series[one[0].Series] = all
	}
}

// removeOldest removes p, which must be the oldest pieces of their series.
func (h *pieceBuffer) removeOldest(p []Piece) {
	h.n -= len(p)
	for series, n := range countBySeries(p) {
		if rest := h.series[series][n:]; len(rest) > 0 {
			h.series[series] = rest
		} else {
			delete(h.series, series)
		}
	}
}

// sortByTime sorts pieces by time. The sort is stable.
func sortByTime(p []Piece) {
	slices.SortStableFunc(p, func(a, b Piece) int { return cmp.Compare(a.Time, b.Time) })
}
