package deliver

import (
	"cmp"
	"slices"
)

// pieceBuffer are the pieces that were read from the log of refused series and are not settled:
// those of each series in order of time. What is asked for costs no more than its own
// series, however much waits of others.
type pieceBuffer struct {
	series map[uint64][]Piece
	n      int // pieces of all series
}

// add puts p to the pieces that are there.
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

// removeOldest takes p out, which has the oldest pieces of some series.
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

// sortByTime sorts pieces by time; those of one moment stay as they are.
func sortByTime(p []Piece) {
	slices.SortStableFunc(p, func(a, b Piece) int { return cmp.Compare(a.Time, b.Time) })
}
