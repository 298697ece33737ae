package rules

import (
	"log/slog"
	"sync"
	"time"
)

// An Object is the sync status of one Kubernetes object.
type Object struct {
	Namespace, Name, UID string
	Groups               int    // number of rule groups
	Ruler                string // its namespace in the ruler
	Err                  string // why it is out of sync; "" if it is in sync
}

// A Status is the result of the latest synchronisation.
type Status struct {
	Objects []Object
	Others  []string // data of competing writers: namespaces with the same prefix, or a configuration
	Warning string   // a likely error in the settings; "" if none
	Err     string   // why the synchronisation failed; "" if it succeeded
	Since   time.Time
}

// A statusTracker holds the latest Status. It is safe for concurrent use.
type statusTracker struct {
	log *slog.Logger

	mu     sync.Mutex
	status Status
}

// Status returns the result of the latest synchronisation.
func (b *statusTracker) Status() Status {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.status
}

// recordError records a failed synchronisation and returns err.
func (b *statusTracker) recordError(err error) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.setErrorLocked(err)
	return err
}

// setWarning records a likely error in the settings, and logs it once.
func (b *statusTracker) setWarning(text string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.status.Warning != text && text != "" {
		b.log.Warn(text)
	}
	b.status.Warning = text
}

// recordResult records the status of the objects after a synchronisation.
func (b *statusTracker) recordResult(list []Object, others []string, err error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.status.Objects, b.status.Others = list, others
	b.setErrorLocked(err)
}

// setErrorLocked records why the server is out of date; nil means that it is up to date. The caller
// must hold mu.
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
