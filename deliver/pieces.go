package deliver

import (
	"cmp"
	"slices"
)

// This file has the functions that select and divide lists of pieces.

// partition returns the elements that match, and the others.
func partition[T any](list []T, matches func(T) bool) (yes, no []T) {
	for _, x := range list {
		if matches(x) {
			yes = append(yes, x)
		} else {
			no = append(no, x)
		}
	}
	return yes, no
}

// sampleSeries returns up to n pieces of p. The choice follows no pattern of labels, and differs with salt.
func sampleSeries(p []Piece, n int, salt uint64) []Piece {
	const mixer = 0x9E3779B97F4A7C15 // Fibonacci hashing
	rank := func(q Piece) uint64 { return (q.Series ^ salt*mixer) * mixer }

	sorted := slices.SortedStableFunc(slices.Values(p), func(a, b Piece) int { return cmp.Compare(rank(a), rank(b)) })
	return sorted[:min(n, len(sorted))]
}

// splitNewest returns all but the last piece of each series, and the last ones.
func splitNewest(p []Piece) (older, newest []Piece) {
	last := map[uint64]int{}
	for _, q := range p {
		last[q.Series] = q.index
	}
	return partition(p, func(q Piece) bool { return q.index != last[q.Series] })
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
	return partition(p, func(q Piece) bool { return q.Time <= t })
}

// withoutPiece returns a copy of p without one of its pieces.
func withoutPiece(p []Piece, one Piece) []Piece {
	return slices.DeleteFunc(slices.Clone(p), func(q Piece) bool { return q.index == one.index })
}

// seriesOf returns the set of series in p.
func seriesOf(p []Piece) map[uint64]bool {
	in := map[uint64]bool{}
	for _, q := range p {
		in[q.Series] = true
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

// isOneGroup reports whether all of p is of one group.
func isOneGroup(p []Piece) bool {
	return !slices.ContainsFunc(p, func(q Piece) bool { return q.Group != p[0].Group })
}
