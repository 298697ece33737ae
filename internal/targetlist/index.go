// Package targetlist makes a change in a long list of targets cheap.
//
// Components pass complete lists to each other. The labels of a target are one immutable string,
// which stays the same from list to list, so that two equal targets compare in constant time. An
// Index uses that to match a list with its predecessor, and a Memo to compute only what is new.
//
// Invariant: a result depends only on the labels, never on whether two targets share their memory.
package targetlist

import "github.com/divvy-collector/divvy/telemetry"

// An Index is an immutable list of targets with their hashes. The zero value is empty.
type Index struct{ entries []entry }

type entry struct {
	target telemetry.Target
	hash   uint64
}

// Len returns the number of targets.
func (x Index) Len() int { return len(x.entries) }

// Match returns the Index of targets, and the position of each target in x, or -1. It reads the
// labels only of targets that do not follow their predecessor in x.
func (x Index) Match(targets []telemetry.Target) (next Index, positions []int32) {
	next, positions = Index{make([]entry, len(targets))}, make([]int32, len(targets))
	var byHash map[uint64]int32
	var expected int32
	for i, t := range targets {
		if int(expected) < x.Len() && x.entries[expected].target == t {
			next.entries[i], positions[i] = entry{t, x.entries[expected].hash}, expected
			expected++
			continue
		}
		if byHash == nil {
			byHash = x.mapHashes()
		}
		next.entries[i], positions[i] = entry{t, t.Hash()}, -1
		if at, ok := byHash[next.entries[i].hash]; ok && x.entries[at].target == t {
			positions[i], expected = at, at+1
		}
	}
	return next, positions
}

func (x Index) mapHashes() map[uint64]int32 {
	byHash := make(map[uint64]int32, x.Len())
	for i, e := range x.entries {
		byHash[e.hash] = int32(i)
	}
	return byHash
}

// A Memo remembers the results of a function for the targets of the latest list. The zero value is
// empty. It is not safe for concurrent use.
type Memo[T any] struct {
	index   Index
	results []T
}

// Map returns the result for each target, and calls compute for those that the previous list did
// not have. The caller must not modify the returned slice.
func (m *Memo[T]) Map(targets []telemetry.Target, compute func(telemetry.Target) T) []T {
	index, positions := m.index.Match(targets)
	results := make([]T, len(targets))
	for i, at := range positions {
		if at >= 0 {
			results[i] = m.results[at]
		} else {
			results[i] = compute(targets[i])
		}
	}
	m.index, m.results = index, results
	return results
}
