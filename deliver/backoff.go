package deliver

import (
	"context"
	"errors"
	"time"

	"github.com/divvy-collector/divvy/internal/base/backoff"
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
func (e *Endpoint) waitBackoff(ctx context.Context, a Answer, attempt int) error {
	e.load.retried.Add(1)
	streak, elapsed, shouldLog := e.health.recordFailure(a)
	if shouldLog {
		e.logFailure(a)
	}
	draining, recovered := e.drain.started, e.health.watchRecovery()
	_, retry := e.control.retries.Get()
	select {
	case <-draining:
		if streak >= maxDrainFailures && elapsed >= drainFailureTime {
			notify(e.drain.abandoned)
			return errDrainAbandoned
		}
		draining, attempt = nil, min(attempt, streak-1)
	default:
	}
	if !a.Unheard {
		recovered = nil // the response may be about this batch
	}
	if a.RetryAfter > 0 {
		draining, retry = nil, nil
	}
	wait := computeBackoff(*e.settings.Load(), a, attempt)
	e.health.recordBackoff(wait)
	if a.Throttled {
		// The other senders wait too, but not for a long backoff of one request that alone is limited.
		defer e.gate.throttle(min(wait, computeBackoff(*e.settings.Load(), a, streak-1)))()
	}

	timer := time.NewTimer(wait)
	defer timer.Stop()
	defer func(start time.Time) { e.load.busy.Add(int64(time.Since(start))) }(time.Now())
	select {
	case <-timer.C:
	case <-recovered:
	case <-retry:
	case <-draining:
	case <-ctx.Done():
		return ctx.Err()
	}
	return nil
}

// RetryNow ends the backoff of all lanes, except delays that the receiver has requested.
func (e *Endpoint) RetryNow() { e.control.retries.Set(struct{}{}) }

// logFailure logs that the receiver fails.
func (e *Endpoint) logFailure(a Answer) {
	if a.Outcome == Barred {
		e.cfg.Log.Error("the receiver does not accept requests from here; "+e.cfg.Items+" wait on disk: check url, credentials and tenant", "reason", a.Text)
		return
	}
	e.cfg.Log.Warn("delivery failed; "+e.cfg.Items+" stay in the queue and will be retried", "reason", a.Text)
}

const (
	maxUnreachableBackoff = 30 * time.Second // maximum backoff without a response
	maxBarredBackoff      = time.Minute      // the backoff grows at least to this after Barred
)

// computeBackoff returns the wait after a failed attempt: Retry-After, or else a doubling duration.
func computeBackoff(s Settings, a Answer, attempt int) time.Duration {
	if a.RetryAfter > 0 {
		return a.RetryAfter
	}
	longest := s.MaxBackoff
	switch {
	case a.Outcome == Barred:
		longest = max(longest, maxBarredBackoff)
	case a.Unheard:
		longest = min(longest, max(s.MinBackoff, maxUnreachableBackoff))
	}
	return backoff.Delay(s.MinBackoff, longest, attempt)
}
