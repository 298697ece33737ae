package deliver

import (
	"fmt"
	"sync"
	"time"
)

const (
	unhealthyAfter = time.Minute      // how long a receiver may take nothing before health says so
	quiet          = 10 * time.Second // shortest time between two log lines about the same trouble
)

// health is the trouble that an endpoint is in.
//
//	          failure            refusal
//	well ──────────────► failing ────────► refusing ──► …
//	  ▲                     ◄──────────────   │
//	  └───── the receiver takes something ────┘
type health struct {
	mu       sync.Mutex
	streak   int           // failures since the receiver last answered otherwise
	since    time.Time     // of the first failure in the streak
	taken    time.Time     // when the receiver last took something
	trouble  time.Time     // since when nothing was taken; zero: the last request was
	retryAt  time.Time     // the end of the backoff that began last
	refusing bool          // the last answer was a refusal
	barred   bool          // the receiver does not let us in
	last     string        // why the last request failed or was refused
	told     time.Time     // when a streak was last logged
	loud     bool          // this streak was logged
	noLog    string        // why the log does not take records; empty: it does
	noLogAt  time.Time     // since when
	degraded bool          // the disk refused when last looked
	healthy  time.Time     // since when nothing is wrong, if nothing is
	well     chan struct{} // closed, and replaced, when a streak ends
}

// fail notes a failed request. It returns the length of the streak, how long it
// lasts, and whether to log it: a receiver that fails now and then is told of
// once in a while.
func (h *health) fail(a Answer) (streak int, lasting time.Duration, tell bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	if h.streak++; h.streak == 1 {
		h.since, h.loud = now, false
	}
	h.troubleLocked(a, now)
	h.refusing = false
	if !h.loud && now.Sub(h.told) >= quiet {
		h.loud, h.told, tell = true, now, true
	}
	return h.streak, now.Sub(h.since), tell
}

func (h *health) noteBackoff(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.retryAt = time.Now().Add(d).Round(0)
}

// refuse notes that the receiver answers, and refuses what it was sent.
func (h *health) refuse(a Answer) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.troubleLocked(a, time.Now())
	h.refusing = true
	h.endLocked()
}

func (h *health) troubleLocked(a Answer, now time.Time) {
	if h.trouble.IsZero() {
		h.trouble = now
	}
	h.last, h.barred = a.Text, a.Outcome == Barred
}

// endLocked ends the streak and wakes those who wait for that.
func (h *health) endLocked() {
	if h.streak > 0 {
		h.streak = 0
		close(h.well)
		h.well = make(chan struct{})
	}
}

// take notes that the receiver took something, which ends all trouble with it.
// It reports whether that was logged.
func (h *health) take() (told bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	now := time.Now()
	h.taken = now
	if h.trouble.IsZero() {
		return false
	}
	if h.lastingLocked(now) {
		h.healthy = now
	}
	told = h.loud
	h.endLocked()
	h.trouble, h.refusing, h.barred, h.loud = time.Time{}, false, false, false
	return told
}

// takes reports whether the receiver has taken something lately.
func (h *health) takes() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return time.Since(h.taken) < quiet
}

// lastingLocked reports whether nothing was taken for so long that health says
// so. A receiver that does not let us in will not change that by itself.
func (h *health) lastingLocked(now time.Time) bool {
	return !h.trouble.IsZero() && (h.barred || now.Sub(h.trouble) > unhealthyAfter)
}

// wellAgain returns what is closed when the streak ends.
func (h *health) wellAgain() <-chan struct{} {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.well
}

// restart counts the streak anew, for draining.
func (h *health) restart() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.streak = 0
}

// Failures returns how many requests in a row have failed.
func (e *Endpoint) Failures() int { return e.health.failures() }

// failures returns the length of the streak.
func (h *health) failures() int {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.streak
}

// disk notes why the log does not take records; nil: it does. It reports whether
// that is news.
func (h *health) disk(err error) (news bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	was, now := h.noLog != "", time.Now()
	h.noLog = ""
	if err != nil {
		h.noLog = err.Error()
	}
	switch {
	case err != nil && !was:
		h.noLogAt = now
	case err == nil && was:
		h.healthy = now
	}
	return was != (err != nil)
}

// why says what is wrong with e, whose health h is, and since when; empty if nothing
// is, and since when.
func (h *health) why(e *Endpoint, now time.Time) (why string, since time.Time) {
	log := e.Stats()
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.degraded && log.Degraded == nil {
		h.healthy = now
	}
	h.degraded = log.Degraded != nil
	at := h.trouble.Format("15:04:05 MST")
	switch {
	case h.noLog != "":
		return h.noLog, h.noLogAt
	case log.Degraded != nil:
		return fmt.Sprintf("cannot write to %s: %v", e.cfg.Dir(e.cfg.Root), log.Degraded), log.DegradedSince
	case !h.lastingLocked(now):
		return "", h.healthy
	case h.refusing:
		return fmt.Sprintf("the receiver rejects %s since %s: %s", e.cfg.Items, at, h.last), h.trouble
	}
	return fmt.Sprintf("the receiver has taken no %s since %s; they wait on disk: %s", e.cfg.Items, at, h.last), h.trouble
}
