package deliver

import (
	"math"
	"sync"
	"time"
)

// A sizeLimit is the number of items that the receiver accepts in one request, learned from
// requests that were too large. The zero value is no limit.
type sizeLimit struct {
	mu             sync.Mutex
	maxItems       int           // 0: no limit
	changedAt      time.Time     // when it was last changed
	ttl            time.Duration // how long the limit lasts before it doubles
	oversizeStreak int           // single items in a row that were too large

	accepted acceptedSize
}

// An acceptedSize is the largest request that the receiver has accepted recently.
type acceptedSize struct {
	items, bytes int
	at           time.Time
}

// acceptedTTL is the time for which an accepted size counts. A request that fails for longer may
// exceed a burst size that was lowered meanwhile, and would block its queue for good.
const acceptedTTL = 15 * time.Minute

// loadAcceptedLocked returns the accepted size, or zeros if it has expired.
func (s *sizeLimit) loadAcceptedLocked() acceptedSize {
	if time.Since(s.accepted.at) > acceptedTTL {
		return acceptedSize{}
	}
	return s.accepted
}

// wasAccepted reports whether the receiver has recently accepted a request of about that size. Full
// requests vary by a tenth, because they consist of whole records.
func (s *sizeLimit) wasAccepted(items, bytes int) bool {
	s.mu.Lock()
	defer s.mu.Unlock()

	accepted := s.loadAcceptedLocked()
	return items <= accepted.items+accepted.items/10 && bytes <= accepted.bytes+accepted.bytes/10
}

// shrinkToAccepted is like shrink, for a size that the receiver has not named as the cause. The limit
// stays at or above the size that it has accepted.
func (s *sizeLimit) shrinkToAccepted(n int, ttl time.Duration) {
	s.mu.Lock()
	accepted := s.loadAcceptedLocked()
	s.mu.Unlock()
	s.shrink(max(n, 2*accepted.items), ttl)
}

// growAfter is how long a limit holds before twice as much is tried.
const growAfter = 30 * time.Minute

// shrink records that a request of n items was too large. The limit doubles after each ttl.
func (s *sizeLimit) shrink(n int, ttl time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if half := max(1, n/2); s.maxItems == 0 || half < s.maxItems {
		s.maxItems = half
		s.changedAt = time.Now()
		s.ttl = ttl
	}
}

// maxOversizeStreak is more than the oversize items that follow each other by chance.
const maxOversizeStreak = 5

// recordOversizeItem records that a single item was too large. It reports whether the item is the
// likely cause; many such items in a row indicate a problem of the receiver.
func (s *sizeLimit) recordOversizeItem() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.oversizeStreak++
	return s.oversizeStreak <= maxOversizeStreak
}

// recordAccept records an accepted request. It removes a limit that resulted from single oversize
// items.
func (s *sizeLimit) recordAccept(items, bytes int) {
	s.mu.Lock()
	defer s.mu.Unlock()

	largest := s.loadAcceptedLocked()
	if items >= largest.items-largest.items/10 {
		s.accepted = acceptedSize{max(items, largest.items), max(bytes, largest.bytes), time.Now()}
	}

	if s.oversizeStreak > 0 {
		s.oversizeStreak = 0
		s.maxItems = 0
	}
}

// limit returns the limit; 0: there is none.
func (s *sizeLimit) limit() int {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.maxItems > 0 && time.Since(s.changedAt) > s.ttl {
		s.maxItems = min(2*s.maxItems, math.MaxInt32)
		s.changedAt = time.Now()
	}
	return s.maxItems
}

// isExceeded reports whether n items are too many.
func (s *sizeLimit) isExceeded(n int) bool {
	maxItems := s.limit()
	return maxItems > 0 && n > maxItems
}

// reset removes the limit.
func (s *sizeLimit) reset() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.maxItems = 0
	s.accepted = acceptedSize{}
}
