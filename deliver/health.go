package deliver

import (
	"cmp"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/deliver/queue"
	"github.com/divvy-collector/divvy/telemetry/status"
)

const (
	unhealthyAfter = time.Minute      // time without an accepted request until the endpoint is unhealthy
	quietPeriod    = 10 * time.Second // shortest time between two log lines about the same problem

	// rejectionPause ends a reason for rejections. It is longer than the backoff of suspects.
	rejectionPause = 2 * invalidBackoff
)

// health tracks the errors of an endpoint's receiver and queue.
//
//	          failure           rejection
//	healthy ───────────► failing ────────► rejecting ──► …
//	  ▲                     ◄──────────────   │
//	  └──────── a request is accepted ────────┘
type health struct {
	mu              sync.Mutex
	streak          int               // consecutive failures
	streakStart     time.Time         // time of the first failure in the streak
	acceptedAt      time.Time         // time of the last accepted request
	failingSince    time.Time         // first error since then; zero: the last request was accepted
	retryAt         time.Time         // the end of the backoff that began last
	rejecting       bool              // the last response was a rejection
	barred          bool              // the receiver denies access
	lastError       string            // why the last request failed or was rejected
	lastFailure     condition.Failure // the same as a value
	rejections      condition.Causes  // see status.Endpoint
	loggedAt        time.Time         // when a streak was last logged
	logged          bool              // this streak was logged
	queueError      string            // why the queue is not writable; empty: it is
	queueErrorSince time.Time         // start of queueError
	degraded        bool              // disk writes were failing at the last check
	healthySince    time.Time         // valid while the endpoint is healthy
	recovered       chan struct{}     // closed, and replaced, when a streak ends
}

// recordFailure records a failed request. It returns the length and duration of the streak, and
// whether to log it. Intermittent failures are logged at most once per quietPeriod.
func (h *health) recordFailure(a Answer) (streak int, elapsed time.Duration, shouldLog bool) {
	h.mu.Lock()
	defer h.mu.Unlock()

	now := time.Now()
	h.streak++
	if h.streak == 1 {
		h.streakStart = now
		h.logged = false
	}
	h.recordErrorLocked(a, now)
	h.rejecting = false

	if !h.logged && now.Sub(h.loggedAt) >= quietPeriod {
		h.logged = true
		h.loggedAt = now
		shouldLog = true
	}
	return h.streak, now.Sub(h.streakStart), shouldLog
}

func (h *health) recordBackoff(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.retryAt = time.Now().Add(d).Round(0)
}

// recordRejection records that the receiver is reachable but has rejected a request.
func (h *health) recordRejection(a Answer) {
	h.mu.Lock()
	defer h.mu.Unlock()

	h.recordErrorLocked(a, time.Now())
	h.rejecting = true
	h.endStreakLocked()
}

func (h *health) recordErrorLocked(a Answer, now time.Time) {
	if h.failingSince.IsZero() {
		h.failingSince = now
	}
	h.setLastErrorLocked(a)
	h.barred = a.Outcome == Barred
}

func (h *health) setLastErrorLocked(a Answer) {
	h.lastError = a.Text
	h.lastFailure = cmp.Or(a.Failure, condition.Failure{Detail: a.Text})
	h.lastFailure.Tenant = a.Tenant
	if a.isFailure() {
		return
	}

	c := condition.Cause{Failure: h.lastFailure, Subject: a.Code, Count: 1, Latest: time.Now().Round(0)}
	c.Detail = status.HidePasswords(c.Detail)
	c.Reason = condition.FindReason(c.Detail)
	h.rejections = h.rejections.With(c, rejectionPause)
}

// endStreakLocked ends the streak and wakes the lanes that wait for its end.
func (h *health) endStreakLocked() {
	if h.streak > 0 {
		h.streak = 0
		close(h.recovered)
		h.recovered = make(chan struct{})
	}
}

// recordAccept records an accepted request, which clears all errors of the receiver. It reports
// whether the errors had been logged.
func (h *health) recordAccept(a Answer) (wasLogged bool) {
	h.mu.Lock()
	defer h.mu.Unlock()

	now := time.Now()
	h.acceptedAt = now
	if a.Outcome == Stored || a.Text != "" { // a partial success of OTLP has a text
		h.setLastErrorLocked(a)
	}
	if h.failingSince.IsZero() {
		return false
	}

	if h.isUnhealthyLocked(now) {
		h.healthySince = now
	}

	wasLogged = h.logged
	h.endStreakLocked()
	h.failingSince = time.Time{}
	h.rejecting = false
	h.barred = false
	h.logged = false
	return wasLogged
}

// recordRejectedItems is like recordRejection for some items. That is no fault of a receiver that
// accepts others.
func (h *health) recordRejectedItems(a Answer) {
	h.mu.Lock()
	acceptsOthers := time.Since(h.acceptedAt) < quietPeriod
	if acceptsOthers {
		h.setLastErrorLocked(a)
	}
	h.mu.Unlock()

	if !acceptsOthers {
		h.recordRejection(a)
	}
}

// isUnhealthyLocked reports whether requests have been unsuccessful for longer than unhealthyAfter.
// Denied access counts at once, because it does not end by itself.
func (h *health) isUnhealthyLocked(now time.Time) bool {
	if h.failingSince.IsZero() {
		return false
	}
	return h.barred || now.Sub(h.failingSince) > unhealthyAfter
}

// watchRecovery returns a channel that is closed when the streak ends.
func (h *health) watchRecovery() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.recovered
}

// resetStreak resets the failure count at the start of a drain.
func (h *health) resetStreak() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.streak = 0
}

// Failures returns how many requests in a row have failed.
func (e *Endpoint) Failures() int { return e.health.countFailures() }

// countFailures returns the length of the streak.
func (h *health) countFailures() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.streak
}

// setQueueError records why the queue is not writable, or nil if it is. It reports whether that
// state has changed.
func (h *health) setQueueError(err error) (changed bool) {
	h.mu.Lock()
	defer h.mu.Unlock()

	wasFailing := h.queueError != ""
	h.queueError = ""
	if err != nil {
		h.queueError = err.Error()
	}

	switch {
	case err != nil && !wasFailing:
		h.queueErrorSince = time.Now()
	case err == nil && wasFailing:
		h.healthySince = time.Now()
	}
	return wasFailing != (err != nil)
}

// findProblem returns the reason why an endpoint with cfg and a queue with stats is unhealthy,
// or nil if it is healthy, and the start of that state.
func (h *health) findProblem(cfg *Config, stats queue.Stats, now time.Time) (since time.Time, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if h.degraded && stats.Degraded == nil {
		h.healthySince = now
	}
	h.degraded = stats.Degraded != nil

	switch {
	case h.queueError != "":
		return h.queueErrorSince, errors.New(h.queueError)
	case stats.Degraded != nil:
		return stats.DegradedSince, condition.Errorf(condition.DiskFailing, "cannot write to %s: %w", cfg.Dir(cfg.Root), stats.Degraded)
	case !h.isUnhealthyLocked(now):
		return h.healthySince, nil
	}

	at := h.failingSince.Format("15:04:05 MST")
	if h.rejecting {
		err = fmt.Errorf("the receiver rejects %s since %s: %s", cfg.Items, at, h.lastError)
	} else {
		err = fmt.Errorf("the receiver has accepted no %s since %s; they wait on disk: %s", cfg.Items, at, h.lastError)
	}
	return h.failingSince, condition.Wrap(err, condition.Condition{Code: condition.WriterBlocked})
}

// addErrors adds the current errors to s. An error of the queue takes precedence.
func (h *health) addErrors(s *Status, now time.Time) {
	h.mu.Lock()
	defer h.mu.Unlock()

	s.LastError = status.HidePasswords(h.lastError)
	s.Rejections = h.rejections
	s.Failure = h.lastFailure
	s.Failure.Detail = status.HidePasswords(s.Failure.Detail)
	if !h.failingSince.IsZero() {
		s.FailingSince = h.failingSince
		s.Err = s.LastError
		s.Refused = h.rejecting
		if h.retryAt.After(now) {
			s.NextAttempt = h.retryAt
		}
	}

	if h.queueError != "" {
		s.Err = h.queueError
	}
}
