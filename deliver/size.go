package deliver

import (
	"math"
	"sync"
	"time"
)

// A size is how many items the receiver takes in one request, as far as it has
// refused some for being too large. The zero size is no limit.
type size struct {
	mu    sync.Mutex
	most  int           // 0: no limit
	at    time.Time     // when it was last changed
	hold  time.Duration // how long the limit lasts before it doubles
	alone int           // single items in a row that were too large
}

// growAfter is how long a limit holds before twice as much is tried.
const growAfter = 30 * time.Minute

// shrink notes that a request of n items was too large. The limit doubles after each hold.
func (s *size) shrink(n int, hold time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if half := max(1, n/2); s.most == 0 || half < s.most {
		s.most, s.at, s.hold = half, time.Now(), hold
	}
}

// isAlone notes that a single item was too large. It reports whether that is about the
// item: said of many in a row, it is about the receiver.
func (s *size) isAlone() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.alone++
	return s.alone <= witnesses
}

// fits notes that the receiver has taken a request. If single items were too large
// before, what they taught about the size is forgotten.
func (s *size) fits() {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.alone > 0 {
		s.alone, s.most = 0, 0
	}
}

// limit returns the limit; 0: there is none.
func (s *size) limit() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.most > 0 && time.Since(s.at) > s.hold {
		s.most, s.at = min(2*s.most, math.MaxInt32), time.Now()
	}
	return s.most
}

// exceeded reports whether n items are too many.
func (s *size) exceeded(n int) bool {
	most := s.limit()
	return most > 0 && n > most
}

// forget takes the limit back.
func (s *size) forget() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.most = 0
}

// limit returns how many items a request may have.
func (e *Endpoint) limit() int {
	most := e.settings.Load().MaxItems
	if n := e.size.limit(); n > 0 {
		return min(n, most)
	}
	return most
}
