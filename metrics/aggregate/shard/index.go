package shard

import (
	"github.com/divvy-collector/divvy/base/keyindex"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// An inputIndex finds and adds the inputs of one shard. Shards keep no index: building one for each
// write takes less time than the cache misses in an index that was last used an interval ago.
type inputIndex struct {
	byKey    keyindex.Index[uint64] // by Series.Key, with the capacity of the shard
	expected int                    // the input that probably has the next sample
}

// build indexes the inputs of s, which must be unpacked. It returns false if two are equal.
func (x *inputIndex) build(s *Shard) (areUnique bool) {
	x.expected = 0
	x.byKey.Reuse(s.capacity)
	for i := range s.inputs {
		if !x.byKey.Add(s.seriesOf(&s.inputs[i]).Key()) {
			return false
		}
	}
	return true
}

// find returns the position of an input in s.
func (x *inputIndex) find(s *Shard, series wire.Series) (index int, ok bool) {
	// Inputs are stored in the order of their first samples, which later scrapes repeat.
	index = x.expected
	ok = index < len(s.inputs) && s.seriesOf(&s.inputs[index]) == series
	if !ok {
		index, ok = x.byKey.Find(series.Key())
	}

	x.expected = index + 1
	return index, ok
}

// add adds an input without samples, and its group if that is new. since is the time at which a new
// group is zero. It returns false if admit rejects the memory.
func (x *inputIndex) add(s *Shard, series wire.Series, since int64, admit func(bytes int) bool) (index int, ok bool) {
	if len(s.inputs) == s.capacity {
		// Each step rebuilds the index, so steps grow with the shard. Doubling would reserve too much unused
		// memory.
		more := len(s.inputs)/4 + 16
		if !admit(more * inputBytes) {
			return 0, false
		}
		s.capacity += more
		x.build(s)
	}

	g, isKnown := s.groupIndex[series.Group]
	if !isKnown {
		if !admit(groupBytes) {
			return 0, false
		}
		g = s.addGroup(group{id: series.Group, flags: needsZero, since: since})
	}
	if s.groups[g].flags&hasEnded != 0 {
		s.groups[g].resume(since)
	}

	x.byKey.Add(series.Key())
	s.inputs = append(s.inputs, input{source: series.Source, group: g})
	return len(s.inputs) - 1, true
}
