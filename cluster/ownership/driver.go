package ownership

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/handover/batcher"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/schedule"
)

// Config connects an engine, whose items have states of type S, to the other nodes.
type Config[S any] struct {
	Self    string                                // this node's name in the View
	Reaches func(node string) bool                // whether messages may arrive; nil: none does
	Send    func(node string, m handover.Message) // queues a message
	Timeout time.Duration                         // of the wait for a former owner; 0: the engine ends it by Custody.Take

	// Encode and Decode convert the state in a message. Both are nil if items have no state.
	Encode func(S) (state []byte, remark string)
	Decode func(handover.Message) (S, error)
}

// An Item describes one item of an engine.
type Item[S any] struct {
	Custody  *handover.Custody[S]
	Locator  owner.Locator // Locator.Key is the key of its messages
	Part     string        // of its messages
	Interval time.Duration // between its slots; 0: it is owned continuously
	IsLocal  bool          // only this node can own it
}

// A Driver performs the handovers of an engine's items, which have type T.
type Driver[T, S any] struct {
	cfg      Config[S]
	describe func(T) Item[S]
	apply    func(T, handover.Step[S])

	now      time.Time
	view     owner.View
	peers    batcher.Peers
	waits    []pendingWait[T]
	arrivals []arrival[T]
	isClosed bool
}

// A pendingWait is an item whose former owner has not sent its state.
type pendingWait[T any] struct {
	item     T
	term     handover.Term
	former   string
	deadline time.Time
}

// NewDriver returns a Driver that passes each step of a custody to apply, after it has sent the
// message that the step needs. For handover.Finish, apply must call Finish, at once or later.
func NewDriver[T, S any](cfg Config[S], describe func(T) Item[S], apply func(T, handover.Step[S])) *Driver[T, S] {
	return &Driver[T, S]{cfg: cfg, describe: describe, apply: apply}
}

// Observe sets the time and the View for the following calls.
func (d *Driver[T, S]) Observe(now time.Time, view owner.View) {
	d.now = now
	d.view = view

	// Reachability is cached only for one round, so that a death ends the waits for that node.
	d.peers = batcher.Peers{Reaches: d.cfg.Reaches}
}

// Reachable returns node, or "" if messages to it cannot arrive.
func (d *Driver[T, S]) Reachable(node string) string { return d.peers.Reached(node) }

// findOwner returns the owner of an item at a time. peer is "" if there is none, or if it is this
// process.
func (d *Driver[T, S]) findOwner(it Item[S], at time.Time) (peer string, isSelf bool) {
	m, ok := d.view.OwnerOf(it.Locator, at)
	isThisProcess := ok && m.Name == d.cfg.Self && !m.Peer
	if it.IsLocal || isThisProcess {
		return "", true
	}
	return m.Name, false
}

// findSuccessor returns the peer that owns the slot at from, and that slot. For an item without
// slots it returns the first peer that owns it at or after from, and the time of that move.
func (d *Driver[T, S]) findSuccessor(it Item[S], from time.Time) (peer string, slot time.Time) {
	peer, _ = d.findOwner(it, from)
	if it.Interval > 0 {
		return peer, from
	}
	if peer != "" {
		return peer, d.findMoveTime(it, from)
	}

	for _, effectiveTime := range d.view.EffectiveTimes(from, from.Add(horizon)) {
		peer, _ = d.findOwner(it, effectiveTime)
		if peer != "" {
			return peer, effectiveTime
		}
	}
	return "", from
}

// horizon is how far ahead changes of the View are considered. Changes are announced seconds ahead, so it
// includes all of them.
const horizon = 24 * time.Hour

// findMoveTime returns when an item moved to its owner of time at, or at if the View has no such
// change.
func (d *Driver[T, S]) findMoveTime(it Item[S], at time.Time) time.Time {
	if since, _ := d.view.LastChangeOf(it.Locator, at); !since.IsZero() {
		return since
	}
	return at
}

// Acquire records a slot that this node owns. former is the owner of the slot before, or "". The
// result is false if the item is no longer listed, so that the slot is not to be served.
func (d *Driver[T, S]) Acquire(x T, slot time.Time, former string) bool {
	c := d.describe(x).Custody
	s := c.Due(slot, d.Reachable(former))
	if s.Do == handover.Wait {
		d.waits = append(d.waits, pendingWait[T]{
			item:     x,
			term:     c.Term(),
			former:   former,
			deadline: d.now.Add(d.cfg.Timeout),
		})
	}

	d.Apply(x, s)
	return s.Do == handover.Serve || s.Do == handover.Wait
}

// Release records a slot that successor owns; "" means no owner. See Custody.Lose for isLast.
func (d *Driver[T, S]) Release(x T, slot time.Time, successor string, isLast bool) {
	d.Apply(x, d.describe(x).Custody.Lose(slot, d.Reachable(successor), isLast))
}

// Finish sends the state of a released item, on which the engine has stopped working.
func (d *Driver[T, S]) Finish(x T) { d.Apply(x, d.describe(x).Custody.Finished()) }

// Apply performs a step of the custody of x.
func (d *Driver[T, S]) Apply(x T, s handover.Step[S]) { d.performStep(x, s, 0) }

// Advance ends the waits that have timed out or whose former owner is unreachable, and returns
// their number. It also forwards the states that this node will not use.
func (d *Driver[T, S]) Advance() (expired int) {
	// Apply calls the engine, which may add waits while the loop runs.
	waits := d.waits
	d.waits = nil

	for _, w := range waits {
		c := d.describe(w.item).Custody

		// A wait of an earlier term must not expire the current one.
		if c.Stage() != handover.Waiting || c.Term() != w.term {
			continue
		}

		hasTimedOut := d.cfg.Timeout > 0 && !d.now.Before(w.deadline)
		if d.Reachable(w.former) == "" || hasTimedOut {
			expired++
			d.Apply(w.item, c.Expire())
		} else {
			d.waits = append(d.waits, w)
		}
	}

	d.forwardArrivals()
	return expired
}

// Next returns when Advance has work to do, or the zero time.
func (d *Driver[T, S]) Next() (at time.Time) {
	// All waits have the same timeout, so the first one ends first.
	if len(d.waits) > 0 && d.cfg.Timeout > 0 {
		at = d.waits[0].deadline
	}
	for _, a := range d.arrivals {
		at = earliest(at, a.due)
	}
	return at
}

// Close forwards all unused states, including any that arrive later. Afterwards the engine must not
// call Acquire, and must call Leave for each item.
func (d *Driver[T, S]) Close() {
	d.isClosed = true
	d.forwardArrivals()
}

// Leave releases an item to its next owner. It returns false, without effect, if no peer is known
// to own the item next.
func (d *Driver[T, S]) Leave(x T) bool {
	it := d.describe(x)
	from := d.now
	if it.Interval > 0 {
		from = d.findHandoverSlot(it)
	}

	successor, slot := d.findSuccessor(it, from)
	if successor != "" && it.Custody.Ours() {
		d.Release(x, slot, successor, false)
	}
	return successor != ""
}

// findHandoverSlot returns the first slot of the next owner of an item. That slot may have passed
// while the engine waited for its work in flight.
func (d *Driver[T, S]) findHandoverSlot(it Item[S]) time.Time {
	slot := owner.NextSlot(it.Locator.Key, it.Interval, d.now)
	next, _ := d.findOwner(it, slot)

	// The next owner would reject a message that names its second slot, and wait until its timeout. Validate
	// accepts no slot older than MaxLost intervals.
	for range schedule.MaxLost {
		if peer, _ := d.findOwner(it, slot.Add(-it.Interval)); peer == "" || peer != next {
			break
		}
		slot = slot.Add(-it.Interval)
	}
	return slot
}

// earliest returns the earlier of two times, ignoring a zero time.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() {
		return b
	}
	if !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

func latest(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }
