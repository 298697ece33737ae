package cache

import (
	"sync"
	"time"
	"weak"
)

const (
	// Period is the expiry period of entries that can be computed again. It is long enough to make
	// the cost of that negligible.
	Period = 5 * time.Minute

	// LongPeriod is the expiry period of small entries whose loss would change results. It covers
	// the pauses of daily jobs.
	LongPeriod = 24 * time.Hour
)

// RefillPeriod returns the expiry period of token buckets. After it, an unused bucket is full, like
// a new one.
func RefillPeriod(perSecond float64, burst int) time.Duration {
	const never = 100 * 365 * 24 * time.Hour // fits in a Duration

	if float64(burst) >= perSecond*never.Seconds() {
		return never
	}
	return max(Period, time.Duration(float64(burst)/perSecond*float64(time.Second)))
}

// expiry is the state of the rotation by time.
type expiry struct {
	period      time.Duration
	mu          sync.Locker // nil: there is no timer
	rotatedAt   time.Time
	isScheduled bool
}

// WithExpiry makes a new Cache evict the entries that were unused for one to two periods, and returns
// it. Expiry adds no work to a hit in the young generation.
//
// mu is the lock that guards c. A timer takes it, so entries also expire while c is idle. The timer
// needs no stopping: it ends when c is empty or unreachable. If mu is nil, there is no timer, and the
// owner calls Expire, typically after a miss.
func (c *Cache[K, V]) WithExpiry(period time.Duration, mu sync.Locker) *Cache[K, V] {
	c.expiry = &expiry{period: period, mu: mu, rotatedAt: time.Now()}
	return c
}

// Expire rotates a Cache with expiry if its period has passed.
func (c *Cache[K, V]) Expire() {
	if time.Since(c.expiry.rotatedAt) < c.expiry.period {
		return
	}

	c.Rotate()
	if c.AfterExpiry != nil {
		c.AfterExpiry()
	}
}

// ensureTimer starts the timer, if c has one.
func (c *Cache[K, V]) ensureTimer() {
	e := c.expiry
	if e == nil || e.mu == nil || e.isScheduled {
		return
	}

	e.rotatedAt = time.Now()
	e.isScheduled = true
	Schedule(c, e.period, (*Cache[K, V]).handleTimer)
}

func (c *Cache[K, V]) handleTimer() {
	e := c.expiry
	e.mu.Lock()
	defer e.mu.Unlock()

	c.Expire()

	e.isScheduled = c.Len() > 0
	if e.isScheduled {
		Schedule(c, e.period-time.Since(e.rotatedAt), (*Cache[K, V]).handleTimer)
	}
}

// Schedule calls f after a delay, unless owner has been garbage collected. Unlike time.AfterFunc, it
// does not keep the state of a replaced configuration in memory. f must not capture owner.
func Schedule[T any](owner *T, delay time.Duration, f func(*T)) {
	ref := weak.Make(owner)
	time.AfterFunc(delay, func() {
		if owner := ref.Value(); owner != nil {
			f(owner)
		}
	})
}
