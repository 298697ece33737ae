// Package secretcache caches only the secrets and config maps that objects refer to.
//
// Each is fetched by name, so an account needs only the verb "get" on them; permission to list or
// watch secrets would expose all secrets of a namespace. They are refreshed every 30 seconds, or
// less often if there are enough of them to load the API server.
//
// A Cache serves lookups from memory, and returns ErrPending until the first response. Changed
// returns the references whose result has changed. A transient error (no connection, too many
// requests) leaves the last result in place.
//
// Invariant: contents never appear in logs or errors.
package secretcache

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"github.com/divvy-collector/divvy/base/supervise"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/kube/operator/translate"
)

// ErrPending indicates that the object has not been fetched yet.
var ErrPending = errors.New("it was not read yet")

const (
	// minRefreshInterval is the minimum time between two refreshes of one object.
	minRefreshInterval = 30 * time.Second

	// refreshSpacing is the minimum average time between refreshes, across all objects.
	refreshSpacing = 200 * time.Millisecond

	// retryInterval is the delay after a transient error.
	retryInterval = 5 * time.Second

	maxConcurrentRequests = 4

	requestTimeout = 15 * time.Second
)

// An Ask fetches a secret or config map from the API server. Its errors name the requested object.
type Ask func(ctx context.Context, r translate.Ref) (translate.Content, error)

// A Cache holds secrets and config maps. It is safe for concurrent use.
type Cache struct {
	fetch    Ask
	onChange func()
	wake     chan struct{}

	mu      sync.Mutex // guards the fields below
	entries map[translate.Ref]*cacheEntry
	dirty   map[translate.Ref]bool // changed since the last call of Changed
}

// A cacheEntry is the state of one secret or config map.
type cacheEntry struct {
	content  translate.Content
	err      error     // set if there is no content
	resolved bool      // content or err is a definitive response
	due      time.Time // time of the next refresh
	inFlight bool
}

// New returns an empty Cache, which calls changed whenever an entry changes.
func New(fetch Ask, changed func()) *Cache {
	return &Cache{
		fetch:    fetch,
		onChange: changed,
		wake:     make(chan struct{}, 1),
		entries:  map[translate.Ref]*cacheEntry{},
		dirty:    map[translate.Ref]bool{},
	}
}

// Lookup returns the content of r or the error from fetching it. Before the first response it
// returns ErrPending. It does not block.
func (b *Cache) Lookup(r translate.Ref) (translate.Content, error) {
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

// Changed returns the references that have changed since the last call.
func (b *Cache) Changed() []translate.Ref {
	b.mu.Lock()
	defer b.mu.Unlock()
	out := slices.Collect(maps.Keys(b.dirty))
	clear(b.dirty)
	return out
}

// Keep evicts the references for which used returns false.
func (b *Cache) Keep(used func(translate.Ref) bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	maps.DeleteFunc(b.entries, func(r translate.Ref, _ *cacheEntry) bool { return !used(r) })
	maps.DeleteFunc(b.dirty, func(r translate.Ref, _ bool) bool { return !used(r) })
}

// wakeRun makes Run check for entries that are due.
func (b *Cache) wakeRun() { syncs.Notify(b.wake) }

// Run fetches and refreshes the entries until ctx is done.
func (b *Cache) Run(ctx context.Context) {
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
			defer func() {
				<-semaphore
				b.wakeRun()
			}()
			b.refreshEntry(ctx, r)
		})
	}
}

// claimNextDue returns a reference that is due and marks it as in flight. If there is none, it
// returns the time to wait.
func (b *Cache) claimNextDue(now time.Time) (translate.Ref, time.Duration) {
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

// refreshEntry fetches r and stores the result.
func (b *Cache) refreshEntry(ctx context.Context, r translate.Ref) {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	content, err := b.fetch(ctx, r)

	b.mu.Lock()
	defer b.mu.Unlock()

	e := b.entries[r]
	if e == nil {
		return // evicted during the request
	}

	final := err == nil || apierrors.IsNotFound(err) || apierrors.IsForbidden(err)
	e.inFlight = false
	e.due = time.Now().Add(b.refreshDelayLocked(final))
	if e.resolved && !final {
		return // a transient error leaves the last result in place
	}
	if e.resolved == final && sameError(e.err, err) && reflect.DeepEqual(e.content, content) {
		return
	}

	e.content = content
	e.err = err
	e.resolved = final
	b.dirty[r] = true
	b.onChange()
}

// refreshDelayLocked returns the time until the next request for an entry. The caller must hold mu.
func (b *Cache) refreshDelayLocked(final bool) time.Duration {
	if !final {
		return retryInterval
	}
	return max(minRefreshInterval, time.Duration(len(b.entries))*refreshSpacing)
}

// sameError reports whether two errors have the same message.
func sameError(a, b error) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Error() == b.Error()
}
