// Package schedule is the clock of every slot: it knows when the next slot of
// each key is, asks who owns it, and calls the engine with those that are
// ours.
//
// A slot is an instant k·interval + phase on the wall clock (package owner).
// Keys that share an instant are served by one wake-up and handed over in one
// call, because waking costs more than most of the work that is done then.
//
//	Set(entries) ─► Run: sleep ─► slots that came ─► View.Owner ─► Serve(Round)
//	                  ▲                                  │ ours: due
//	                  └── the View changed: look ◄───────┘ were ours: lost
//
// Nothing is done when a View changes but one look at every key: planned
// changes are dated ahead, so a move is the next slot being answered by another
// node. Only a slot that has passed already and that the new View makes ours,
// because it says that its owner ended before it, is caught up.
//
// The clock does not know what serving means: metrics are scraped and profiles
// are taken by the same rules. What it decides is in Agenda, which can be asked
// without a clock; Clock sleeps and wakes.
//
// Invariant: a slot of a key is served at most once, and never one at or below
// the last one served, whatever the wall clock does.
// Invariant: there is no burst. After a delay or a step of the wall clock a
// key is served for its latest slot at most, and after a step only from its
// next slot on. What a death leaves is spread over a second.
// Invariant: a slot from before its target was set, under this key or a replaced one, is never served.
// Invariant: nothing is served without the Lease. A process that was stopped
// asks the View that is right again, in which its window has ended.
// Invariant: Serve is called by one goroutine, and not again when Run returns.
package schedule

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/cell"
	"github.com/divvy-collector/divvy/fleet/owner"
)

const (
	// maxStep is how far the wall clock may move against the monotonic one
	// between two looks before that counts as a step.
	maxStep = 250 * time.Millisecond

	// maxSleep bounds the time after which a step is noticed.
	maxSleep = 5 * time.Second

	// leasePoll is how often a lapsed lease is asked for again.
	leasePoll = 20 * time.Millisecond
)

// Config says whose slots a Clock serves.
type Config struct {
	Self  string                 // this node's name in View
	View  *cell.Cell[owner.View] // who is in the cluster
	Lease *Lease                 // how long View may be acted upon; nil: always
	Log   *slog.Logger           // nil discards
	Serve func(Round)            // called by Run; must return at once and not keep what it is given

	// Lock is held from the computation of a Round until Serve returns; it may be nil. An engine
	// that calls Set under this lock never gets a Round for entries that it has replaced.
	Lock sync.Locker

	now func() time.Time // wall clock; overridden for tests
}

// An Entry asks for the slots of Key at every Interval, which is positive.
type Entry struct {
	Key      owner.Key
	Foreign  owner.Key // by which nodes of other software know it; zero: by Key
	Interval time.Duration
	Here     bool // only this node can serve it, whatever the View

	Gone       bool          // the target is no longer listed, and has slots only to end its series
	Continuous bool          // its work may take the whole interval, so slots shift only to later times
	Fetch      owner.Key     // as in owner.Spot
	Place      owner.Place   // likewise
	Labels     labels.Labels // order the targets with one fetch key; equal ones are ordered by Key
}

// A Clock calls Serve at the slots of its entries. Any number of goroutines
// may use it.
type Clock struct {
	cfg  Config
	wake chan struct{} // of capacity 1: entries or the cell of Views changed

	mu     sync.Mutex
	view   *cell.Cell[owner.View]
	lease  *Lease
	agenda *Agenda
}

// New returns a clock without entries.
func New(cfg Config) *Clock {
	if cfg.now == nil {
		cfg.now = func() time.Time { return time.Now().Round(0) }
	}
	if cfg.Log == nil {
		cfg.Log = slog.New(slog.DiscardHandler)
	}
	if cfg.Lock == nil {
		cfg.Lock = new(sync.Mutex)
	}
	return &Clock{
		cfg: cfg, wake: make(chan struct{}, 1),
		view: cfg.View, lease: cfg.Lease, agenda: NewAgenda(cfg.Self),
	}
}

// Set replaces the entries, as Agenda.Set does.
func (c *Clock) Set(entries []Entry) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.agenda.Set(c.cfg.now(), entries)
	c.wakeRun()
}

// Update is like Agenda.Update.
func (c *Clock) Update(entries []Entry, deleted []owner.Key) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.agenda.Update(c.cfg.now(), entries, deleted)
	c.wakeRun()
}

// Align is like Agenda.Align.
func (c *Clock) Align(firstSlots map[owner.Key]time.Time) {
	if len(firstSlots) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.agenda.Align(c.cfg.now(), firstSlots)
	c.wakeRun()
}

// Follow asks view for owners from the next slot on, for as long as lease
// allows.
func (c *Clock) Follow(view *cell.Cell[owner.View], lease *Lease) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.view, c.lease = view, lease
	c.wakeRun()
}

// wakeRun wakes Run up to look at the queue.
func (c *Clock) wakeRun() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Run serves slots until ctx is done. A slot that has come by then is still
// served.
func (c *Clock) Run(ctx context.Context) {
	timer := newAlarm()
	defer timer.stop()
	timer.set(0)
	reading := clockReading{mono: time.Now(), wall: c.cfg.now()}
	var lastUsed, changed <-chan struct{} // of the View that was asked last; nil: none was
	for {
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-c.wake:
		case <-changed:
		}
		wait := leasePoll
		if changed = c.serveRound(&reading, lastUsed); changed != nil {
			lastUsed, wait = changed, c.sleepDuration()
		}
		if ctx.Err() != nil {
			return
		}
		timer.set(wait)
	}
}

// serveRound serves the slots that have come. asked and the result are the channels of the Views
// that the previous round and this one have used. The result is nil if the lease has lapsed.
func (c *Clock) serveRound(reading *clockReading, lastUsed <-chan struct{}) <-chan struct{} {
	c.cfg.Lock.Lock()
	defer c.cfg.Lock.Unlock()
	now := c.readClock(reading)
	cell, lease := c.viewAndLease()
	if !lease.Use(time.Now()) {
		return nil
	}
	view, current := cell.Get() // only now: what the lease was renewed for is in it
	if r := c.advanceAgenda(now, view, lastUsed != nil && current != lastUsed); !r.isEmpty() {
		c.cfg.Serve(r)
	}
	return current
}

// viewAndLease returns whose slots are served, and by what leave.
func (c *Clock) viewAndLease() (*cell.Cell[owner.View], *Lease) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.view, c.lease
}

// A clockReading remembers when Run last looked at the clocks.
type clockReading struct{ mono, wall time.Time }

// readClock returns the present. If the wall clock has moved against the
// monotonic one it plans anew.
func (c *Clock) readClock(reading *clockReading) time.Time {
	elapsed, now := time.Since(reading.mono), c.cfg.now()
	step := now.Sub(reading.wall) - elapsed
	reading.mono, reading.wall = reading.mono.Add(elapsed), now
	if step.Abs() > maxStep {
		c.cfg.Log.Warn("wall clock stepped; going on with the next slots", "step", step)
		c.mu.Lock()
		c.agenda.Replan(now)
		c.mu.Unlock()
	}
	return now
}

// advanceAgenda lets the agenda pass what has come.
func (c *Clock) advanceAgenda(now time.Time, view owner.View, changed bool) Round {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.agenda.Turn(now, view, changed)
}

// sleepDuration returns the time until there is something to do, at most maxSleep.
func (c *Clock) sleepDuration() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	at, ok := c.agenda.Next()
	if !ok {
		return maxSleep
	}
	return min(max(at.Sub(c.cfg.now()), 0), maxSleep)
}
