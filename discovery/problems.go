package discovery

import (
	"context"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/discovery/sdguard"
)

// Problems lists the errors that prevent a component from finding all of its targets.
type Problems struct {
	List  []string  // one sentence each; empty if healthy
	Since time.Time // when the first problem appeared, or the last one ended; zero if no attempt has ended

	Skipped int // number of entries that the last attempt has left out
	partial int // number of sentences in List that only name such entries
}

// HasFailure reports whether a list of targets is missing, rather than some entries of one.
func (p Problems) HasFailure() bool { return len(p.List) > p.partial }

// A problemHandler is the log handler of the discoverers, which report errors only by logging them
// and repeat them at each attempt. It suppresses the repetitions and tracks the current errors.
//
// An attempt ends when groups are sent, or with the message refreshFailed. The errors logged during
// the last attempt are the current problems.
type problemHandler struct {
	slog.Handler
	*problemTracker
}

// refreshFailed is the message that the library logs when an attempt ends without groups.
const refreshFailed = "Unable to refresh target groups"

// A problemTracker is the state shared by a problemHandler and the handlers derived from it.
type problemTracker struct {
	mu               sync.Mutex
	last             []string // keys of the records logged during the previous attempt
	current          []string // keys of the records logged during the current attempt
	errors           []string // errors of the current attempt
	skipped, partial int      // as in Problems, for the current attempt
	state            Problems
	awaitingResponse bool // state only reports a missing first response, which is not logged

	conditions   *condition.Set // for errors that recur within one attempt; may be nil
	firstErrorAt time.Time      // of the current attempt
}

// WithAttrs returns a handler that shares the tracker.
func (h problemHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return problemHandler{h.Handler.WithAttrs(attrs), h.problemTracker}
}

// WithGroup returns a handler that shares the tracker.
func (h problemHandler) WithGroup(name string) slog.Handler {
	return problemHandler{h.Handler.WithGroup(name), h.problemTracker}
}

// Handle forwards a record, unless it is a warning or an error that was already logged during the
// previous or the current attempt.
func (h problemHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn && !h.addRecord(&r) {
		return nil
	}
	return h.Handler.Handle(ctx, r)
}

// localPortPattern matches the local port of a connection, which changes with each attempt.
var localPortPattern = regexp.MustCompile(`:\d+->`)

// addRecord adds r to the current attempt and reports whether it is new.
func (tracker *problemTracker) addRecord(r *slog.Record) bool {
	text := r.Message
	skipped := 0
	r.Attrs(func(a slog.Attr) bool {
		switch a.Key {
		case "err":
			text = a.Value.String()
		case sdguard.SkippedKey:
			skipped = int(a.Value.Int64())
		}
		return true
	})
	key := localPortPattern.ReplaceAllString(r.Message+text, ":->")

	tracker.mu.Lock()
	defer tracker.mu.Unlock()

	if r.Level >= slog.LevelError {
		tracker.reportRetryLocked(text, r.Time)
	}

	isNew := !slices.Contains(tracker.last, key) && !slices.Contains(tracker.current, key)
	if !slices.Contains(tracker.current, key) {
		tracker.current = append(tracker.current, key)
		tracker.skipped += skipped
		if r.Level >= slog.LevelError {
			tracker.errors = append(tracker.errors, text)
			tracker.partial += min(skipped, 1)
		}
	}

	if r.Message == refreshFailed {
		tracker.endAttemptLocked(r.Time)
	}
	return isNew
}

// minRetryTime separates a failed retry from the simultaneous errors of several watches.
const minRetryTime = 5 * time.Second

// reportRetryLocked reports a discoverer that keeps failing without ending its attempt, as those for
// Consul and Kuma do when their server goes down. The caller must hold mu.
func (tracker *problemTracker) reportRetryLocked(text string, now time.Time) {
	if len(tracker.errors) == 0 {
		tracker.firstErrorAt = now
	}
	if len(tracker.state.List) == 0 && now.Sub(tracker.firstErrorAt) >= minRetryTime {
		tracker.conditions.Record(condition.Condition{Code: condition.InputUnreadable, Endpoint: "the list of targets", Detail: text})
	}
}

// reportTo sets the destination of conditions.
func (tracker *problemTracker) reportTo(conditions *condition.Set) {
	tracker.mu.Lock()
	defer tracker.mu.Unlock()
	tracker.conditions = conditions
}

// endAttempt ends the current attempt. It reports whether discovery has recovered from a logged
// error.
func (tracker *problemTracker) endAttempt(now time.Time) (recovered bool) {
	tracker.mu.Lock()
	defer tracker.mu.Unlock()

	had := len(tracker.state.List) > 0 && !tracker.awaitingResponse
	tracker.endAttemptLocked(now)
	return had && len(tracker.state.List) == 0
}

// endAttemptLocked replaces the problems with the errors of the current attempt. The caller must
// hold mu.
func (tracker *problemTracker) endAttemptLocked(now time.Time) {
	had := len(tracker.state.List) > 0
	has := len(tracker.errors) > 0
	if had == has && !tracker.state.Since.IsZero() {
		now = tracker.state.Since
	}
	tracker.state = Problems{List: tracker.errors, Since: now, Skipped: tracker.skipped, partial: tracker.partial}
	tracker.awaitingResponse = false

	tracker.last = tracker.current
	tracker.current = nil
	tracker.errors = nil
	tracker.skipped = 0
	tracker.partial = 0
	tracker.conditions.Replace(condition.InputUnreadable, nil)
}

// markNoResponse records that the discoverer has not responded yet, unless there is another
// problem.
func (tracker *problemTracker) markNoResponse(now time.Time) {
	tracker.mu.Lock()
	defer tracker.mu.Unlock()
	if len(tracker.state.List) == 0 {
		tracker.state = Problems{List: []string{"no answer yet"}, Since: now}
		tracker.awaitingResponse = true
	}
}

// problems returns the current problems.
func (tracker *problemTracker) problems() Problems {
	tracker.mu.Lock()
	defer tracker.mu.Unlock()

	if tracker.awaitingResponse && len(tracker.errors) > 0 { // Consul and Kuma retry within one attempt
		return Problems{List: slices.Clone(tracker.errors), Since: tracker.state.Since}
	}
	return tracker.state
}

// String formats the first three problems as one line.
func (p Problems) String() string {
	const maxShown = 3
	if n := len(p.List); n > maxShown {
		return strings.Join(p.List[:maxShown], "; ") + "; and more"
	}
	return strings.Join(p.List, "; ")
}
