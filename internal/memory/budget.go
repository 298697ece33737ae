// Package memory is the memory budget of the process. Code that allocates by the size of outside
// data asks its Account first, and rejects the data if the budget is used up.
//
//	used = live heap at the last collection + charges since then + reservations
//
// A charge is for state that stays, such as a new series. It needs no refund, because the next
// garbage collection measures it. A Reservation is for the time of one request or scrape. State
// may fill less of the limit than reservations, so that known series can still be served when new
// ones are rejected.
//
// Invariant: the used memory grows beyond the limit's share only by Reservation.Force.
//
// Limitations: sizes are estimates. A reservation that is live during a collection counts twice
// until the next one.
package memory

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
	"time"
)

const (
	requestShare = 50 // percent of the limit for a single request; a larger one can never be served

	// maxRequestBytes bounds all requests together under any limit. Further senders would only
	// wait for the processors.
	maxRequestBytes = 256 << 20

	measureEvery = 256 << 10   // requested bytes between two readings of the heap
	collectEvery = time.Second // between two collections that are forced by a rejection
	mappedStep   = 8 << 20     // granularity of the changes of the runtime's limit
)

// A Heap is the part of the Go runtime that a Budget uses.
type Heap interface {
	// Measure returns the live bytes at the last garbage collection, and the number of that.
	Measure() (live int64, cycle uint64)
	Collect()

	// SetLimit sets the soft limit of the runtime.
	SetLimit(bytes int64)
}

type runtimeHeap struct{}

func (runtimeHeap) Measure() (live int64, cycle uint64) {
	s := [...]metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/gc/cycles/total:gc-cycles"}}
	metrics.Read(s[:])
	return int64(s[0].Value.Uint64()), s[1].Value.Uint64()
}

func (runtimeHeap) Collect()             { runtime.GC() }
func (runtimeHeap) SetLimit(bytes int64) { debug.SetMemoryLimit(bytes) }

// Unlimited is the Config.Limit of a process without a limit.
const Unlimited = 1 << 60

// Config is the setting of a Budget.
type Config struct {
	Limit int64 // bytes that the process may use
	Soft  bool  // Limit is also the soft limit of the runtime
	Heap  Heap  // nil: the runtime's
}

// A Budget is shared by all components. It is safe for concurrent use.
type Budget struct {
	cfg Config

	mu         sync.Mutex
	live       int64
	cycle      uint64
	charged    int64           // since that collection
	reserved   [forState]int64 // by use
	unmeasured int64           // bytes requested since the last reading of the heap
	collected  time.Time
	mapped     int64 // by which the runtime's limit is lowered
}

// A use is the purpose of an allocation. All before forState are reservations.
type use uint8

const (
	forRequest use = iota
	forScrape      // may be mapped outside the heap
	forArrival     // a request of unknown length that is being received
	forConnection
	forFlush // the copy that a flush will make of a series
	forState
)

// shares has the percentage of the limit up to which each use is admitted. The rest is for garbage,
// stacks and the runtime.
var shares = [...]int64{forRequest: 80, forScrape: 80, forArrival: 80, forConnection: 70, forFlush: 65, forState: 65}

// NewBudget returns a Budget without reservations.
func NewBudget(cfg Config) *Budget {
	if cfg.Heap == nil {
		cfg.Heap = runtimeHeap{}
	}
	return &Budget{cfg: cfg, unmeasured: measureEvery}
}

// Limit returns Config.Limit.
func (b *Budget) Limit() int64 { return b.cfg.Limit }

// CountFree returns the bytes that are left for new series.
func (b *Budget) CountFree() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.measureLocked()
	return b.countFreeLocked(forState, 0)
}

// A claim asks for more memory.
type claim struct {
	use   use
	bytes int64
	own   int64 // already reserved for the same purpose
	dry   bool  // nothing is added
}

// admit adds a claim to the used memory, or returns an *Error.
func (b *Budget) admit(c claim) error {
	if most := b.cfg.Limit / 100 * requestShare; c.use == forRequest && c.own+c.bytes > most {
		return &Error{Needed: c.own + c.bytes, Free: most, TooLarge: true}
	}
	free, collect := b.tryAdmit(c)
	if collect { // the live heap may have shrunk since the last collection
		b.cfg.Heap.Collect()
		free, _ = b.tryAdmit(c)
	}
	if c.bytes > free {
		return &Error{Needed: c.own + c.bytes, Free: c.own + free}
	}
	return nil
}

// tryAdmit adds a claim if it fits, and returns the memory that was free for it. collect is true
// if the caller should collect garbage and try again.
func (b *Budget) tryAdmit(c claim) (free int64, collect bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.unmeasured += c.bytes; b.unmeasured >= measureEvery || c.bytes > b.countFreeLocked(c.use, c.own) {
		b.measureLocked()
	}
	switch free = b.countFreeLocked(c.use, c.own); {
	case c.bytes <= free && !c.dry:
		b.addLocked(c.use, c.bytes)
	case c.bytes > free && c.bytes <= free+b.live+b.charged && time.Since(b.collected) >= collectEvery:
		b.collected, collect = time.Now(), true
	}
	return free, collect
}

func (b *Budget) measureLocked() {
	live, cycle := b.cfg.Heap.Measure()
	if cycle != b.cycle {
		b.charged = 0
	}
	b.live, b.cycle, b.unmeasured = live, cycle, 0
}

// countFreeLocked returns the bytes that are left for a use, of which the caller has own already.
func (b *Budget) countFreeLocked(u use, own int64) int64 {
	free := b.cfg.Limit/100*shares[u] - b.live - b.charged
	for _, bytes := range b.reserved {
		free -= bytes
	}
	if others := b.reserved[forRequest] - own; u == forRequest && others > maxRequestBytes/8 {
		free = min(free, maxRequestBytes-b.reserved[forRequest])
	}
	return max(free, 0)
}

// add changes the used memory without a check.
func (b *Budget) add(u use, bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.addLocked(u, bytes)
}

func (b *Budget) addLocked(u use, bytes int64) {
	if u == forState {
		b.charged += bytes
		return
	}
	b.reserved[u] += bytes
	// The runtime does not see mapped buffers, and would fill their memory with garbage.
	if mapped := min(b.reserved[forScrape]/mappedStep*mappedStep, b.cfg.Limit/2); b.cfg.Soft && mapped != b.mapped {
		b.mapped = mapped
		b.cfg.Heap.SetLimit(b.cfg.Limit - mapped)
	}
}
