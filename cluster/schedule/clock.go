// Package schedule tracks the next slot of each key, looks up its owner, and calls the engine with
// the slots that this node owns.
//
// A slot is an instant k·interval + phase on the wall clock (package owner). Keys that share an
// instant are served by one wake-up and one call, because a wake-up costs more than most of the
// work that follows it.
//
//	Set(entries) ─► Run: sleep ─► slots that came ─► View.Owner ─► Serve(Round)
//	                  ▲                                  │ ours: due
//	                  └── the View changed: scan ◄───────┘ were ours: lost
//
// A change of the View causes only one scan of the keys. Planned changes take effect in the future,
// so a move just means that the next slot has another owner. A past slot is caught up only if the
// new View assigns it to this node because its owner's window ended before it.
//
// A changed label changes a target's key, and so its phase. The target then continues the slots of
// the entry that it replaces, here or on its previous owner, and shifts them gradually (phase.go).
//
// A process that was paused, such as by SIGSTOP, may have lost its slots to other nodes. A Clock
// therefore acts only while it holds the Lease, which the membership loop renews.
//
// The clock is independent of the work: metrics and profiles are scraped by the same rules. Agenda
// makes the decisions without reading a clock, and Clock sleeps between them.
//
// Invariant: a slot of a key is served at most once, even if the wall clock steps. Between two steps,
// slots are served in order.
// Invariant: there is no burst. After a delay or a step of the wall clock a key is served for its
// latest slot at most, and after a step only from its next slot on. The slots of a dead node are
// spread over a second.
// Invariant: a slot from before its target was set, under this key or a replaced one, is never
// served.
// Invariant: no slot is served without the Lease. A process that was suspended waits for the
// corrected View, in which its window has ended if other nodes have taken over.
// Invariant: Serve is called by one goroutine, and never after Run returns.
package schedule

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"github.com/prometheus/prometheus/model/labels"

	"github.com/divvy-collector/divvy/base/cell"
	"github.com/divvy-collector/divvy/base/syncs"
	"github.com/divvy-collector/divvy/cluster/owner"
)

const (
	// maxStep is how far the wall clock may move against the monotonic one between two readings
	// before that counts as a step.
	maxStep = 250 * time.Millisecond

	// maxSleep bounds the time after which a step is noticed.
	maxSleep = 5 * time.Second

	// leasePoll is how often a lapsed lease is checked.
	leasePoll = 20 * time.Millisecond
)

// Config configures a Clock.
type Config struct {
	Self  string                 // this node's name in View
	View  *cell.Cell[owner.View] // the cluster's membership
	Lease *Lease                 // how long View may be acted upon; nil: always
	Log   *slog.Logger           // nil discards
	Serve func(Round)            // called by Run; must not block or retain the Round

	// Lock is held from the computation of a Round until Serve returns; it may be nil. An engine
	// that calls Set under this lock never gets a Round for entries that it has replaced.
	Lock sync.Locker

	now func() time.Time // wall clock; overridden for tests
}

// An Entry schedules a slot of Key at every Interval, which must be positive.
type Entry struct {
	Key      owner.Key
	Foreign  owner.Key // as in owner.Locator
	Interval time.Duration
	Here     bool // only this node can serve it, regardless of the View

	Gone       bool          // the target is no longer listed, and has slots only to end its series
	Continuous bool          // its work may take the whole interval, so slots shift only to later times
	Fetch      owner.Key     // as in owner.Locator
	Place      owner.Place   // likewise
	Labels     labels.Labels // order the targets with one fetch key; equal ones are ordered by Key
}

// A Clock calls Serve at the slots of its entries. It is safe for concurrent use.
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
		cfg:    cfg,
		wake:   make(chan struct{}, 1),
		view:   cfg.View,
		lease:  cfg.Lease,
		agenda: NewAgenda(cfg.Self),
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

// Follow replaces the View and lease that decide ownership, from the next slot on.
func (c *Clock) Follow(view *cell.Cell[owner.View], lease *Lease) {
	c.mu.Lock()
	defer c.mu.Unlock()

	c.view = view
	c.lease = lease
	c.wakeRun()
}

// wakeRun makes Run check the agenda.
func (c *Clock) wakeRun() { syncs.Notify(c.wake) }

// Run serves slots until ctx is done. A slot that is due by then is still served.
func (c *Clock) Run(ctx context.Context) {
	timer := newAlarm()
	defer timer.stop()
	timer.set(0)

	reading := clockReading{mono: time.Now(), wall: c.cfg.now()}
	var lastUsed, changed <-chan struct{} // change channels of the View that was used last; nil at first

	for {
		select {
		case <-ctx.Done():
		case <-timer.C:
		case <-c.wake:
		case <-changed:
		}

		wait := leasePoll
		changed = c.serveRound(&reading, lastUsed)
		if changed != nil {
			lastUsed = changed
			wait = c.sleepDuration()
		}

		if ctx.Err() != nil {
			return
		}
		timer.set(wait)
	}
}

// serveRound serves the slots that are due. lastUsed and the result are the change channels of the
// Views of the previous round and of this one. The result is nil if the lease has lapsed.
func (c *Clock) serveRound(reading *clockReading, lastUsed <-chan struct{}) <-chan struct{} {
	c.cfg.Lock.Lock()
	defer c.cfg.Lock.Unlock()

	now := c.readClock(reading)
	cell, lease := c.viewAndLease()
	if !lease.Use(time.Now()) {
		return nil
	}

	view, current := cell.Get() // load after the lease check, to see the View of the last renewal
	isNewView := lastUsed != nil && current != lastUsed
	r := c.advanceAgenda(now, view, isNewView)
	if !r.isEmpty() {
		c.cfg.Serve(r)
	}
	return current
}

// viewAndLease returns the View and lease that decide ownership.
func (c *Clock) viewAndLease() (*cell.Cell[owner.View], *Lease) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.view, c.lease
}

// A clockReading is the last time that Run has read from both clocks.
type clockReading struct{ mono, wall time.Time }

// readClock returns the wall clock time. It replans the agenda if the wall clock has stepped.
func (c *Clock) readClock(reading *clockReading) time.Time {
	elapsed := time.Since(reading.mono)
	now := c.cfg.now()

	// A pause between the two readings would look like a step, and cost the slots that are due.
	if time.Since(reading.mono)-elapsed > maxStep/2 {
		return c.readClock(reading)
	}

	step := now.Sub(reading.wall) - elapsed
	reading.mono = reading.mono.Add(elapsed)
	reading.wall = now

	if step.Abs() > maxStep {
		c.cfg.Log.Warn("wall clock stepped; continuing with the next slots", "step", step)
		c.mu.Lock()
		c.agenda.Replan(now)
		c.mu.Unlock()
	}
	return now
}

// advanceAgenda calls Agenda.Turn under mu.
func (c *Clock) advanceAgenda(now time.Time, view owner.View, changed bool) Round {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.agenda.Turn(now, view, changed)
}

// sleepDuration returns the time until the next round, at most maxSleep.
func (c *Clock) sleepDuration() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()

	at, ok := c.agenda.Next()
	if !ok {
		return maxSleep
	}
	return min(max(at.Sub(c.cfg.now()), 0), maxSleep)
}
