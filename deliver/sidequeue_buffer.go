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
func (b *pieceBuffer) add(p []Piece) {
	if b.series == nil {
		b.series = map[uint64][]Piece{}
	}

	b.n += len(p)
	for _, one := range splitBySeries(p) {
		all := append(b.series[one[0].Series], one...)
		sortByTime(all)
		b.series[one[0].Series] = all
	}
}

// removeOldest removes p, which must be the oldest pieces of their series.
func (b *pieceBuffer) removeOldest(p []Piece) {
	b.n -= len(p)
	for series, n := range countBySeries(p) {
		if rest := b.series[series][n:]; len(rest) > 0 {
			b.series[series] = rest
		} else {
			delete(b.series, series)
		}
	}
}

// listAll returns the pieces of all series.
func (b *pieceBuffer) listAll() (all []Piece) {
	for _, p := range b.series {
		all = append(all, p...)
	}
	return all
}

// sortByTime sorts pieces by time. The sort is stable.
func sortByTime(p []Piece) {
	slices.SortStableFunc(p, func(a, b Piece) int { return cmp.Compare(a.Time, b.Time) })
}
