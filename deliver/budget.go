package deliver

import (
	"sync"
	"time"
)

// A budget is how many requests may be made to find out what a receiver refuses.
// It is large enough for one thorough search, and grows with what is delivered,
// so that searches never make up more than a part of all requests for long.
type budget struct {
	full  float64 // requests
	mu    sync.Mutex
	spent float64   // of full; below 0: there is more for once
	last  time.Time // when something came back by itself
}

const (
	perTaken  = 0.4 // requests that come back for each one that was taken
	perMinute = 0.3 // requests that come back with time
)

// spend takes one request from the budget, or returns false.
func (b *budget) spend(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.last.IsZero() {
		b.giveLocked(perMinute * now.Sub(b.last).Minutes())
	}
	b.last = now
	if b.spent+1 > b.full {
		return false
	}
	b.spent++
	return true
}

// earn gives back a part for a request that was taken.
func (b *budget) earn() { b.give(perTaken) }

// spare gives back a request that a lane need not make, because all of it is set apart.
func (b *budget) spare() { b.give(1 + perTaken) }

// refund gives back what was spent for one request.
func (b *budget) refund() { b.give(1) }

// renew gives the whole budget back, and makes it larger.
func (b *budget) renew(full float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.full, b.spent = full, 0
}

// keepOnly spends all but some requests.
func (b *budget) keepOnly(requests float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spent = max(b.spent, b.full-requests)
}

// grant adds requests that do not come back once they are spent.
func (b *budget) grant(requests float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spent -= requests
}

func (b *budget) give(requests float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.giveLocked(requests)
}

// giveLocked gives back what was spent, and no more than that. b.mu is held.
func (b *budget) giveLocked(requests float64) {
	if b.spent > 0 {
		b.spent = max(0, b.spent-requests)
	}
}
