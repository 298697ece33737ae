// Package backoff computes the delays between retries.
package backoff

import (
	"context"
	"math/rand/v2"
	"time"
)

// Delay returns the delay after the given number of earlier retries. It starts at minDelay and
// doubles up to maxDelay.
func Delay(minDelay, maxDelay time.Duration, retries int) time.Duration {
	if minDelay > maxDelay>>retries {
		return maxDelay
	}
	return minDelay << retries
}

// A Backoff counts the retries of one loop.
type Backoff struct {
	Min, Max time.Duration
	retries  int
}

// Next returns the delay before the next retry.
func (b *Backoff) Next() time.Duration {
	b.retries++
	return Delay(b.Min, b.Max, b.retries-1)
}

// Reset makes the next delay Min again.
func (b *Backoff) Reset() { b.retries = 0 }

// Wait sleeps for the next delay. It returns false if ctx is done first.
func (b *Backoff) Wait(ctx context.Context) bool { return Sleep(ctx, b.Next()) }

// Sleep sleeps for d. It returns false if ctx is done first.
func Sleep(ctx context.Context, d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-ctx.Done():
		return false
	case <-timer.C:
		return ctx.Err() == nil
	}
}

// AddJitter returns a random delay between half of d and d, so that nodes do not retry together.
func AddJitter(d time.Duration) time.Duration { return d/2 + rand.N(d/2+1) }

// Sum returns the sum of the first delays. It ends after a day, so a huge count causes no overflow.
func Sum(first, longest time.Duration, count int) (sum time.Duration) {
	for attempt := 0; attempt < count && sum < 24*time.Hour; attempt++ {
		sum += Delay(first, longest, attempt)
	}
	return sum
}
