package process

import (
	"math"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/divvy-collector/divvy/base/cache"
)

// A stream that has ended cannot be told from one that is quiet, so both expire from the caches of
// this and of earlier components. A quiet stream then returns at another address. Its timestamps and
// its buffered lines are found again by its labels.

// quietAfter is the time without lines after which a stream may have expired, with a margin for the
// delay between components. Until then, another stream with the same labels is a separate one.
const quietAfter = cache.Period - time.Minute

// expireSetsLocked expires the label sets of the remaining sources. The caller must hold s.mu.
func (s *sourceCache) expireSetsLocked() {
	for src := range s.all.Values {
		src.expireSets()
	}
}

// expireSets evicts the transitions and sets that no line has used since the previous call.
func (s *source) expireSets() {
	s.mu.Lock()
	defer s.mu.Unlock()

	// Lines reach a set through its transitions, without a lookup in s.sets.
	s.transitions.Rotate()
	for t := range s.transitions.Values {
		s.sets.Get(t.to.key)
	}
	s.sets.Rotate()

	s.initial.prepareExpiry()
	for set := range s.sets.Values {
		set.prepareExpiry()
	}
}

// prepareExpiry saves the state that must outlive s. It also clears the latest transitions, so that
// the next line marks its transition as used in the cache.
func (s *labelSet) prepareExpiry() {
	s.source.table.histories.save(s)
	for i := range s.last {
		s.last[i].Store(nil)
	}
}

// A historyStore keeps the timestamp histories of label sets after these have expired. An entry
// takes about 250 bytes. It is safe for concurrent use.
type historyStore struct {
	mu    sync.Mutex
	byKey *cache.Cache[historyKey, []timestampHistory]
}

// A historyKey has the hashes of the incoming labels and of those at the stage.
type historyKey struct{ source, set uint64 }

func historyKeyOf(set *labelSet) historyKey {
	return historyKey{set.source.hash, xxhash.Sum64String(set.key)}
}

func newHistoryStore() *historyStore {
	s := &historyStore{}
	s.byKey = cache.New[historyKey, []timestampHistory](maxSources, math.MaxInt).WithExpiry(cache.LongPeriod, &s.mu)
	return s
}

// save stores a reference to the histories of set, unless they are empty.
func (s *historyStore) save(set *labelSet) {
	if findLastUse(set.timestamps).IsZero() {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	s.byKey.Put(historyKeyOf(set), set.timestamps, 0)
}

// restore gives a new set the histories of a quiet one with the same labels.
func (s *historyStore) restore(set *labelSet) {
	if len(set.timestamps) == 0 {
		return
	}

	s.mu.Lock()
	saved, ok := s.byKey.Get(historyKeyOf(set))
	s.mu.Unlock()

	if ok && time.Since(findLastUse(saved)) >= quietAfter {
		set.timestamps = saved
	}
}

func findLastUse(list []timestampHistory) (last time.Time) {
	for i := range list {
		h := &list[i]
		h.mu.Lock()
		if h.usedAt.After(last) {
			last = h.usedAt
		}
		h.mu.Unlock()
	}
	return last
}

// indexQuietPartitions lists the partitions whose streams may have expired.
func (bb *blockBuffer) indexQuietPartitions(now time.Time) {
	bb.mu.Lock()
	defer bb.mu.Unlock()

	clear(bb.quiet)
	for key, part := range bb.partitions {
		if key.stream != nil && part.isQuiet(now) {
			bb.quiet[key.stream.Labels.Hash()] = key
		}
	}
}

// isQuiet reports whether p is unlocked and has had no recent line.
func (p *partition) isQuiet(now time.Time) bool {
	if p.busy != nil {
		return false
	}

	for _, b := range p.blocks {
		if now.Sub(b.updated) < quietAfter {
			return false
		}
	}
	return true
}

// openPartitionLocked returns the partition for a key that has none: that of a quiet stream with the
// same labels, or else a new one. The caller must hold bb.mu.
func (bb *blockBuffer) openPartitionLocked(key partitionKey) *partition {
	if key.stream == nil || len(bb.quiet) == 0 {
		return &partition{}
	}

	previous := bb.quiet[key.stream.Labels.Hash()]
	part := bb.partitions[previous]
	if part == nil || !part.isQuiet(time.Now()) {
		return &partition{}
	}

	delete(bb.partitions, previous)
	return part
}
