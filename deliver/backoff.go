package deliver

import (
	"context"
	"errors"
	"time"

	"github.com/divvy-collector/divvy/base/backoff"
	"github.com/divvy-collector/divvy/base/syncs"
)

// errDrainAbandoned means that the drain has ended early.
var errDrainAbandoned = errors.New("the receiver keeps failing while the rest is delivered")

// A drain ends after this many consecutive failures over this time. The receiver may be
// restarting together with this process.
const (
	maxDrainFailures = 3
	drainFailureTime = 3 * time.Second
)

// waitBackoff waits before the next attempt. Unless the receiver has requested the delay, it ends
// early when the drain starts, after RetryNow, and when another lane reaches the receiver.
// It also ends when check returns true.
func (c *receiverClient) waitBackoff(ctx context.Context, a Answer, attempt int, check func() bool) error {
	c.sent.trim()
	c.load.retried.Add(1)
	streak, elapsed := c.recordFailure(a)

	draining := c.drain.started
	recovered := c.health.watchRecovery()
	_, retry := c.retries.Get()

	select {
	case <-draining:
		if streak >= maxDrainFailures && elapsed >= drainFailureTime {
			syncs.Notify(c.drain.abandoned)
			return errDrainAbandoned
		}
		// The drain has reset the streak, so the backoff starts again at its minimum.
		draining = nil
		attempt = min(attempt, streak-1)
	default:
	}

	if !a.Unheard {
		recovered = nil // the response may be about this batch
	}
	if a.RetryAfter > 0 {
		draining = nil
		retry = nil
	}

	wait := computeBackoff(*c.settings.Load(), a, attempt)
	c.health.recordBackoff(wait)
	if a.Throttled && a.Limited == 0 && !c.hasManyTenants.Load() { // each tenant has a rate limit of its own
		// The other senders wait too, but not for a long backoff of one request that alone is limited.
		sharedWait := min(wait, computeBackoff(*c.settings.Load(), a, streak-1))
		endThrottle := c.gate.throttle(sharedWait)
		defer endThrottle()
	}

	timer := time.NewTimer(wait)
	defer timer.Stop()
	start := time.Now()
	defer func() { c.load.busy.Add(int64(time.Since(start))) }()

	for checks := time.Tick(checkInterval); ; {
		select {
		case <-checks:
			if !check() {
				continue
			}
		case <-timer.C:
		case <-recovered:
		case <-retry:
		case <-draining:
		case <-ctx.Done():
			return ctx.Err()
		}
		return nil
	}
}

// checkInterval is small beside the ten seconds by which a failing batch may delay others.
const checkInterval = time.Second

// recordFailure records a failed request in the health and the log. It returns the length and the
// duration of the streak.
func (c *receiverClient) recordFailure(a Answer) (streak int, elapsed time.Duration) {
	streak, elapsed, shouldLog := c.health.recordFailure(a)
	if shouldLog {
		c.logFailure(a)
	}
	return streak, elapsed
}

// RetryNow ends the backoff of all lanes, except delays that the receiver has requested.
func (e *Endpoint) RetryNow() { e.client.retries.Set(struct{}{}) }

// logFailure logs that the receiver fails.
func (c *receiverClient) logFailure(a Answer) {
	if a.Outcome == Barred {
		c.cfg.Log.Error("the receiver does not accept requests from here; "+
			c.cfg.Items+" wait on disk: check url, credentials and tenant", "reason", a.Text)
		return
	}
	c.cfg.Log.Warn("delivery failed; "+c.cfg.Items+" stay in the queue and will be retried", "reason", a.Text)
}

// maxBackoff bounds the delay after an outage. Alloy's default for logs and profiles is five minutes.
const maxBackoff = 30 * time.Second

// findRetryTime returns the least time for that many retries, so that maxBackoff drops no data earlier.
func findRetryTime(s Settings, retries int) time.Duration {
	if backoff.Delay(s.MinBackoff, s.MaxBackoff, retries-1) <= maxBackoff {
		return 0
	}
	return backoff.Sum(s.MinBackoff, s.MaxBackoff, retries)
}

// computeBackoff returns the wait after a failed attempt: Retry-After, or else a doubling duration.
func computeBackoff(s Settings, a Answer, attempt int) time.Duration {
	if a.RetryAfter > 0 {
		return a.RetryAfter
	}

	longest := max(s.MinBackoff, maxBackoff)
	if a.Outcome != Barred { // denied access does not end by itself
		longest = min(longest, s.MaxBackoff)
	}
	return backoff.Delay(s.MinBackoff, longest, attempt)
}
