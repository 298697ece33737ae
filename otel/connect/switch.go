package connect

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"
)

// StartTimeout is how long a call waits for a component that has not started. It then fails with a
// retryable error.
const StartTimeout = 5 * time.Second

// Errors of calls to a component that is not running.
var (
	ErrNotStarted = errors.New("has not started")
	errStopped    = errors.New("has stopped")
)

// A Switch routes calls to a value that may be replaced at any time. It is safe for concurrent use.
//
// Invariant: when Open or Close returns, no call uses the value that it has replaced.
type Switch[T any] struct {
	name string // of the component, for errors

	mu      sync.Mutex
	current *Handle[T]    // nil: not open yet, or closed
	changed chan struct{} // closed when current changes
	closed  bool
}

// A Handle is a value of a Switch with its calls in progress.
type Handle[T any] struct {
	Value T
	calls sync.WaitGroup
}

// Release ends the call that Acquire has started.
func (h *Handle[T]) Release() { h.calls.Done() }

// NewSwitch returns a Switch that is not open yet.
func NewSwitch[T any](name string) *Switch[T] {
	return &Switch[T]{name: name, changed: make(chan struct{})}
}

// Open routes new calls to value, and waits for the calls to the previous value.
func (s *Switch[T]) Open(value T) { s.swapHandle(&Handle[T]{Value: value}, false) }

// Close rejects new calls, and waits for the calls in progress.
func (s *Switch[T]) Close() { s.swapHandle(nil, true) }

func (s *Switch[T]) swapHandle(next *Handle[T], closed bool) {
	s.mu.Lock()
	last := s.current
	s.current = next
	s.closed = closed
	close(s.changed)
	s.changed = make(chan struct{})
	s.mu.Unlock()

	if last != nil {
		last.calls.Wait()
	}
}

// Acquire starts a call to the current value. It waits up to StartTimeout for the first Open. The
// caller must release the Handle.
func (s *Switch[T]) Acquire(ctx context.Context) (*Handle[T], error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.current == nil && !s.closed {
		timeout := time.NewTimer(StartTimeout)
		defer timeout.Stop()

		for s.current == nil && !s.closed {
			change := s.changed
			s.mu.Unlock()

			var err error
			select {
			case <-change:
			case <-timeout.C:
				err = ErrNotStarted
			case <-ctx.Done():
				err = ctx.Err()
			}

			s.mu.Lock()
			if err != nil {
				return nil, fmt.Errorf("%s: %w", s.name, err)
			}
		}
	}

	if s.closed {
		return nil, fmt.Errorf("%s %w", s.name, errStopped)
	}

	s.current.calls.Add(1)
	return s.current, nil
}
