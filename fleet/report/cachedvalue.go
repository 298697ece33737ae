package report

import (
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
	took     time.Duration // duration of the last computation by getThrottled
}

// throttleFactor is how long a CPU-bound result is reused, as a multiple of its computation time.
// An open page therefore uses at most 1/throttleFactor of a core.
const throttleFactor = 60

// slowComputation is the duration from which callers get the old value instead of waiting.
const slowComputation = 100 * time.Millisecond

// getThrottled is like get, for CPU-bound computations. The result of a slow computation is reused
// for longer than ttl, and also while the next one runs. So callers do not wait for a node that
// needs seconds to scan its targets.
func (m *cachedValue[T]) getThrottled(now time.Time, ttl time.Duration, compute func() T) T {
	m.mu.Lock()
	ttl = max(ttl, throttleFactor*m.took)
	if m.inFlight != nil && m.took >= slowComputation && !m.at.IsZero() && now.Sub(m.at) < 2*ttl {
		defer m.mu.Unlock()
		return m.value
	}
	m.mu.Unlock()
	return m.get(now, ttl, func() T {
		start := time.Now()
		value := compute()
		m.mu.Lock()
		defer m.mu.Unlock()
		m.took = time.Since(start)
		return value
	})
}

// get returns the cached value, or calls compute if the value is at least ttl old.
func (m *cachedValue[T]) get(now time.Time, ttl time.Duration, compute func() T) T {
	m.mu.Lock()
	for m.inFlight != nil {
		inFlight := m.inFlight
		m.mu.Unlock()
		<-inFlight
		m.mu.Lock()
	}
	if age := now.Sub(m.at); !m.at.IsZero() && age < ttl && age > -ttl {
		defer m.mu.Unlock()
		return m.value
	}
	done := make(chan struct{})
	m.inFlight = done
	m.mu.Unlock()
	value := compute()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.value, m.at, m.inFlight = value, now, nil
	close(done)
	return value
}

// expire drops a value that no caller would get any more, and reports whether it has.
func (m *cachedValue[T]) expire(now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.at.IsZero() || m.inFlight != nil || now.Sub(m.at) < max(maxStaleAge, 2*throttleFactor*m.took) {
		return false
	}
	m.value, m.at = *new(T), time.Time{}
	return true
}

// peek returns the cached value and its age. Without a value, the age is forever.
func (m *cachedValue[T]) peek(now time.Time) (value T, age time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.at.IsZero() {
		return m.value, forever
	}
	return m.value, now.Sub(m.at).Abs()
}

const forever = time.Duration(math.MaxInt64)
