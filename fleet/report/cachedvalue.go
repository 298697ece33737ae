package report

import (
	"cmp"
	"math"
	"sync"
	"time"
)

// A cachedValue caches the result of a computation. Concurrent callers wait for the computation in
// progress.
type cachedValue[T any] struct {
	mu       sync.Mutex
	value    T
	at       time.Time     // when the computation started; zero: there is no value
	inFlight chan struct{} // closed when the running computation ends; nil: none is running
	took     time.Duration // the shorter of the last two computations by getThrottled
	lastTook time.Duration // the last of them
}

// throttleFactor is how long a CPU-bound result is reused, as a multiple of its computation time.
// An open page therefore uses at most 1/throttleFactor of a core.
const throttleFactor = 60

// slowComputation is the duration from which callers get the old value instead of waiting.
const slowComputation = 100 * time.Millisecond

// getThrottled is like get, for CPU-bound computations. The result of a slow computation is reused
// for longer than ttl, and also while the next one runs. So callers do not wait for a node that
// needs seconds to scan its targets.
func (v *cachedValue[T]) getThrottled(now time.Time, ttl time.Duration, compute func() T) T {
	v.mu.Lock()
	ttl = max(ttl, throttleFactor*v.took)
	isSlowRunning := v.inFlight != nil && v.took >= slowComputation
	isUsable := !v.at.IsZero() && now.Sub(v.at) < 2*ttl
	if isSlowRunning && isUsable {
		defer v.mu.Unlock()
		return v.value
	}
	v.mu.Unlock()

	return v.get(now, ttl, func() T {
		start := time.Now()
		value := compute()

		v.mu.Lock()
		defer v.mu.Unlock()

		// One long computation may be a stall of the process.
		took := time.Since(start)
		v.took = min(took, cmp.Or(v.lastTook, took))
		v.lastTook = max(took, time.Nanosecond)
		return value
	})
}

// get returns the cached value, or calls compute if the value is at least ttl old.
func (v *cachedValue[T]) get(now time.Time, ttl time.Duration, compute func() T) T {
	v.mu.Lock()
	for v.inFlight != nil {
		inFlight := v.inFlight
		v.mu.Unlock()
		<-inFlight
		v.mu.Lock()
	}

	if age := now.Sub(v.at); !v.at.IsZero() && age < ttl && age > -ttl {
		defer v.mu.Unlock()
		return v.value
	}

	done := make(chan struct{})
	v.inFlight = done
	v.mu.Unlock()

	defer v.endComputation(done) // also after a panic

	value := compute()

	v.mu.Lock()
	defer v.mu.Unlock()
	v.value = value
	v.at = now
	return value
}

// endComputation releases the callers that wait for done.
func (v *cachedValue[T]) endComputation(done chan struct{}) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.inFlight = nil
	close(done)
}

// expire drops the value if it is too old to be served, and reports whether it did.
func (v *cachedValue[T]) expire(now time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()

	if v.at.IsZero() || v.inFlight != nil || now.Sub(v.at) < max(maxStaleAge, 2*throttleFactor*v.took) {
		return false
	}

	var zero T
	v.value = zero
	v.at = time.Time{}
	return true
}

// peek returns the cached value and its age. Without a value, the age is forever.
func (v *cachedValue[T]) peek(now time.Time) (value T, age time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.at.IsZero() {
		return v.value, forever
	}
	return v.value, now.Sub(v.at).Abs()
}

const forever = time.Duration(math.MaxInt64)

// A queryCache caches results by query, so that concurrent identical queries share the work.
type queryCache[T any] struct {
	mu      sync.Mutex
	entries map[Query]*cachedValue[T]
}

// maxCachedQueries is the size above which a queryCache is cleared.
const maxCachedQueries = 64

// entryFor returns the cache entry of q, and creates it if necessary.
func (c *queryCache[T]) entryFor(q Query) *cachedValue[T] {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.entries == nil || len(c.entries) > maxCachedQueries {
		c.entries = map[Query]*cachedValue[T]{}
	}
	if c.entries[q] == nil {
		c.entries[q] = new(cachedValue[T])
	}
	return c.entries[q]
}
