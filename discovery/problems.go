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

// A listener is the log of the discoverers. These say what goes wrong there and
// nowhere else, and they say it again at each attempt. The listener passes on what
// is new and keeps what still holds.
//
// An attempt ends when groups are sent, or with the message refreshFailed. What
// was logged as an error during the last one are the problems.
type listener struct {
	slog.Handler
	*journal
}

// refreshFailed is what the library logs when an attempt ends without groups.
const refreshFailed = "Unable to refresh target groups"

// A journal is what listeners share that differ in their attributes.
type journal struct {
	mu      sync.Mutex
	last    []string // logged during the last attempt that has ended, as keys
	current []string // during this one
	errors  []string // the errors of this one
	now     Problems
	waiting bool // now is but that there was no answer yet, which nobody was told
}

// WithAttrs returns a listener with the same journal.
func (l listener) WithAttrs(attrs []slog.Attr) slog.Handler {
	return listener{l.Handler.WithAttrs(attrs), l.journal}
}

// WithGroup returns a listener with the same journal.
func (l listener) WithGroup(name string) slog.Handler {
	return listener{l.Handler.WithGroup(name), l.journal}
}

// Handle passes a record on, unless it is a warning or an error that was logged
// during the last attempt or this one.
func (l listener) Handle(ctx context.Context, r slog.Record) error {
	if r.Level >= slog.LevelWarn && !l.note(&r) {
		return nil
	}
	return l.Handler.Handle(ctx, r)
}

// port matches the local port of a connection, another one at each attempt.
var port = regexp.MustCompile(`:\d+->`)

// note takes a record into the journal and reports whether it is news.
func (j *journal) note(r *slog.Record) bool {
	text := r.Message
	r.Attrs(func(a slog.Attr) bool {
		if a.Key == "err" {
			text = a.Value.String()
		}
		return a.Key != "err"
	})
	key := port.ReplaceAllString(r.Message+text, ":->")
	j.mu.Lock()
	defer j.mu.Unlock()
	isNew := !slices.Contains(j.last, key) && !slices.Contains(j.current, key)
	if !slices.Contains(j.current, key) {
		j.current = append(j.current, key)
		if r.Level >= slog.LevelError {
			j.errors = append(j.errors, text)
		}
	}
	if r.Message == refreshFailed {
		j.endLocked(r.Time)
	}
	return isNew
}

// end ends an attempt. It reports whether it was the first without a problem that
// was logged.
func (j *journal) end(now time.Time) (recovered bool) {
	j.mu.Lock()
	defer j.mu.Unlock()
	had := len(j.now.List) > 0 && !j.waiting
	j.endLocked(now)
	return had && len(j.now.List) == 0
}

// endLocked makes the errors of this attempt the problems. It needs mu.
func (j *journal) endLocked(now time.Time) {
	if had, has := len(j.now.List) > 0, len(j.errors) > 0; had == has && !j.now.Since.IsZero() {
		now = j.now.Since
	}
	j.now, j.waiting = Problems{List: j.errors, Since: now}, false
	j.last, j.current, j.errors = j.current, nil, nil
}

// silent notes that there was no answer at all yet, if nothing is known to be wrong.
func (j *journal) silent(now time.Time) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if len(j.now.List) == 0 {
		j.now, j.waiting = Problems{List: []string{"no answer yet"}, Since: now}, true
	}
}

// problems returns what still holds.
func (j *journal) problems() Problems {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.waiting && len(j.errors) > 0 { // Consul and Kuma retry within one attempt
		return Problems{List: slices.Clone(j.errors), Since: j.now.Since}
	}
	return j.now
}

// String returns the problems in one line; the first of many.
func (p Problems) String() string {
	const most = 3
	if n := len(p.List); n > most {
		return strings.Join(p.List[:most], "; ") + "; and more"
	}
	return strings.Join(p.List, "; ")
}
