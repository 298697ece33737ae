// Package refs keeps the secrets and config maps that objects refer to, and
// those only.
//
// Each is asked for by name, so that an account needs no more than "get" on the
// ones that it may see: to list or watch secrets is to read all of a namespace.
// They are asked for again every half minute, less often where there are so
// many that the API server would notice.
//
// A Book answers from memory. What it does not know yet is Pending; when an
// answer comes that differs, Changed is told. An answer that fails for another
// reason than that there is none (no connection, too many requests) leaves the
// last one in place.
//
// Invariant: a content is never logged, and no error has a part of it.
package refs

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/divvy-collector/divvy/internal/supervise"
	"github.com/divvy-collector/divvy/kube/operator/translate"
)

// ErrPending says that an answer is on its way.
var ErrPending = errors.New("it was not read yet")

const (
	// minRefreshInterval is the least time between two questions for the same thing.
	minRefreshInterval = 30 * time.Second

	// refreshSpacing is the least time between two questions again, for anything.
	refreshSpacing = 200 * time.Millisecond

	// retryInterval is how soon a question is asked again that nobody answered.
	retryInterval = 5 * time.Second

	// maxConcurrentRequests is how many questions wait for their answers at a time.
	maxConcurrentRequests = 4

	// requestTimeout is how long an answer may take.
	requestTimeout = 15 * time.Second
)

// An Ask asks the API server for a secret or config map. Its errors name what was
// asked for.
type Ask func(ctx context.Context, r translate.Ref) (translate.Content, error)

// A Book holds the answers. Any number of goroutines may use it at the same
// time.
type Book struct {
	fetch    Ask
	onChange func()
	wake     chan struct{}

	mu      sync.Mutex // guards the fields below
	entries map[translate.Ref]*cacheEntry
	dirty   map[translate.Ref]bool // that have changed since Changed was asked
}

// A cacheEntry is what is known of one secret or config map.
type cacheEntry struct {
	content  translate.Content
	err      error     // why there is no content
	resolved bool      // content or err is an answer
	due      time.Time // when it is asked for again
	inFlight bool
}

// New returns an empty Book, which calls changed when Changed has something to
// tell.
func New(fetch Ask, changed func()) *Book {
	return &Book{
		fetch: fetch, onChange: changed, wake: make(chan struct{}, 1),
		entries: map[translate.Ref]*cacheEntry{}, dirty: map[translate.Ref]bool{},
	}
}

// Lookup returns the content of r, or why there is none; ErrPending before the
// first answer. It does not block.
func (b *Book) Lookup(r translate.Ref) (translate.Content, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entries[r]
	if e == nil {
		b.entries[r] = &cacheEntry{}
		b.wakeRun()
		return translate.Content{}, ErrPending
	}
	if !e.resolved {
		return translate.Content{}, errors.Join(ErrPending, e.err)
	}
	return e.content, e.err
}

// Changed returns what has changed since it was called last.
func (b *Book) Changed() []translate.Ref {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := slices.Collect(maps.Keys(b.dirty))
	clear(b.dirty)
	return out
}

// Keep forgets everything that is not in use.
func (b *Book) Keep(used func(translate.Ref) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.entries, func(r translate.Ref, _ *cacheEntry) bool { return !used(r) })
	maps.DeleteFunc(b.dirty, func(r translate.Ref, _ bool) bool { return !used(r) })
}

// wakeRun makes Run look for what is due.
func (b *Book) wakeRun() {
	select {
	case b.wake <- struct{}{}:
	default:
	}
}

// Run asks until ctx is done.
func (b *Book) Run(ctx context.Context) {
	wg := supervise.NewGroup(ctx)
	defer wg.Wait()
	semaphore := make(chan struct{}, maxConcurrentRequests)
	for ctx.Err() == nil {
		r, wait := b.claimNextDue(time.Now())
		if wait > 0 {
			select {
			case <-ctx.Done():
			case <-b.wake:
			case <-time.After(wait):
			}
			continue
		}
		select {
		case <-ctx.Done():
			return
		case semaphore <- struct{}{}:
		}
		wg.Go(func() {
			defer func() { <-semaphore; b.wakeRun() }()
			b.refreshEntry(ctx, r)
		})
	}
}

// claimNextDue returns what is to be asked for now, or how long there is nothing.
func (b *Book) claimNextDue(now time.Time) (translate.Ref, time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	wait := minRefreshInterval
	for r, e := range b.entries {
		switch left := e.due.Sub(now); {
		case e.inFlight:
		case left <= 0:
			e.inFlight = true
			return r, 0
		default:
			wait = min(wait, left)
		}
	}
	return translate.Ref{}, wait
}

// refreshEntry asks for r and notes the answer.
func (b *Book) refreshEntry(ctx context.Context, r translate.Ref) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	content, err := b.fetch(ctx, r)
	b.mu.Lock()
	defer b.mu.Unlock()
	e := b.entries[r]
	if e == nil {
		return // nobody wants it any more
	}
	final := err == nil || apierrors.IsNotFound(err) || apierrors.IsForbidden(err)
	e.inFlight, e.due = false, time.Now().Add(b.refreshDelayLocked(final))
	if e.resolved && !final {
		return
	}
	if e.resolved == final && sameError(e.err, err) && reflect.DeepEqual(e.content, content) {
		return
	}
	e.content, e.err, e.resolved = content, err, final
	b.dirty[r] = true
	b.onChange()
}

// refreshDelayLocked returns how long an answer holds; mu is held.
func (b *Book) refreshDelayLocked(final bool) time.Duration {
	if !final {
		return retryInterval
	}
	return max(minRefreshInterval, time.Duration(len(b.entries))*refreshSpacing)
}

// sameError reports whether two errors say the same.
func sameError(a, b error) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Error() == b.Error()
}
