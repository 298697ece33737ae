package deliver

import "slices"

// This file has the functions that select and divide lists of pieces.

// splitAfterSeries returns the pieces of the first n series, and the others.
func splitAfterSeries(p []Piece, n int) (head, tail []Piece) {
	in := map[uint64]bool{}
	for _, q := range p {
		if in[q.Series] || len(in) < n {
			in[q.Series] = true
			head = append(head, q)
		} else {
			tail = append(tail, q)
		}
	}
	return head, tail
}

// splitOldest returns the first piece of each series, and the others.
func splitOldest(p []Piece) (first, rest []Piece) {
	seen := make(map[uint64]bool, len(p))
	for _, q := range p {
		if seen[q.Series] {
			rest = append(rest, q)
		} else {
			seen[q.Series] = true
			first = append(first, q)
		}
	}
	return first, rest
}

// splitAt returns the pieces up to and including time t, and the later ones.
func splitAt(p []Piece, t int64) (old, young []Piece) {
	for _, q := range p {
		if q.Time <= t {
			old = append(old, q)
		} else {
			young = append(young, q)
		}
	}
	return old, young
}

// withoutPiece returns p without the first piece of the series of one.
func withoutPiece(p []Piece, one Piece) []Piece {
	i := slices.IndexFunc(p, func(q Piece) bool { return q.Series == one.Series })
	return slices.Delete(slices.Clone(p), i, i+1)
}

// seriesOf returns the set of series in lists.
func seriesOf(lists ...[]Piece) map[uint64]bool {
	in := map[uint64]bool{}
	for _, p := range lists {
		for _, q := range p {
			in[q.Series] = true
		}
	}
	return in
}

// splitBySeries returns the pieces of each series.
func splitBySeries(p []Piece) [][]Piece { return splitBy(p, func(q Piece) uint64 { return q.Series }) }

// splitBy returns the pieces with each key, in the order in which the keys first occur.
func splitBy[K comparable](p []Piece, key func(Piece) K) (lists [][]Piece) {
	at := map[K]int{}
	for _, q := range p {
		i, known := at[key(q)]
		if !known {
			i = len(lists)
			at[key(q)] = i
			lists = append(lists, nil)
		}
		lists[i] = append(lists[i], q)
	}
	return lists
}

func countSeries(p []Piece) int { return len(seriesOf(p)) }

// isOneSeries reports whether all of p is of one series.
func isOneSeries(p []Piece) bool {
	return !slices.ContainsFunc(p, func(q Piece) bool { return q.Series != p[0].Series })
}

// hasRepeatedSeries reports whether p has several pieces of a series.
func hasRepeatedSeries(p []Piece) bool { return countSeries(p) < len(p) }
