// Package memory is the memory budget of the process. Code whose allocations depend on the size of
// external data checks its Account first, and rejects the data if the budget is exhausted.
//
//	used = live heap at the last collection + charges since then + reservations
//
// A charge is for long-lived state, such as a new series. It needs no refund, because the next
// garbage collection measures it. A Reservation lasts for one request or scrape. State may fill
// less of the limit than reservations, so that known series can still be served when new ones are
// rejected. A caller whose memory is still occupied by garbage waits for a collection.
//
// A request reserves about as much memory as has arrived, so a stalled sender does not exclude
// others. Copies count too: a decoded OTLP request with several outputs counts twice. A cache that
// is denied memory rejects no data, and costs CPU time instead.
//
// Invariant: the used memory grows beyond the limit's share only by Reservation.Force.
//
// Limitations: sizes are estimates. A reservation that is live during a collection counts twice
// until the next one.
package memory

import (
	"sync"
	"time"
)

const (
	requestShare = 50 // percent of the limit for a single request; a larger one can never be served

	// maxRequestBytes bounds all requests together under any limit. Further senders would only
	// wait for the processors.
	maxRequestBytes = 256 << 20

	// maxScrapeBytes bounds the growth of all responses together in a process without a limit.
	maxScrapeBytes = 2 << 30

	measureEvery   = 256 << 10   // requested bytes between two readings of the heap
	collectEvery   = time.Second // between two collections that are forced by a rejection
	smallPageBytes = 64 << 10    // see claim.isSmallScrape
	mappedStep     = 8 << 20     // granularity of the changes of the runtime's limit
)

// Unlimited is the Config.Limit of a process without a limit.
const Unlimited = 1 << 60

// Config configures a Budget.
type Config struct {
	Limit int64 // bytes that the process may use
	Soft  bool  // Limit is also the soft limit of the runtime
	Heap  Heap  // nil: the runtime's
}

// A Budget is shared by all components. It is safe for concurrent use.
type Budget struct {
	cfg        Config
	collecting sync.Mutex // held by the caller that collects garbage

	mu         sync.Mutex
	usage      Usage
	charged    int64           // since the last garbage collection
	reserved   [forState]int64 // by purpose
	unmeasured int64           // bytes requested since the last reading of the heap
	collected  time.Time
	mapped     int64 // by which the runtime's limit is lowered
}

// A purpose classifies an allocation. All values before forState are reservations.
type purpose uint8

const (
	forRequest purpose = iota
	forScrape          // may be mapped outside the heap
	forArrival         // a request that is being received
	forConnection
	forFlush // the copy that a flush or a scrape will make of a series; it leaves room for that scrape
	forState
	forTarget // the series of a page
	forSmallTarget
)

// shares holds the percentage of the limit up to which each purpose is admitted. The rest is for
// garbage, stacks and the runtime.
var shares = [...]int64{
	forRequest:     80,
	forScrape:      80,
	forArrival:     80,
	forConnection:  70,
	forFlush:       50,
	forState:       55,
	forTarget:      65,
	forSmallTarget: 75,
}

// NewBudget returns a Budget without reservations.
func NewBudget(cfg Config) *Budget {
	if cfg.Heap == nil {
		cfg.Heap = runtimeHeap{}
	}
	return &Budget{cfg: cfg, unmeasured: measureEvery}
}

// Limit returns Config.Limit.
func (b *Budget) Limit() int64 { return b.cfg.Limit }

// SeriesLimit returns the used bytes at which new series of targets are rejected, or 0 without a
// limit.
func (b *Budget) SeriesLimit() int64 {
	if b.cfg.Limit == Unlimited {
		return 0
	}
	return b.cfg.Limit / 100 * shares[forTarget]
}

// CountFree returns the bytes that are left for new series of targets.
func (b *Budget) CountFree() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.measureLocked()
	return b.countFreeLocked(claim{purpose: forTarget})
}

// A claim is a request for more memory.
type claim struct {
	purpose purpose
	bytes   int64
	held    int64 // already reserved for the same purpose
	dryRun  bool  // only check whether the claim fits
}

// isSmallScrape reports whether a claim has priority over requests and pushed series. An overloaded
// listener must not keep the node from scraping an ordinary target that moves to it.
func (c claim) isSmallScrape() bool {
	hasSmallPage := c.purpose == forScrape && c.held+c.bytes <= 4*smallPageBytes
	return c.purpose == forSmallTarget || hasSmallPage
}

// admit adds a claim to the used memory, or returns an *Error.
func (b *Budget) admit(c claim) error {
	if maxBytes := b.cfg.Limit / 100 * requestShare; c.purpose == forRequest && c.held+c.bytes > maxBytes {
		return &Error{Needed: c.held + c.bytes, Free: maxBytes, TooLarge: true}
	}

	free, cycle, collect := b.tryAdmit(c)
	if collect {
		b.collectGarbage(cycle)
	}
	if collect && c.bytes > free { // the live heap may have shrunk
		free, _, _ = b.tryAdmit(c)
	}

	if c.bytes > free {
		return &Error{Needed: c.held + c.bytes, Free: c.held + free}
	}
	return nil
}

// throttle waits for a garbage collection if an allocation of the given size would exceed the limit.
func (b *Budget) throttle(bytes int64) {
	b.mu.Lock()
	b.unmeasured += bytes
	if b.unmeasured >= measureEvery {
		b.measureLocked()
	}
	full := b.isFullOfGarbageLocked(bytes)
	cycle := b.usage.Cycle
	b.mu.Unlock()

	if full {
		b.collectGarbage(cycle)
	}
}

// collectGarbage returns after a garbage collection that is later than cycle.
func (b *Budget) collectGarbage(cycle uint64) {
	b.collecting.Lock()
	defer b.collecting.Unlock()
	if b.cfg.Heap.Measure().Cycle == cycle {
		b.cfg.Heap.Collect()
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	b.measureLocked()
}

// tryAdmit adds a claim if it fits, and returns the memory that was free for it. collect is true if
// the caller must wait for a garbage collection after cycle.
func (b *Budget) tryAdmit(c claim) (free int64, cycle uint64, collect bool) {
	b.mu.Lock()
	defer b.mu.Unlock()

	b.unmeasured += c.bytes
	if b.unmeasured >= measureEvery || c.bytes > b.countFreeLocked(c) {
		b.measureLocked()
	}

	free = b.countFreeLocked(c)
	fits := c.bytes <= free
	mayFitAfterCollection := c.bytes <= free+b.usage.Live+b.charged
	switch {
	case fits && !c.dryRun:
		b.addLocked(c.purpose, c.bytes)
		collect = b.isFullOfGarbageLocked(c.bytes)
	case !fits && mayFitAfterCollection && time.Since(b.collected) >= collectEvery:
		b.collected = time.Now()
		collect = true
	}
	return free, b.usage.Cycle, collect
}

// isFullOfGarbageLocked reports whether an allocation would exceed the limit unless garbage is
// collected first. The runtime never delays an allocation for that, and lets the heap pass its soft
// limit while collections take half of the CPU.
func (b *Budget) isFullOfGarbageLocked(bytes int64) bool {
	used := b.usage.Occupied + bytes
	garbage := b.usage.Unswept
	if b.mapped > 0 { // a mapped buffer cannot use the runtime's free pages
		used += b.reserved[forScrape] + b.usage.Free
		garbage += b.usage.Free
	}
	return used > b.cfg.Limit && garbage > b.cfg.Limit/32
}

func (b *Budget) measureLocked() {
	usage := b.cfg.Heap.Measure()
	if usage.Cycle != b.usage.Cycle {
		b.charged = 0
	}
	b.usage = usage
	b.unmeasured = 0
}

// countFreeLocked returns the bytes that are left for a claim.
func (b *Budget) countFreeLocked(c claim) int64 {
	free := b.cfg.Limit/100*shares[c.purpose] - b.usage.Live - b.charged
	for u, bytes := range b.reserved {
		if purpose(u) == forFlush && c.purpose != forFlush {
			bytes /= 3 // the rest is meant for the scrape or request that carries those series
		}
		if purpose(u) == forScrape || !c.isSmallScrape() {
			free -= bytes
		}
	}

	if others := b.reserved[forRequest] - c.held; c.purpose == forRequest && others > maxRequestBytes/8 {
		free = min(free, maxRequestBytes-b.reserved[forRequest])
	}
	if c.purpose == forScrape && b.cfg.Limit == Unlimited && !c.isSmallScrape() {
		free = min(free, maxScrapeBytes-b.reserved[forScrape]+c.held)
	}
	if c.purpose == forArrival { // stalled senders must not block the other listeners
		free = min(free, b.cfg.Limit/4-b.reserved[forArrival])
	}
	return max(free, 0)
}

// add changes the used memory without a check.
func (b *Budget) add(u purpose, bytes int64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.addLocked(u, bytes)
}

func (b *Budget) addLocked(u purpose, bytes int64) {
	if u >= forState {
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
