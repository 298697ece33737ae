package runner

import (
	"cmp"
	"sync"
)

// A Status passes on the status of one Instance, so that a successful start does not hide an error
// that the Instance has reported in the meantime. It is safe for concurrent use.
type Status struct {
	Report func(error) // receives the error, or nil when the Instance is healthy; must not block

	mu   sync.Mutex // also orders the calls to Report
	last error
}

// Set reports a change of the status.
func (s *Status) Set(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()

	s.last = err
	s.Report(err)
}

// FinishStart reports the error of the start, or else the current status.
func (s *Status) FinishStart(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.Report(cmp.Or(err, s.last))
}
