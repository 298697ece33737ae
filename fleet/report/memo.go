package report

import (
	"math"
	"sync"
	"time"
)

// A memo keeps a value for a while. Who asks while it is being
// made waits for it.
type memo[T any] struct {
	mu     sync.Mutex
	value  T
	at     time.Time     // when it was begun; zero: never
	making chan struct{} // closed when it is made; nil: nobody makes it
	took   time.Duration // to make it, if that is measured: see paced
}

// pace is how many times as long as it took to make a value it is used, if it is
// nothing but work: so an open page costs at most that part of a core.
const pace = 60

// longMake is how long it takes to make a value for which nobody should wait.
const longMake = 100 * time.Millisecond

// paced is get for values that take work and no waiting. One that took long is
// used for longer than limit, and also while the next one is made: nobody waits for
// a node that needs seconds to look through its targets.
func (m *memo[T]) paced(now time.Time, limit time.Duration, create func() T) T {
	m.mu.Lock()
	limit = max(limit, pace*m.took)
	if m.making != nil && m.took >= longMake && !m.at.IsZero() && now.Sub(m.at) < 2*limit {
		defer m.mu.Unlock()
		return m.value
	}
	m.mu.Unlock()
	return m.get(now, limit, func() T {
		began := time.Now()
		value := create()
		m.mu.Lock()
		defer m.mu.Unlock()
		m.took = time.Since(began)
		return value
	})
}

// get returns the value, made by create if the last one is as old as limit at now.
func (m *memo[T]) get(now time.Time, limit time.Duration, create func() T) T {
	m.mu.Lock()
	for m.making != nil {
		making := m.making
		m.mu.Unlock()
		<-making
		m.mu.Lock()
	}
	if age := now.Sub(m.at); !m.at.IsZero() && age < limit && age > -limit {
		defer m.mu.Unlock()
		return m.value
	}
	done := make(chan struct{})
	m.making = done
	m.mu.Unlock()
	value := create()
	m.mu.Lock()
	defer m.mu.Unlock()
	m.value, m.at, m.making = value, now, nil
	close(done)
	return value
}

// expire drops a value that no caller would get any more, and reports whether it has.
func (m *memo[T]) expire(now time.Time) bool {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.at.IsZero() || m.making != nil || now.Sub(m.at) < max(remembered, 2*pace*m.took) {
		return false
	}
	m.value, m.at = *new(T), time.Time{}
	return true
}

// last returns the value that was made last and its age at now; forever if
// there is none.
func (m *memo[T]) last(now time.Time) (value T, age time.Duration) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.at.IsZero() {
		return m.value, forever
	}
	return m.value, now.Sub(m.at).Abs()
}

const forever = time.Duration(math.MaxInt64)
