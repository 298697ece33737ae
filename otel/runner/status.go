package runner

import (
	"cmp"
	"sync"
)

// An instanceStatus passes on the status of one instance, so that a successful start does not hide an
// error that the instance has reported in the meantime. It is safe for concurrent use.
type instanceStatus struct {
	report func(error) // receives the error, or nil when the instance is healthy; must not block

	mu   sync.Mutex // also orders the calls to report
	last error
}

// set reports a change of the status.
func (s *instanceStatus) set(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.last = err
	s.report(err)
}

// clear reports that the instance is healthy, if its status is still err.
func (s *instanceStatus) clear(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if s.last == err {
		s.last = nil
		s.report(nil)
	}
}

// mute discards all further changes.
func (s *instanceStatus) mute() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report = func(error) {}
}

// finishStart reports the error of the start, or else the current status.
func (s *instanceStatus) finishStart(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.report(cmp.Or(err, s.last))
}
