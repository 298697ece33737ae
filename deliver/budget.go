package deliver

import (
	"sync"
	"time"
)

// A budget limits the requests that search for rejected pieces. It is large enough for one thorough
// search and is refilled by accepted requests, so that in the long run searches are only a fraction
// of all requests.
type budget struct {
	capacity   float64 // requests
	mu         sync.Mutex
	spent      float64   // requests
	refilledAt time.Time // time of the last refill by creditPerMinute
}

const (
	creditPerAccept = 0.4 // requests earned by each accepted request
	creditPerMinute = 0.3 // requests earned per minute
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

// creditAccepted adds the credit for an accepted request.
func (b *budget) creditAccepted() { b.addCredit(creditPerAccept) }

// creditSkipped adds the credit for a request that a lane skips because all its pieces were
// diverted.
func (b *budget) creditSkipped() { b.addCredit(1 + creditPerAccept) }

// refundRequest returns one request to the budget.
func (b *budget) refundRequest() { b.addCredit(1) }

// reset refills the budget and sets its capacity.
func (b *budget) reset(capacity float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.capacity = capacity
	b.spent = 0
}

// keepOnly reduces the remaining budget to at most the given number of requests.
func (b *budget) keepOnly(requests float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spent = max(b.spent, b.capacity-requests)
}

func (b *budget) addCredit(requests float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.addCreditLocked(requests)
}

// addCreditLocked refills the budget, at most to its capacity. The caller must hold b.mu.
func (b *budget) addCreditLocked(requests float64) {
	b.spent = max(0, b.spent-requests)
}
