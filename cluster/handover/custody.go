package handover

import "time"

// A Stage is a state of the handover state machine.
type Stage uint8

// Stages.
const (
	Away    Stage = iota // the item has another owner or none, and this node has no cache for it
	Waiting              // this node owns it, and waits for the previous owner's state
	Serving              // this node owns it
	Leaving              // another node owns it, and local work is still in progress
	Passing              // local work is done, but the previous owner's state has not arrived
	Left                 // the new owner was notified; the local cache may still be useful
)

// String returns the name of the stage.
func (s Stage) String() string {
	return [...]string{"away", "waiting", "serving", "leaving", "passing", "left"}[s]
}

// A Term identifies one period of ownership of an item. Results of work from an earlier term are
// ignored.
type Term uint32

// A Custody is one node's side of the handovers of one item, whose state has type S. The zero value
// is Away. Slots are the instants at which the caller checks ownership.
type Custody[S any] struct {
	// AtLeastOnce allows resuming from a stale state that other nodes have already used. Their work
	// is then repeated, so that none is missed.
	AtLeastOnce bool

	state     S
	freshness freshness
	stage     Stage
	term      Term
	peer      string // in Waiting and Serving, the previous owner until Answer; later, the new owner

	// Unix ns; 0: never
	stateTime  int64 // the slot that state was handed over for, or the time of its checkpoint
	lastServed int64 // last slot that this node owned
	firstLost  int64 // first slot of the new owner
	removedAt  int64 // when the item was removed from this node's list
	endSlot    int64 // first slot after the removal
}

// freshness ranks states; higher is better.
type freshness uint8

const (
	stateNone   freshness = iota // no state has arrived
	stateCopied                  // a checkpoint that may be out of date
	stateGiven                   // the final state of the previous owner
	stateOwned                   // this node has resumed from the state
)

// Stage returns the current stage.
func (c *Custody[S]) Stage() Stage { return c.stage }

// Ours reports whether this node owned the last slot.
func (c *Custody[S]) Ours() bool { return c.stage == Waiting || c.stage == Serving }

// Term returns the current term, or the next one between terms.
func (c *Custody[S]) Term() Term { return c.term }

// Due handles a slot that this node owns. previousOwner names the owner of the previous slot if
// that is another, reachable node. That node will send its state, and expects the result of this
// slot.
func (c *Custody[S]) Due(slot time.Time, previousOwner string) Step[S] {
	// With a previous owner, the item was elsewhere in between, even if this node has not noticed a loss.
	enters := previousOwner != "" || !c.Ours()
	if enters {
		c.peer = previousOwner
	}

	switch {
	case c.removedAt != 0 && c.peer != "":
		// This node no longer lists the item, and the previous owner has its series. Only that
		// node can end them.
		peer := c.peer
		c.endTerm(Away)
		return Step[S]{Do: Disown, Peer: peer, At: slot}
	case c.removedAt != 0:
		return c.advanceRemoval(slot)
	case enters:
		c.startTerm(slot)
	}

	c.lastServed = slot.UnixNano()
	if enters && c.stage == Waiting {
		return Step[S]{Do: Wait, Peer: previousOwner}
	}
	return Step[S]{Do: Serve}
}

// startTerm starts a term. It uses the stored state if that was handed over for this slot.
func (c *Custody[S]) startTerm(slot time.Time) {
	if c.stage != Away && c.stage != Left { // the previous handover did not complete
		c.term++
		c.markStateStale()
	} else if c.freshness == stateGiven && slot.UnixNano() > c.stateTime {
		// The state was for an earlier slot, which another node may have served since.
		c.markStateStale()
	}

	// The state may arrive before its slot. No further message would then end the wait.
	if c.peer != "" && c.freshness != stateGiven {
		c.stage = Waiting
		return
	}
	c.startServing()
}

// startServing resumes from the stored state.
func (c *Custody[S]) startServing() {
	c.stage = Serving
	c.freshness = stateOwned
}

// Receive handles the state that a previous owner hands over for a current or future slot. It
// returns the zero Step if it ignores the state.
func (c *Custody[S]) Receive(slot time.Time, state S) Step[S] {
	isLate := slot.UnixNano() <= c.lastServed
	// The item has moved on before the state for this node's term has arrived.
	owesState := c.freshness < stateGiven && (c.stage == Leaving || c.stage == Passing)
	isAwaited := owesState || c.stage == Waiting
	if c.stage == Serving || (isLate && !isAwaited) {
		return Step[S]{} // a duplicate, or too late
	}

	// The state of a later owner supersedes ours.
	isLeavingWithState := c.stage == Leaving && !owesState
	isForLaterTerm := owesState && !isLate
	if isLeavingWithState || isForLaterTerm {
		c.endTerm(Left)
	}

	c.storeState(state, stateGiven, slot)
	switch c.stage {
	case Waiting:
		c.startServing()
		return Step[S]{Do: Start}
	case Passing:
		return c.sendState()
	}
	return Step[S]{Do: Keep}
}

// Copy records a checkpoint, received from the owner or stored by this node. The checkpoint is used
// only with AtLeastOnce, and only if no fresher state arrives.
func (c *Custody[S]) Copy(at time.Time, state S) {
	isOlder := c.freshness != stateNone && at.UnixNano() < c.stateTime
	isLeavingWithState := c.stage == Leaving && c.freshness >= stateGiven
	repeatsGiven := c.freshness == stateGiven && at.UnixNano() == c.stateTime
	hasBetterState := isOlder || repeatsGiven || c.stage == Serving || isLeavingWithState
	if !c.AtLeastOnce || hasBetterState {
		return
	}

	c.storeState(state, stateCopied, at)
}

// Stored returns the state that this node keeps between its terms, and the time of that state. It
// returns false if there is none, or if this node has resumed from it.
func (c *Custody[S]) Stored() (state S, at time.Time, ok bool) {
	if c.freshness == stateNone || c.freshness == stateOwned {
		return state, time.Time{}, false
	}
	return c.state, time.Unix(0, c.stateTime), true
}

func (c *Custody[S]) storeState(state S, f freshness, at time.Time) {
	c.state = state
	c.freshness = f
	c.stateTime = at.UnixNano()
}

// Expire ends Waiting after a timeout or the death of the previous owner.
func (c *Custody[S]) Expire() Step[S] {
	if c.stage != Waiting {
		return Step[S]{}
	}
	c.startServing()
	return Step[S]{Do: Start}
}

// Take returns the state to resume from, and ends Waiting. It returns false if the term is over.
func (c *Custody[S]) Take(term Term) (state S, ok bool) {
	if term != c.term || !c.Ours() {
		return state, false
	}

	c.startServing()
	return c.state, true
}

// Put replaces the state for the next owner. It returns false if the term is over.
func (c *Custody[S]) Put(term Term, state S) bool {
	if term != c.term || c.freshness != stateOwned {
		return false
	}

	c.state = state
	return true
}

// Lose handles a current or upcoming slot that another node owns. newOwner names that node if it is
// reachable. Lose is called for several consecutive slots, and the last call discards the item's
// cache.
func (c *Custody[S]) Lose(slot time.Time, newOwner string, last bool) Step[S] {
	// A state has arrived for a slot that this node has not served. The new owner waits for it, so it is
	// passed on like a state of this node.
	unused := c.freshness == stateGiven && c.stateTime <= slot.UnixNano() && c.stage != Leaving
	switch {
	case c.removedAt != 0 && c.endSlot != 0 && !c.Ours():
		return c.advanceRemoval(slot)
	case last && !c.Ours() && c.stage != Away:
		c.endTerm(Away)
		return Step[S]{Do: Forget}
	case !c.Ours() && !unused:
		return Step[S]{}
	}

	if c.removedAt != 0 && c.endSlot == 0 {
		c.endSlot = slot.UnixNano()
	}

	c.stage = Leaving
	c.peer = newOwner
	c.firstLost = slot.UnixNano()
	return Step[S]{Do: Finish, Peer: newOwner, At: slot}
}

// Finished records that the work started before Leaving is done, including its final Put. It
// returns the zero Step if the item has moved back, the new owner is unreachable, or there is no
// state to send yet.
func (c *Custody[S]) Finished() Step[S] {
	switch {
	case c.stage != Leaving:
		return Step[S]{}
	case c.freshness >= stateGiven:
		return c.sendState()
	case c.peer == "":
		// A checkpoint keeps its time, so that the state that was awaited can still replace it.
		c.endTerm(Left)
		return Step[S]{}
	}

	// A Given without the awaited state would make the new owner start without it. A checkpoint does not end
	// that node's wait, but serves it after a timeout.
	c.stage = Passing
	if c.freshness == stateNone {
		return Step[S]{}
	}
	return Step[S]{Do: Spread, Peer: c.peer, At: time.Unix(0, c.stateTime), State: c.state}
}

// sendState hands the item over to its new owner.
func (c *Custody[S]) sendState() Step[S] {
	s := Step[S]{Do: Send, Peer: c.peer, At: time.Unix(0, c.firstLost), State: c.state}
	c.freshness = stateOwned // so that endTerm marks the state stale
	c.endTerm(Left)

	if s.Peer == "" {
		return Step[S]{}
	}
	return s
}

// Answer reports whether the result of the first slot must now be sent to previousOwner. It returns
// true at most once, and only if that node is still the previous owner.
func (c *Custody[S]) Answer(previousOwner string) bool {
	if previousOwner == "" || c.Former() != previousOwner {
		return false
	}

	c.peer = ""
	return true
}

// Former returns the node that waits for an Answer, or "".
func (c *Custody[S]) Former() string {
	if !c.Ours() {
		return ""
	}
	return c.peer
}

// endTerm ends a term. A state that was received for a future slot stays valid.
func (c *Custody[S]) endTerm(next Stage) {
	c.stage = next
	c.peer = ""
	c.term++

	if c.freshness == stateOwned {
		// Checkpoints from before the end of this term must not replace its final state.
		c.stateTime = max(c.lastServed, c.firstLost)
		c.markStateStale()
	}
}

// markStateStale records that another node may have resumed from the state.
func (c *Custody[S]) markStateStale() {
	if c.AtLeastOnce {
		c.freshness = min(c.freshness, stateCopied)
		return
	}

	// A baseline that two nodes use would count the same delta twice.
	var zero S
	c.state = zero
	c.freshness = stateNone
}
