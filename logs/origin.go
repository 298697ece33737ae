package logs

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
)

// An Origin is something that can be read again from a position on: a file, a journal.
// Its reader makes it, and asks it where to begin after a restart. Any number of
// goroutines may use it. The zero Origin is ready.
type Origin struct {
	// ID names the origin, and the At of an entry its line, for good: who reads them again
	// after a restart gives them the same numbers. So a log that has the line knows it. 0:
	// they are other ones then. It is set before the first entry.
	ID uint64

	// Moves says that another node may have read it before, or read it next: then lines of
	// the same streams may wait there. It is set before the first entry.
	Moves bool

	mu     sync.Mutex
	held   []heldLine // by position, each once; lines are mostly held in their order
	closed bool
	behind atomic.Bool
}

// A heldLine says how often the line at a position is held.
type heldLine struct {
	at    int64
	count int
}

// findHeld returns where the line at a position is in held, or should be. o.mu is held.
func (o *Origin) findHeld(at int64) (int, bool) {
	if n := len(o.held); n == 0 || o.held[n-1].at < at {
		return n, false
	}
	return slices.BinarySearchFunc(o.held, at, func(h heldLine, at int64) int { return cmp.Compare(h.at, at) })
}

// Hold notes that the line at a position is kept by somebody who has not passed it on.
func (o *Origin) Hold(at int64) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	i, found := o.findHeld(at)
	if !found {
		o.held = slices.Insert(o.held, i, heldLine{at: at})
	}
	o.held[i].count++
}

// Release ends a Hold: the line was passed on, or given up.
func (o *Origin) Release(at int64) {
	if o == nil {
		return
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	i, found := o.findHeld(at)
	if !found {
		return
	}
	if o.held[i].count--; o.held[i].count == 0 {
		o.held = slices.Delete(o.held, i, i+1)
	}
}

// Close says that the reader has stopped, and has saved its position: what is held now is
// read again when it runs the next time.
func (o *Origin) Close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
}

// Closed reports whether what is held will be read again if nobody passes it on. Who holds
// lines and ends leaves only those.
func (o *Origin) Closed() bool {
	if o == nil {
		return false
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.closed
}

// Lag says whether there is more to read at once, or the reader has come to the end.
func (o *Origin) Lag(behind bool) {
	if o != nil {
		o.behind.Store(behind)
	}
}

// Lags reports whether there is more to read. Who holds lines waits then for what belongs to
// them, however long the reader takes.
func (o *Origin) Lags() bool { return o != nil && o.behind.Load() }

// Position returns from where on the origin has to be read again, if it was read up to
// end: from the first line that is held.
func (o *Origin) Position(end int64) int64 {
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(o.held) == 0 {
		return end
	}
	return min(end, o.held[0].at)
}
