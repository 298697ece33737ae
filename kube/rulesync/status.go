package rulesync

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
func (t *statusTracker) Status() Status {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.status
}

// recordError records a failed synchronisation and returns err.
func (t *statusTracker) recordError(err error) error {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.setErrorLocked(err)
	return err
}

// setWarning records a likely error in the settings, and logs it once.
func (t *statusTracker) setWarning(text string) {
	t.mu.Lock()
	defer t.mu.Unlock()

	if t.status.Warning != text && text != "" {
		t.log.Warn(text)
	}
	t.status.Warning = text
}

// recordResult records the status of the objects after a synchronisation.
func (t *statusTracker) recordResult(list []Object, others []string, err error) {
	t.mu.Lock()
	defer t.mu.Unlock()

	t.status.Objects = list
	t.status.Others = others
	t.setErrorLocked(err)
}

// setErrorLocked records why the server is out of date; nil means that it is up to date. The caller
// must hold mu.
func (t *statusTracker) setErrorLocked(err error) {
	text := ""
	if err != nil {
		text = err.Error()
	}
	if t.status.Err == text && !t.status.Since.IsZero() {
		return
	}

	t.status.Err = text
	t.status.Since = time.Now()
	if err != nil {
		t.log.Warn("the server is not up to date", "err", err)
	}
}
