package filematch

import (
	"sync"
	"time"

	"github.com/divvy-collector/divvy/base/syncs"
)

// The code in notice*.go reports changes in directories, using inotify on Linux.
//
// Notifications are only hints. There are none on network file systems, or once the system's limit
// of watches is reached, so callers must also poll.
//
//	NewWatcher ─► Add(dir) … Wait(until, handle) … Wake … ─► Close
//
// Invariant: this code starts no goroutines. One goroutine calls Add, Remove and Wait; any may
// call Wake.

// EventKind is the type of an Event.
type EventKind uint8

// Kinds of events.
const (
	Written EventKind = iota // the content or the permissions of a file have changed
	Named                    // a name was created, replaced or removed
	Gone                     // the directory is not watched any more: it was moved or deleted
	Lost                     // the kernel's event queue overflowed, so any file may have changed
)

// A WatchedDir is a directory that is watched.
type WatchedDir int32

// An Event is a change in a directory.
type Event struct {
	Dir  WatchedDir // not set if events were lost
	Name []byte     // of the file in the directory; valid until the callback returns
	Kind EventKind
}

// A Watcher watches directories.
type Watcher struct {
	source *eventSource // nil: notifications are unavailable
	buf    []byte
	wake   chan struct{} // used without a source

	mu    sync.Mutex
	woken bool // since Wait has returned
}

// NewWatcher always returns a usable Watcher. After an error it has no notifications, and Wait only
// sleeps.
func NewWatcher() (*Watcher, error) {
	w := &Watcher{wake: make(chan struct{}, 1), buf: make([]byte, 64<<10)}
	var err error
	w.source, err = openSource()
	return w, err
}

// Close removes all watches.
func (w *Watcher) Close() {
	if w.source != nil {
		w.source.close()
	}
}

// Wait calls handle for each change. It returns after changes, after Wake, or at the deadline.
func (w *Watcher) Wait(until time.Time, handle func(Event)) {
	if w.source == nil {
		select {
		case <-w.wake:
		case <-time.After(time.Until(until)):
		}
		return
	}

	if soon := time.Now().Add(time.Millisecond); until.Before(soon) {
		until = soon // an expired deadline would leave pending events unread
	}
	w.mu.Lock()
	if w.woken {
		until = expiredDeadline
	}
	w.source.setDeadline(until)
	w.mu.Unlock()

	err := w.source.wait()

	w.mu.Lock()
	w.woken = false
	w.mu.Unlock()

	if err == nil {
		w.source.readEvents(w.buf, handle)
	}
}

var expiredDeadline = time.Unix(1, 0)

// Wake makes the current or else the next call of Wait return.
func (w *Watcher) Wake() {
	if w.source == nil {
		syncs.Notify(w.wake)
		return
	}

	w.mu.Lock()
	defer w.mu.Unlock()
	w.woken = true
	w.source.setDeadline(expiredDeadline)
}
