package kafka

import (
	"cmp"
	"maps"
	"slices"
	"sync"
)

const (
	maxSamples    = 4 << 20  // of all histories; 64 MiB
	maxIndexBytes = 64 << 20 // for the names and map entries of all histories
	entryBytes    = 128      // the approximate size of a map entry
)

// A sample is the newest offset of a partition, and the latest time at which it was the newest.
type sample struct{ offset, unixMillis int64 }

// A history has samples in the order of their offsets, which are distinct.
type history []sample

// searchOffset returns the index of the first sample whose offset is not less than offset.
func (h history) searchOffset(offset int64) (index int, found bool) {
	return slices.BinarySearchFunc(h, offset, func(s sample, offset int64) int { return cmp.Compare(s.offset, offset) })
}

// add returns h with s as the last of at most limit samples, in a capacity of at most limit.
// Samples with higher offsets are from before a truncation of the partition, and are dropped.
func (h history) add(s sample, limit int) history {
	end, _ := h.searchOffset(s.offset)
	kept := h[max(0, end-limit+1):end]
	if len(kept) == cap(h) || cap(h) > limit {
		h = make(history, 0, min(limit, 2*len(kept)+2))
	}
	return append(append(h[:0], kept...), s)
}

// estimateTime returns the time at which offset was the newest, on the line through two samples. Before
// the first sample, these are the first and the last one. Otherwise they are the second sample on
// each side where there is one, as in kafka_exporter. h needs two samples.
func (h history) estimateTime(offset int64) (unixMillis float64, method metricFamily) {
	low, high := h[0], h[len(h)-1]
	method = lagExtrapolated
	if offset >= low.offset {
		above, found := h.searchOffset(offset)
		below := above - 1
		if found {
			below = above
		}
		low = h[max(0, below-1)]
		high = h[min(len(h)-1, above+1)]
		method = lagInterpolated
	}

	millisPerOffset := float64(high.unixMillis-low.unixMillis) / float64(high.offset-low.offset)
	return float64(high.unixMillis) - float64(high.offset-offset)*millisPerOffset, method
}

// A lagTable has a history for each group and partition. With many histories, each becomes shorter.
// When the index is full, further partitions get no history until others are pruned.
type lagTable struct {
	maxOffsets int

	mu         sync.Mutex
	groups     map[string]map[partition]history
	histories  int
	indexBytes int
}

func newLagTable(maxOffsets int) *lagTable {
	return &lagTable{maxOffsets: maxOffsets, groups: map[string]map[partition]history{}}
}

// computeLimitLocked returns the number of samples that a history may have. The caller must hold
// mu.
func (t *lagTable) computeLimitLocked() int {
	return max(2, min(t.maxOffsets, maxSamples/max(1, t.histories)))
}

func measureEntry(group string, p partition) int { return entryBytes + len(group) + len(p.topic) }

func (t *lagTable) recordSample(group string, p partition, s sample) {
	t.mu.Lock()
	defer t.mu.Unlock()

	h, ok := t.groups[group][p]
	if !ok {
		if t.indexBytes+measureEntry(group, p) > maxIndexBytes {
			return
		}

		t.histories++
		t.indexBytes += measureEntry(group, p)
		if t.groups[group] == nil {
			t.groups[group] = map[partition]history{}
		}
	}

	t.groups[group][p] = h.add(s, t.computeLimitLocked())
}

// estimateTime returns the time at which offset was the newest. It needs two distinct offsets.
func (t *lagTable) estimateTime(group string, p partition, offset int64) (unixMillis float64, method metricFamily, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if h := t.groups[group][p]; len(h) >= 2 {
		unixMillis, method = h.estimateTime(offset)
		return unixMillis, method, true
	}
	return 0, metricFamily{}, false
}

func (t *lagTable) listPartitions(group string) []partition {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.groups[group]))
}

// prune removes the histories of deleted groups and topics, and shortens the others to the limit.
func (t *lagTable) prune(hasGroup, hasTopic func(name string) bool) {
	t.mu.Lock()
	defer t.mu.Unlock()

	limit := t.computeLimitLocked()
	for group, histories := range t.groups {
		exists := hasGroup(group)
		for p, h := range histories {
			if !exists || !hasTopic(p.topic) {
				delete(histories, p)
				t.histories--
				t.indexBytes -= measureEntry(group, p)
			} else if cap(h) > limit {
				histories[p] = h.add(h[len(h)-1], limit)
			}
		}

		if len(histories) == 0 {
			delete(t.groups, group)
		}
	}
}
