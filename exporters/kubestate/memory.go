package kubestate

import (
	"fmt"
	"math"
	"time"

	"github.com/klauspost/compress/s2"

	"github.com/divvy-collector/divvy/base/memory"
)

const (
	// entryOverheadBytes is the memory of an entry's struct, its name and its place in the map.
	entryOverheadBytes = 192

	// rejectionBackoff is the time after which a shard that did not fit is listed again. It is below
	// the two minutes for which a rejection makes the component unhealthy.
	rejectionBackoff = time.Minute
)

// A rejection records that an object did not fit in the memory budget. Its store is incomplete from
// then on, so it drops all entries, and the session replaces it after rejectionBackoff.
type rejection struct {
	err error // nil: there is none
	at  time.Time
}

// countBytes returns the memory of e, which may be nil.
func (e *entry) countBytes() int {
	if e == nil {
		return 0
	}
	return entryOverheadBytes + len(e.block)
}

// admitEntry charges the bytes by which e enlarges the store, and reports whether e may be stored.
// As with other targets, a store that has not grown is never rejected.
func (s *store) admitEntry(e *entry) bool {
	if s.loadRejection().err != nil {
		return false
	}

	growth := s.recordGrowth(e)
	if growth == 0 {
		return true
	}

	// The size of the page is unknown during a list, so the share of large targets applies.
	err := s.account.ChargeTarget(growth, math.MaxInt)
	if err == nil {
		return true
	}
	s.account.NoteRejectedSeries(err)

	s.mu.Lock()
	defer s.mu.Unlock()
	s.rejection = rejection{fmt.Errorf("store the series of %s: %w", e.ObjectName, err), time.Now()}
	clear(s.entries)
	return false
}

// recordGrowth returns the bytes that e needs beyond its previous version and the deleted entries.
func (s *store) recordGrowth(e *entry) int {
	s.mu.Lock()
	defer s.mu.Unlock()

	growth := e.countBytes() - s.entries[e.ObjectName].countBytes() - s.freedBytes
	s.freedBytes = max(-growth, 0)
	return max(growth, 0)
}

func (s *store) loadRejection() rejection {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.rejection
}

// needsRestart reports whether the backoff of a rejected store has ended.
func (w *watchedShard) needsRestart(now time.Time) bool {
	for _, m := range w.mirrors {
		if r := m.loadRejection(); r.err != nil && now.Sub(r.at) >= rejectionBackoff {
			return true
		}
	}
	return false
}

// admitPage charges the growth of the buffer for WriteText, which is many times larger than the store.
func (w *watchedShard) admitPage(p Page, account *memory.Account) error {
	size := countTextBytes(p.entries)
	growth := size - int(w.admittedBytes.Load())
	if growth <= 0 {
		return nil
	}

	if err := account.ChargeTarget(growth, size); err != nil {
		account.NoteRejectedSeries(err)
		return fmt.Errorf("write the page: %w", err)
	}
	w.admittedBytes.Store(int64(size))
	return nil
}

// countTextBytes returns the uncompressed size of the entries.
func countTextBytes(entries []*entry) (total int) {
	for _, e := range entries {
		size, _ := s2.DecodedLen(e.block) // Decode returns the same error
		total += size
	}
	return total
}
