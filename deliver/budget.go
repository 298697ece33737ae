package deliver

import (
	"sync"
	"time"
)

// A budget is how many requests may be made to find out what a receiver refuses.
// It is large enough for one thorough search, and grows with what is delivered,
// so that searches never make up more than a part of all requests for long.
type budget struct {
	capacity   float64 // requests
	mu         sync.Mutex
	spent      float64   // of full; below 0: there is more for once
	refilledAt time.Time // when something came back by itself
}

const (
	creditPerAccept = 0.4 // requests that come back for each one that was taken
	creditPerMinute = 0.3 // requests that come back with time
)

// trySpend takes one request from the budget, or returns false.
func (b *budget) trySpend(now time.Time) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.refilledAt.IsZero() {
		b.addCreditLocked(creditPerMinute * now.Sub(b.refilledAt).Minutes())
	}
	b.refilledAt = now
	if b.spent+1 > b.capacity {
		return false
	}
	b.spent++
	return true
}

// creditAccepted gives back a part for a request that was taken.
func (b *budget) creditAccepted() { b.addCredit(creditPerAccept) }

// creditSkipped gives back a request that a lane need not make, because all of it is set apart.
func (b *budget) creditSkipped() { b.addCredit(1 + creditPerAccept) }

// refundRequest gives back what was spent for one request.
func (b *budget) refundRequest() { b.addCredit(1) }

// reset gives the whole budget back, and makes it larger.
func (b *budget) reset(capacity float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.capacity, b.spent = capacity, 0
}

// keepOnly spends all but some requests.
func (b *budget) keepOnly(requests float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spent = max(b.spent, b.capacity-requests)
}

// grantExtra adds requests that do not come back once they are spent.
func (b *budget) grantExtra(requests float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spent -= requests
}

func (b *budget) addCredit(requests float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.addCreditLocked(requests)
}

// addCreditLocked gives back what was spent, and no more than that. b.mu is held.
func (b *budget) addCreditLocked(requests float64) {
	if b.spent > 0 {
		b.spent = max(0, b.spent-requests)
	}
}
