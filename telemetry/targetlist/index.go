// Package targetlist makes a change in a long list of targets cheap.
//
// Components pass complete lists to each other. The labels of a target are one immutable string,
// which stays the same from list to list, so that two equal targets compare in constant time. An
// Index uses that to match a list with its predecessor, and a Memo to compute results only for new
// targets.
//
// Invariant: a result depends only on the labels, never on whether two targets share their memory.
package targetlist

import (
	"slices"

	"github.com/divvy-collector/divvy/base/keyindex"
	"github.com/divvy-collector/divvy/telemetry"
)

// An Index is a list of targets with their hashes. The zero value is empty.
type Index struct {
	entries   []entry
	positions []int32 // the last result of Match
}

type entry struct {
	target telemetry.Target
	hash   uint64
}

// Len returns the number of targets.
func (x *Index) Len() int { return len(x.entries) }

// Match returns the position of each target in x, or -1. It reads the labels only of targets that do
// not follow their predecessor in x. The result is valid until the next call.
func (x *Index) Match(targets []telemetry.Target) []int32 {
	x.positions = keyindex.ResetBuffer(x.positions, len(targets))[:len(targets)]
	positions := x.positions
	finder := hashFinder{entries: x.entries}

	var expected int32
	for i, t := range targets {
		at := expected
		if int(at) >= x.Len() || x.entries[at].target != t {
			at = finder.find(t)
			if at < 0 {
				positions[i] = -1
				continue
			}
		}
		positions[i] = at
		expected = at + 1
	}
	return positions
}

// Replace makes x the Index of targets. positions is the result of Match for them.
func (x *Index) Replace(targets []telemetry.Target, positions []int32) {
	x.entries = rearrange(x.entries, positions, func(i int) entry { return entry{hash: targets[i].Hash()} })
	for i, t := range targets {
		x.entries[i].target = t // an equal target may be a different allocation
	}
}

// rearrange returns the items of list at the positions, and the results of create for positions of
// -1. It reuses the memory of list if the items keep their order, as they do in a sorted list.
func rearrange[T any](list []T, positions []int32, create func(i int) T) []T {
	source := list
	last := int32(-1)
	for _, at := range positions {
		if at >= 0 && at <= last {
			list = make([]T, len(positions))
			break
		}
		last = max(last, at)
	}

	// Move the kept items to the front.
	kept := 0
	for _, at := range positions {
		if at >= 0 {
			list[kept] = source[at]
			kept++
		}
	}
	clear(list[kept:])

	// Spread them out from the back, so that none is overwritten before it has moved.
	list = slices.Grow(list[:kept], len(positions)-kept)[:len(positions)]
	for i, at := range slices.Backward(positions) {
		if at >= 0 {
			kept--
			list[i] = list[kept]
		} else {
			list[i] = create(i)
		}
	}
	return list
}

// maxScans is the number of searches that take as long as building a map.
const maxScans = 64

// A hashFinder finds entries by their hash. It builds a map only if it is used often.
type hashFinder struct {
	entries []entry
	scans   int
	byHash  map[uint64]int32
}

// find returns the position of a target, or -1.
func (f *hashFinder) find(t telemetry.Target) int32 {
	if len(f.entries) == 0 {
		return -1
	}

	wanted := entry{t, t.Hash()}
	f.scans++
	if f.scans <= maxScans {
		return int32(slices.IndexFunc(f.entries, func(e entry) bool { return e.hash == wanted.hash && e == wanted }))
	}

	if f.byHash == nil {
		f.byHash = make(map[uint64]int32, len(f.entries))
		for i, e := range f.entries {
			f.byHash[e.hash] = int32(i)
		}
	}
	if at, ok := f.byHash[wanted.hash]; ok && f.entries[at] == wanted {
		return at
	}
	return -1
}

// A Memo caches the results of a function for the targets of the latest list. The zero value is
// empty. It is not safe for concurrent use.
type Memo[T any] struct {
	index   Index
	results []T
}

// Map returns the result for each target, and calls compute for targets that were not in the
// previous list. The returned slice is read-only, and valid until the next call.
func (m *Memo[T]) Map(targets []telemetry.Target, compute func(telemetry.Target) T) []T {
	positions := m.index.Match(targets)
	m.index.Replace(targets, positions)
	m.results = rearrange(m.results, positions, func(i int) T { return compute(targets[i]) })
	return m.results
}
