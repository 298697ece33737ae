package deliver

import (
	"fmt"
	"sync"
	"time"
)

const (
	unhealthyAfter = time.Minute      // how long a receiver may take nothing before health says so
	quietPeriod    = 10 * time.Second // shortest time between two log lines about the same trouble
)

// health is the trouble that an endpoint is in.
//
//	          failure            refusal
//	well ──────────────► failing ────────► refusing ──► …
//	  ▲                     ◄──────────────   │
//	  └───── the receiver takes something ────┘
type health struct {
	mu              sync.Mutex
	streak          int           // failures since the receiver last answered otherwise
	streakStart     time.Time     // of the first failure in the streak
	acceptedAt      time.Time     // when the receiver last took something
	failingSince    time.Time     // since when nothing was taken; zero: the last request was
	retryAt         time.Time     // the end of the backoff that began last
	rejecting       bool          // the last answer was a refusal
	barred          bool          // the receiver does not let us in
	lastError       string        // why the last request failed or was refused
	loggedAt        time.Time     // when a streak was last logged
	logged          bool          // this streak was logged
	queueError      string        // why the log does not take records; empty: it does
	queueErrorSince time.Time     // since when
	degraded        bool          // the disk refused when last looked
	healthySince    time.Time     // since when nothing is wrong, if nothing is
	recovered       chan struct{} // closed, and replaced, when a streak ends
}

// recordFailure notes a failed request. It returns the length of the streak, how long it
// lasts, and whether to log it: a receiver that fails now and then is told of
// once in a while.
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

// recordRejection notes that the receiver answers, and refuses what it was sent.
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

// endStreakLocked ends the streak and wakes those who wait for that.
func (h *health) endStreakLocked() {
	if h.streak > 0 {
		h.streak = 0
		close(h.recovered)
		h.recovered = make(chan struct{})
	}
}

// recordAccept notes that the receiver took something, which ends all trouble with it.
// It reports whether that was logged.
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

// hasAcceptedRecently reports whether the receiver has taken something lately.
func (h *health) hasAcceptedRecently() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.acceptedAt) < quietPeriod
}

// isUnhealthyLocked reports whether nothing was taken for so long that health says
// so. A receiver that does not let us in will not change that by itself.
func (h *health) isUnhealthyLocked(now time.Time) bool {
	return !h.failingSince.IsZero() && (h.barred || now.Sub(h.failingSince) > unhealthyAfter)
}

// watchRecovery returns what is closed when the streak ends.
func (h *health) watchRecovery() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.recovered
}

// resetStreak counts the streak anew, for draining.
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

// setQueueError notes why the log does not take records; nil: it does. It reports whether
// that is news.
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

// describeProblem says what is wrong with e, whose health h is, and since when; empty if nothing
// is, and since when.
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
	return fmt.Sprintf("the receiver has taken no %s since %s; they wait on disk: %s", e.cfg.Items, at, h.lastError), h.failingSince
}
