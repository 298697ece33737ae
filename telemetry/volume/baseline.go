package volume

import (
	"sync"
	"sync/atomic"
	"time"
)

const (
	baselineSpan = 2 * time.Minute // in which each sender is expected to send once
	burstSpan    = 5 * time.Second // in which it sends all series of a metric

	maxBaselineOrigins = 100_000 // the series of further ones are all admitted
)

// A Baseline decides which received series existed before a start, since nothing marks a sender's
// first request. It is safe for concurrent use.
type Baseline struct {
	end      time.Time
	isClosed atomic.Bool

	mu        sync.Mutex
	firstSeen map[Origin]time.Time
}

// NewBaseline returns a Baseline that starts now.
func NewBaseline() *Baseline {
	return &Baseline{end: time.Now().Add(baselineSpan), firstSeen: map[Origin]time.Time{}}
}

// IsOpen reports whether b still admits series. If not, it frees the memory of b.
func (b *Baseline) IsOpen() bool {
	if b.isClosed.Load() {
		return false
	}
	if time.Now().Before(b.end) {
		return true
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.firstSeen = nil
	b.isClosed.Store(true)
	return false
}

// Admit reports whether a series that appears now is among the first of its origin.
func (b *Baseline) Admit(o Origin) bool {
	b.mu.Lock()
	defer b.mu.Unlock()

	if first, ok := b.firstSeen[o]; ok {
		return time.Since(first) < burstSpan
	}
	if b.firstSeen != nil && len(b.firstSeen) < maxBaselineOrigins {
		b.firstSeen[o] = time.Now()
	}
	return true
}
