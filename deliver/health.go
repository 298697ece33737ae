package deliver

import (
	"fmt"
	"sync"
	"time"
)

const (
	unhealthyAfter = time.Minute      // time without an accepted request until the endpoint is unhealthy
	quietPeriod    = 10 * time.Second // shortest time between two log lines about the same problem
)

// health tracks the errors of an endpoint's receiver and queue.
//
//	          failure           rejection
//	healthy ───────────► failing ────────► rejecting ──► …
//	  ▲                     ◄──────────────   │
//	  └──────── a request is accepted ────────┘
type health struct {
	mu              sync.Mutex
	streak          int           // consecutive failures
	streakStart     time.Time     // time of the first failure in the streak
	acceptedAt      time.Time     // time of the last accepted request
	failingSince    time.Time     // first error since then; zero: the last request was accepted
	retryAt         time.Time     // the end of the backoff that began last
	rejecting       bool          // the last response was a rejection
	barred          bool          // the receiver denies access
	lastError       string        // why the last request failed or was rejected
	loggedAt        time.Time     // when a streak was last logged
	logged          bool          // this streak was logged
	queueError      string        // why the queue is not writable; empty: it is
	queueErrorSince time.Time     // start of queueError
	degraded        bool          // disk writes were failing at the last check
	healthySince    time.Time     // valid while the endpoint is healthy
	recovered       chan struct{} // closed, and replaced, when a streak ends
}

// recordFailure records a failed request. It returns the length and duration of the streak, and
// whether to log it. Intermittent failures are logged at most once per quietPeriod.
func (h *health) recordFailure(a Answer) (streak int, elapsed time.Duration, shouldLog bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	if h.streak++; h.streak == 1 {
		h.streakStart, h.logged = now, false
	}
	h.recordErrorLocked(a, now)
	h.rejecting = false
	if !h.logged && now.Sub(h.loggedAt) >= quietPeriod {
		h.logged, h.loggedAt, shouldLog = true, now, true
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
	h.lastError, h.barred = a.Text, a.Outcome == Barred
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
func (h *health) recordAccept() (wasLogged bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	h.acceptedAt = now
	if h.failingSince.IsZero() {
		return false
	}
	if h.isUnhealthyLocked(now) {
		h.healthySince = now
	}
	wasLogged = h.logged
	h.endStreakLocked()
	h.failingSince, h.rejecting, h.barred, h.logged = time.Time{}, false, false, false
	return wasLogged
}

// hasAcceptedRecently reports whether the receiver has accepted a request within quietPeriod.
func (h *health) hasAcceptedRecently() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.acceptedAt) < quietPeriod
}

// isUnhealthyLocked reports whether requests have been unsuccessful for longer than unhealthyAfter.
// Denied access counts at once, because it does not end by itself.
func (h *health) isUnhealthyLocked(now time.Time) bool {
	return !h.failingSince.IsZero() && (h.barred || now.Sub(h.failingSince) > unhealthyAfter)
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
	was, now := h.queueError != "", time.Now()
	h.queueError = ""
	if err != nil {
		h.queueError = err.Error()
	}
	switch {
	case err != nil && !was:
		h.queueErrorSince = now
	case err == nil && was:
		h.healthySince = now
	}
	return was != (err != nil)
}

// describeProblem returns the reason why e is unhealthy, or "" if it is healthy, and the start of
// that state. h must belong to e.
func (h *health) describeProblem(e *Endpoint, now time.Time) (reason string, since time.Time) {
	stats := e.Stats()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.degraded && stats.Degraded == nil {
		h.healthySince = now
	}
	h.degraded = stats.Degraded != nil
	at := h.failingSince.Format("15:04:05 MST")
	switch {
	case h.queueError != "":
		return h.queueError, h.queueErrorSince
	case stats.Degraded != nil:
		return fmt.Sprintf("cannot write to %s: %v", e.cfg.Dir(e.cfg.Root), stats.Degraded), stats.DegradedSince
	case !h.isUnhealthyLocked(now):
		return "", h.healthySince
	case h.rejecting:
		return fmt.Sprintf("the receiver rejects %s since %s: %s", e.cfg.Items, at, h.lastError), h.failingSince
	}
	return fmt.Sprintf("the receiver has accepted no %s since %s; they wait on disk: %s", e.cfg.Items, at, h.lastError), h.failingSince
}
