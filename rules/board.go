package rules

import (
	"log/slog"
	"sync"
	"time"
)

// An Object is how one object fares.
type Object struct {
	Namespace, Name, UID string
	Groups               int    // of rules
	Ruler                string // namespace that the ruler has for it
	Err                  string // why the server does not have it as it is; "": it does
}

// A Status is how a Writer fares.
type Status struct {
	Objects []Object
	Others  []string // what somebody else writes: namespaces with our prefix, or a configuration
	Warning string   // what may be wrong with the settings; "": nothing
	Err     string   // why nothing can be compared; "": it was, the last time
	Since   time.Time
}

// A statusTracker has the latest Status. Any number of goroutines may use it at the same time.
type statusTracker struct {
	log *slog.Logger

	mu     sync.Mutex
	status Status
}

// Status returns how it went last.
func (b *statusTracker) Status() Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.status
}

// recordError reports that nothing could be compared, and returns err.
func (b *statusTracker) recordError(err error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.setErrorLocked(err)
	return err
}

// setWarning reports what may be wrong with the settings, which is logged once.
func (b *statusTracker) setWarning(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.status.Warning != text && text != "" {
		b.log.Warn(text)
	}
	b.status.Warning = text
}

// recordResult reports how the objects fare.
func (b *statusTracker) recordResult(list []Object, others []string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.status.Objects, b.status.Others = list, others
	b.setErrorLocked(err)
}

// setErrorLocked notes why the server is not up to date; nil: it is.
func (b *statusTracker) setErrorLocked(err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	if b.status.Err == text && !b.status.Since.IsZero() {
		return
	}
	b.status.Err, b.status.Since = text, time.Now()
	if err != nil {
		b.log.Warn("the server is not up to date", "err", err)
	}
}
