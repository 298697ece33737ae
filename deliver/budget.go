package deliver

import (
	"sync"
	"time"
)

// A priority says how likely the search of a part is to find valid series.
type priority uint8

const (
	doubtful  priority = iota // the series are new or were rejected before, or many beside them are
	promising                 // the receiver has accepted the series until now
	mixed                     // a sample has shown that some of the series are valid
	free                      // the search is cheap or protects other targets; it needs no budget
)

const (
	// maxBudget protects a fast receiver. It is enough to examine each series of two full requests.
	maxBudget = 4000

	// refillPerSecond is the load of doubtful searches in a lasting incident, in requests.
	refillPerSecond = 4

	// refillTime applies to the share of the others. They then occupy the senders for a third of the time at most.
	refillTime = 3 * searchTime
)

// shareOf is the part of the budget that each priority may use. Searches that probably find nothing thus
// cause little delay, and leave requests for a second fault.
var shareOf = [...]float64{doubtful: 0.25, promising: 0.4, mixed: 1}

// A budget limits the requests of all searches of a queue. It is safe for concurrent use.
type budget struct {
	mu         sync.Mutex
	spent      float64 // requests
	capacity   float64 // of the last call of spend
	refilledAt time.Time
}

// findCapacity returns the size of the budget for a receiver with the given latency. All senders
// together spend it in the time of one search, which bounds the delay when many batches are searched.
func findCapacity(senders int, latency time.Duration) float64 {
	rounds := max(searchRounds, float64(searchTime)/float64(max(1, latency)))
	return min(maxBudget, rounds*float64(max(senders, fanOut)))
}

// spend takes up to n requests from the budget, and returns their number.
func (b *budget) spend(n int, p priority, capacity float64, now time.Time) int {
	b.mu.Lock()
	defer b.mu.Unlock()

	// The spent share stays the same when the latency changes. Otherwise the cheap requests to a fast
	// receiver would exceed the whole budget of a slow one.
	if b.capacity > 0 {
		b.spent *= capacity / b.capacity
	}
	b.capacity = capacity

	elapsed := now.Sub(b.refilledAt)
	slow := b.spent - refillPerSecond*elapsed.Seconds()
	fast := max(shareOf[doubtful]*capacity, b.spent-capacity*float64(elapsed)/float64(refillTime))
	b.spent = max(0, min(slow, fast))
	b.refilledAt = now

	// Fewer requests than a division needs would be taken, and then not be used.
	granted := min(n, int(shareOf[p]*capacity-b.spent))
	if granted < min(n, fanOut) {
		return 0
	}
	b.spent += float64(granted)
	return granted
}

// refund returns requests to the budget.
func (b *budget) refund(requests int) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.spent = max(0, b.spent-float64(requests))
}
