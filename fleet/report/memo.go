package report

import (
	"math"
	"sync"
	"time"
)

// A cachedValue keeps a value for a while. Who asks while it is being
// made waits for it.
type cachedValue[T any] struct {
	mu       sync.Mutex
	value    T
	at       time.Time     // when it was begun; zero: never
	inFlight chan struct{} // closed when it is made; nil: nobody makes it
	took     time.Duration // to make it, if that is measured: see paced
}

// throttleFactor is how many times as long as it took to make a value it is used, if it is
// nothing but work: so an open page costs at most that part of a core.
const throttleFactor = 60

// slowComputation is how long it takes to make a value for which nobody should wait.
const slowComputation = 100 * time.Millisecond

// getThrottled is get for values that take work and no waiting. One that took long is
// used for longer than limit, and also while the next one is made: nobody waits for
// a node that needs seconds to look through its targets.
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

// get returns the value, made by create if the last one is as old as limit at now.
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

// peek returns the value that was made last and its age at now; forever if
// there is none.
func (m *cachedValue[T]) peek(now time.Time) (value T, age time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.at.IsZero() {
		return m.value, forever
	}
	return m.value, now.Sub(m.at).Abs()
}

const forever = time.Duration(math.MaxInt64)
