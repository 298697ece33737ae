package logs

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
)

// An Origin is an input that can be read again from a position, such as a file or a journal. Its
// reader creates it, and saves the result of Position for the next start. It is safe for concurrent
// use. The zero value is ready to use.
type Origin struct {
	// ID, Entry.At and Entry.Branch identify a line across restarts, so that a queue can drop
	// duplicates. 0 means that lines have no stable identity. It is set before the first entry.
	ID uint64

	// Moves is true if another node may have read the origin before or may read it next, so that
	// lines of the same streams may be queued there. It is set before the first entry.
	Moves bool

	mu     sync.Mutex
	held   []heldLine // sorted by position, without duplicates; usually appended to
	closed bool
	behind atomic.Bool
}

// A heldLine counts the holds on the line at a position.
type heldLine struct {
	at    int64
	count int
}

// findHeld returns the index or insertion point of a position in held. The caller must hold mu.
func (o *Origin) findHeld(at int64) (int, bool) {
	if n := len(o.held); n == 0 || o.held[n-1].at < at {
		return n, false
	}
	return slices.BinarySearchFunc(o.held, at, func(h heldLine, at int64) int { return cmp.Compare(h.at, at) })
}

// Hold records that a stage retains the line at a position and has not forwarded it.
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

// Release undoes a Hold after the line was forwarded or dropped.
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

	o.held[i].count--
	if o.held[i].count == 0 {
		o.held = slices.Delete(o.held, i, i+1)
	}
}

// Close records that the reader has stopped and saved its position. Lines that are held now are
// read again in its next run.
func (o *Origin) Close() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.closed = true
}

// Closed reports whether held lines will be read again unless they are forwarded. A stage that
// stops may discard held lines only in that case.
func (o *Origin) Closed() bool {
	if o == nil {
		return false
	}

	o.mu.Lock()
	defer o.mu.Unlock()
	return o.closed
}

// Lag records whether more data is ready to be read.
func (o *Origin) Lag(behind bool) {
	if o != nil {
		o.behind.Store(behind)
	}
}

// Lags reports whether more data is ready to be read. A stage that holds lines then waits for their
// continuation, however slow the reader is.
func (o *Origin) Lags() bool { return o != nil && o.behind.Load() }

// Position returns where to resume an origin that was read up to end: at the first held line, or
// else at end.
func (o *Origin) Position(end int64) int64 {
	o.mu.Lock()
	defer o.mu.Unlock()

	if len(o.held) == 0 {
		return end
	}
	return min(end, o.held[0].at)
}
