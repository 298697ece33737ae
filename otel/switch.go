package otel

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

// An inputSwitch routes the calls of a Gate to its current Input. It is safe for concurrent use.
//
// Invariant: when open or close returns, no call uses the Input that it has replaced.
type inputSwitch struct {
	name string // of the component, for errors

	mu      sync.Mutex
	current *inputHandle  // nil: not open yet, or closed
	changed chan struct{} // closed when current changes
	closed  bool
}

// An inputHandle is an Input with its calls in progress.
type inputHandle struct {
	Input
	calls sync.WaitGroup
}

// release ends the call that acquire has started.
func (h *inputHandle) release() { h.calls.Done() }

// newInputSwitch returns an inputSwitch that is not open yet.
func newInputSwitch(name string) *inputSwitch {
	return &inputSwitch{name: name, changed: make(chan struct{})}
}

// open routes new calls to in, and waits for the calls to the previous Input.
func (s *inputSwitch) open(in Input) { s.swapHandle(&inputHandle{Input: in}, false) }

// close rejects new calls, and waits for the calls in progress.
func (s *inputSwitch) close() { s.swapHandle(nil, true) }

func (s *inputSwitch) swapHandle(next *inputHandle, closed bool) {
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

// acquire starts a call to the current Input. It waits up to StartTimeout for the first Input. The
// caller must release the handle.
func (s *inputSwitch) acquire(ctx context.Context) (*inputHandle, error) {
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
