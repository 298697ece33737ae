// Package memorylimit charges the state of the OpenTelemetry Collector's aggregating components to
// the memory budget. These components have no hook for that, so a filter before each one stores the
// hashes of the series or traces that it has forwarded. While the budget is exhausted, only known
// series and traces pass.
//
// Invariant: a key is stored at least as long as the component keeps its state.
//
// Invariant: without a memory limit the filters are disabled.
package memorylimit

import (
	"hash/maphash"
	"sync"
	"time"

	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/pdata/pcommon"

	"github.com/divvy-collector/divvy/base/memory"
)

// A keySet holds recently used keys. After each retention period, it removes the keys that were not
// used during that period. Callers must hold mu.
type keySet struct {
	mu         sync.Mutex
	account    *memory.Account // nil: there is no limit
	flush      memory.Reservation
	retention  time.Duration // 0: keys never expire
	rotated    time.Time
	young, old map[uint64]int32 // the bytes of each key in flush
}

// start takes the account from the host of a component.
func (s *keySet) start(host component.Host) {
	if p, ok := host.(memory.Provider); ok {
		s.useAccount(p.MemoryAccount())
	}
}

func (s *keySet) useAccount(a *memory.Account) {
	if a.Limit() < memory.Unlimited {
		s.account = a
		s.flush = a.ReserveForFlush()
		s.rotated = time.Now()
		s.young = map[uint64]int32{}
	}
}

func (s *keySet) release() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.flush.Release()
}

// expireKeys removes the expired keys and releases their memory.
func (s *keySet) expireKeys() {
	for s.retention > 0 && time.Since(s.rotated) >= s.retention {
		for _, bytes := range s.old {
			s.flush.Shrink(int(bytes))
		}

		s.old = s.young
		s.young = map[uint64]int32{}
		s.rotated = s.rotated.Add(s.retention)
		if len(s.old) == 0 {
			s.rotated = time.Now()
		}
	}
}

// touch reports whether a key is known, and keeps it if so.
func (s *keySet) touch(key uint64) bool {
	if _, ok := s.young[key]; ok {
		return true
	}

	bytes, ok := s.old[key]
	if ok {
		delete(s.old, key)
		s.young[key] = bytes
	}
	return ok
}

// admitKey admits a new key whose state takes the given memory. With flushed, the component copies its
// whole state at intervals, and the memory for that stays reserved.
func (s *keySet) admitKey(key uint64, bytes int, flushed bool) bool {
	flushBytes := 0
	if flushed {
		flushBytes = min(flushFactor*bytes, 1<<30)
	}

	var err error
	if flushed {
		err = s.flush.AdmitSeries(bytes, flushBytes)
	} else {
		err = s.account.AdmitSeries(bytes)
	}
	if err != nil {
		return false
	}

	s.young[key] = int32(flushBytes)
	return true
}

// flushFactor is the memory of a flush relative to the state: the data points, their encoding, and
// the record for the queue.
const flushFactor = 3

var seed = maphash.MakeSeed()

// combineHash returns the hash of a key with a further part.
func combineHash[T comparable](key uint64, part T) uint64 {
	return maphash.Comparable(seed, struct {
		key  uint64
		part T
	}{key, part})
}

// attributeBytes is the memory of an attribute without its text.
const attributeBytes = 80

// hashAttributes returns a hash that does not depend on the order, and the memory of a copy.
func hashAttributes(m pcommon.Map) (hash uint64, bytes int) {
	for name, value := range m.All() {
		text := value.AsString()
		hash += combineHash(uint64(value.Type()), [2]string{name, text})
		bytes += attributeBytes + len(name) + len(text)
	}
	return hash, bytes
}
