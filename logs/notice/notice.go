// Package notice says at once when something in a directory has changed, where the
// system can tell: by inotify, on Linux.
//
// A notice is a hint. None come from network file systems, and none where the system's
// limit of them is reached. So whoever needs certainty looks from time to time as well.
//
//	Open ─► Add(dir) … Wait(until, see) … Wake … ─► Close
//
// Invariant: this package starts nothing. Add, Remove and Wait are called by one
// goroutine, Wake by any.
package notice

import (
	"sync"
	"time"
)

// Kind is what an Event is about.
type Kind uint8

// Kinds of events.
const (
	Written Kind = iota // what a file holds has changed, or who may read it
	Named               // a name has appeared, or leads to something else, or to nothing
	Gone                // the directory is not watched any more: it was moved or deleted
	Lost                // there were more events than the system keeps: anything may have changed
)

// A Dir is a directory that is watched.
type Dir int32

// An Event is a change in a directory.
type Event struct {
	Dir  Dir    // not set if events were lost
	Name []byte // of the file, in the directory; valid until the function that gets it returns
	Kind Kind
}

// A Watcher watches directories.
type Watcher struct {
	source *eventSource // nil: the system gives no notices
	buf    []byte
	wake   chan struct{} // used without a source

	mu    sync.Mutex
	woken bool // since Wait has returned
}

// Open returns a Watcher in any case. With an error, which says why, it has no notices,
// and Wait is only a clock.
func Open() (*Watcher, error) {
	w := &Watcher{wake: make(chan struct{}, 1), buf: make([]byte, 64<<10)}
	var err error
	w.source, err = openSource()
	return w, err
}

// Close ends all watching.
func (w *Watcher) Close() {
	if w.source != nil {
		w.source.close()
	}
}

// Wait gives see what has changed. It returns when something has, when it is woken, and
// at a time.
func (w *Watcher) Wait(until time.Time, handle func(Event)) {
	if w.source == nil {
		select {
		case <-w.wake:
		case <-time.After(time.Until(until)):
		}
		return
	}
	if soon := time.Now().Add(time.Millisecond); until.Before(soon) {
		until = soon // what is there already is not read after the deadline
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

// expiredDeadline is a deadline that has passed.
var expiredDeadline = time.Unix(1, 0)

// Wake has Wait return, the running one or else the next.
func (w *Watcher) Wake() {
	if w.source == nil {
		select {
		case w.wake <- struct{}{}:
		default:
		}
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.woken = true
	w.source.setDeadline(expiredDeadline)
}
