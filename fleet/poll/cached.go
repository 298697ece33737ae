package poll

import (
	"cmp"
	"math"
	"sync"
	"time"
)

const (
	// CacheTTL is how long a result is reused, so that ten open pages do not cause ten times the
	// work.
	CacheTTL = time.Second

	// MaxStaleAge is the age up to which a stale result is better than waiting, as in the header of
	// each page.
	MaxStaleAge = 6 * time.Second
)

// A Cached caches the result of a computation. Concurrent callers wait for the computation in
// progress.
type Cached[T any] struct {
	mu       sync.Mutex
	value    T
	at       time.Time     // when the computation started; zero: there is no value
	inFlight chan struct{} // closed when the running computation ends; nil: none is running
	took     time.Duration // the shorter of the last two computations by GetThrottled
	lastTook time.Duration // the last of them
}

// ThrottleFactor is how long a CPU-bound result is reused, as a multiple of its computation time.
// An open page therefore uses at most 1/ThrottleFactor of a core.
const ThrottleFactor = 60

// slowComputation is the duration from which callers get the old value instead of waiting.
const slowComputation = 100 * time.Millisecond

// GetThrottled is like get, for CPU-bound computations. The result of a slow computation is reused
// for longer than ttl, and also while the next one runs. So callers do not wait for a node that
// needs seconds to scan its targets.
func (v *Cached[T]) GetThrottled(now time.Time, ttl time.Duration, compute func() T) T {
	v.mu.Lock()
	ttl = max(ttl, ThrottleFactor*v.took)
	isSlowRunning := v.inFlight != nil && v.took >= slowComputation
	isUsable := !v.at.IsZero() && now.Sub(v.at) < 2*ttl
	if isSlowRunning && isUsable {
		defer v.mu.Unlock()
		return v.value
	}
	v.mu.Unlock()

	return v.Get(now, ttl, func() T {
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

// Get returns the cached value, or calls compute if the value is at least ttl old.
func (v *Cached[T]) Get(now time.Time, ttl time.Duration, compute func() T) T {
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
func (v *Cached[T]) endComputation(done chan struct{}) {
	v.mu.Lock()
	defer v.mu.Unlock()
	v.inFlight = nil
	close(done)
}

// Expire drops the value if it is too old to be served, and reports whether it did.
func (v *Cached[T]) Expire(now time.Time) bool {
	v.mu.Lock()
	defer v.mu.Unlock()

	if v.at.IsZero() || v.inFlight != nil || now.Sub(v.at) < max(MaxStaleAge, 2*ThrottleFactor*v.took) {
		return false
	}

	var zero T
	v.value = zero
	v.at = time.Time{}
	return true
}

// Peek returns the cached value and its age. Without a value, the age is forever.
func (v *Cached[T]) Peek(now time.Time) (value T, age time.Duration) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.at.IsZero() {
		return v.value, Forever
	}
	return v.value, now.Sub(v.at).Abs()
}

// Forever is the age of a missing value.
const Forever = time.Duration(math.MaxInt64)
