package discovery

import (
	"context"
	"log/slog"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"
)

// Problems is what keeps a component from finding all of its targets.
type Problems struct {
	List  []string  // one sentence each; none: all is well
	Since time.Time // when the first of them was noticed, or the last one ended; zero: no attempt has ended
}

// A problemHandler is the log of the discoverers. These say what goes wrong there and
// nowhere else, and they say it again at each attempt. The listener passes on what
// is new and keeps what still holds.
//
// An attempt ends when groups are sent, or with the message refreshFailed. What
// was logged as an error during the last one are the problems.
type problemHandler struct {
	slog.Handler
	*problemTracker
}

// refreshFailed is what the library logs when an attempt ends without groups.
const refreshFailed = "Unable to refresh target groups"

// A problemTracker is what listeners share that differ in their attributes.
type problemTracker struct {
	mu               sync.Mutex
	last             []string // logged during the last attempt that has ended, as keys
	current          []string // during this one
	errors           []string // the errors of this one
	state            Problems
	awaitingResponse bool // now is but that there was no answer yet, which nobody was told
}

// WithAttrs returns a listener with the same journal.
func (l problemHandler) WithAttrs(attrs []slog.Attr) slog.Handler {
	return problemHandler{l.Handler.WithAttrs(attrs), l.problemTracker}
}

// WithGroup returns a listener with the same journal.
func (l problemHandler) WithGroup(name string) slog.Handler {
	return problemHandler{l.Handler.WithGroup(name), l.problemTracker}
}

// Handle passes a record on, unless it is a warning or an error that was logged
// during the last attempt or this one.
func (l problemHandler) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn && !l.addRecord(&r) {
		return nil
	}
	return l.Handler.Handle(ctx, r)
}

// localPortPattern matches the local port of a connection, another one at each attempt.
var localPortPattern = regexp.MustCompile(`:\d+->`)

// addRecord takes a record into the journal and reports whether it is news.
func (tracker *problemTracker) addRecord(r *slog.Record) bool {
	text := r.Message
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "err" {
			text = a.Value.String()
		}
		return a.Key != "err"
	})
	key := localPortPattern.ReplaceAllString(r.Message+text, ":->")
	tracker.mu.Lock()
	defer tracker.mu.Unlock()
	isNew := !slices.Contains(tracker.last, key) && !slices.Contains(tracker.current, key)
	if !slices.Contains(tracker.current, key) {
		tracker.current = append(tracker.current, key)
		if r.Level >= slog.LevelError {
			tracker.errors = append(tracker.errors, text)
		}
	}
	if r.Message == refreshFailed {
		tracker.endAttemptLocked(r.Time)
	}
	return isNew
}

// endAttempt ends an attempt. It reports whether it was the first without a problem that
// was logged.
func (tracker *problemTracker) endAttempt(now time.Time) (recovered bool) {
	tracker.mu.Lock()
	defer tracker.mu.Unlock()
	had := len(tracker.state.List) > 0 && !tracker.awaitingResponse
	tracker.endAttemptLocked(now)
	return had && len(tracker.state.List) == 0
}

// endAttemptLocked makes the errors of this attempt the problems. It needs mu.
func (tracker *problemTracker) endAttemptLocked(now time.Time) {
	if had, has := len(tracker.state.List) > 0, len(tracker.errors) > 0; had == has && !tracker.state.Since.IsZero() {
		now = tracker.state.Since
	}
	tracker.state, tracker.awaitingResponse = Problems{List: tracker.errors, Since: now}, false
	tracker.last, tracker.current, tracker.errors = tracker.current, nil, nil
}

// markNoResponse notes that there was no answer at all yet, if nothing is known to be wrong.
func (tracker *problemTracker) markNoResponse(now time.Time) {
	tracker.mu.Lock()
	defer tracker.mu.Unlock()
	if len(tracker.state.List) == 0 {
		tracker.state, tracker.awaitingResponse = Problems{List: []string{"no answer yet"}, Since: now}, true
	}
}

// problems returns what still holds.
func (tracker *problemTracker) problems() Problems {
	tracker.mu.Lock()
	defer tracker.mu.Unlock()
	if tracker.awaitingResponse && len(tracker.errors) > 0 { // Consul and Kuma retry within one attempt
		return Problems{List: slices.Clone(tracker.errors), Since: tracker.state.Since}
	}
	return tracker.state
}

// String returns the problems in one line; the first of many.
func (p Problems) String() string {
	const maxShown = 3
	if n := len(p.List); n > maxShown {
		return strings.Join(p.List[:maxShown], "; ") + "; and more"
	}
	return strings.Join(p.List, "; ")
}
