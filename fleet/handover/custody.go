package handover

import "time"

// A Stage is how far a node is in having a thing.
type Stage uint8

// Stages.
const (
	Away    Stage = iota // another node has it, or nobody, and nothing is remembered of it here
	Waiting              // it is ours, and its former owner has not said yet what there is
	Serving              // it is ours
	Leaving              // it is another node's, and what was begun here is not finished yet
	Passing              // that is finished, but the former owner has still not said what there is
	Left                 // its new owner was told; what is remembered here may still be of use
)

// String returns the stage in one word.
func (s Stage) String() string {
	return [...]string{"away", "waiting", "serving", "leaving", "passing", "left"}[s]
}

// A Term is the time from getting a thing to giving it away. What was begun in a
// term that is over does not count.
type Term uint32

// A Custody is one node's part in the moves of one thing, with the state S that
// moves along. The zero value is Away. Slots are instants at which somebody looks
// whose the thing is.
type Custody[S any] struct {
	// AtLeastOnce says that an old state is better than none, although others have
	// gone on from it: what they did comes twice then, instead of being missed.
	AtLeastOnce bool

	state     S
	freshness freshness
	stage     Stage
	term      Term
	peer      string // of Waiting and Serving: the former owner, until it is told how the first slot went; then the new one

	// Unix ns; 0: never
	stateTime  int64 // of state: the slot that it was given for, or as of when it is
	lastServed int64 // last slot that was ours
	firstLost  int64 // first slot of the new owner
	removedAt  int64 // since when the thing is not on this node's list
	endSlot    int64 // first slot since then
}

// freshness is what there is to think of a state. A later one is better.
type freshness uint8

const (
	stateNone   freshness = iota // the former owner has not said what there is
	stateCopied                  // nor here, but it was so once
	stateGiven                   // by the former owner, who does not go on
	stateOwned                   // we have gone on from it
)

// Stage returns how far this node is in having the thing.
func (c *Custody[S]) Stage() Stage { return c.stage }

// Ours reports whether the last slot was ours.
func (c *Custody[S]) Ours() bool { return c.stage == Waiting || c.stage == Serving }

// Term returns the present term, or the next one.
func (c *Custody[S]) Term() Term { return c.term }

// Due says that a slot has come that is ours. If another node had the slot before
// and notes to it may arrive, former is its name: it says what there is, and
// wants to know how this slot goes.
func (c *Custody[S]) Due(slot time.Time, previousOwner string) Step[S] {
	enters := previousOwner != "" || !c.Ours()
	if enters {
		c.peer = previousOwner
	}
	switch {
	case c.removedAt != 0 && c.peer != "":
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

// startTerm begins a term, with the state that is there already if it is for this slot.
func (c *Custody[S]) startTerm(slot time.Time) {
	if c.stage != Away && c.stage != Left { // what was to be given away was not
		c.term++
		c.markStateStale()
	} else if c.freshness == stateGiven && slot.UnixNano() > c.stateTime {
		c.markStateStale()
	}
	if c.peer != "" && c.freshness != stateGiven {
		c.stage = Waiting
		return
	}
	c.startServing()
}

// startServing goes on from the state that there is.
func (c *Custody[S]) startServing() { c.stage, c.freshness = Serving, stateOwned }

// Receive takes what a former owner leaves for a slot that is ours, or for one
// that is still to come. Nothing is wanted if it is not taken.
func (c *Custody[S]) Receive(slot time.Time, state S) Step[S] {
	late := slot.UnixNano() <= c.lastServed
	waits := c.freshness < stateGiven && (c.stage == Leaving || c.stage == Passing)
	switch {
	case c.stage == Serving, late && !waits && c.stage != Waiting:
		return Step[S]{} // it came twice, or too late
	case c.stage == Leaving && !waits, !late && waits:
		c.endTerm(Left) // a later owner says more than we know
	}
	c.state, c.freshness, c.stateTime = state, stateGiven, slot.UnixNano()
	switch c.stage {
	case Waiting:
		c.startServing()
		return Step[S]{Do: Start}
	case Passing:
		return c.sendState()
	}
	return Step[S]{Do: Keep}
}

// Copy takes a state as it was at a time: one that its owner has spread, or that
// this node has stored. It is used if nothing better comes, and only AtLeastOnce.
func (c *Custody[S]) Copy(at time.Time, state S) {
	older := c.freshness != stateNone && at.UnixNano() < c.stateTime
	if !c.AtLeastOnce || older || c.stage == Serving || c.stage == Leaving && c.freshness >= stateGiven {
		return
	}
	c.state, c.freshness, c.stateTime = state, stateCopied, at.UnixNano()
}

// Expire ends Waiting: it took too long, or the former owner has died.
func (c *Custody[S]) Expire() Step[S] {
	if c.stage != Waiting {
		return Step[S]{}
	}
	c.startServing()
	return Step[S]{Do: Start}
}

// Take returns what there is to go on from, and ends Waiting. It returns false if the
// term is over.
func (c *Custody[S]) Take(term Term) (state S, ok bool) {
	if term != c.term || !c.Ours() {
		return state, false
	}
	c.startServing()
	return c.state, true
}

// Put replaces what the next owner gets. It returns false if the term is over.
func (c *Custody[S]) Put(term Term, state S) bool {
	if term != c.term || c.freshness != stateOwned {
		return false
	}
	c.state = state
	return true
}

// Lose says that a slot has come, or is the next one, that is another node's. If
// notes to it may arrive, heir is its name. It is told for some slots in a row; the
// last of them ends what is remembered.
func (c *Custody[S]) Lose(slot time.Time, newOwner string, last bool) Step[S] {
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
	c.stage, c.peer, c.firstLost = Leaving, newOwner, slot.UnixNano()
	return Step[S]{Do: Finish, Peer: newOwner, At: slot}
}

// Finished says that what was begun here before Leaving is done, and that the last
// Put was the last one. Nothing is wanted if the thing has come back meanwhile, or if
// there is nobody to be told, or nothing to be said yet.
func (c *Custody[S]) Finished() Step[S] {
	switch {
	case c.stage != Leaving:
		return Step[S]{}
	case c.freshness >= stateGiven || c.peer == "":
		return c.sendState()
	}
	c.stage = Passing
	if c.freshness == stateNone {
		return Step[S]{}
	}
	return Step[S]{Do: Spread, Peer: c.peer, At: time.Unix(0, c.stateTime), State: c.state}
}

// sendState gives the thing to its new owner.
func (c *Custody[S]) sendState() Step[S] {
	s := Step[S]{Do: Send, Peer: c.peer, At: time.Unix(0, c.firstLost), State: c.state}
	c.freshness = stateOwned // or the new owner's
	c.endTerm(Left)
	if s.Peer == "" {
		return Step[S]{}
	}
	return s
}

// Answer returns whether the former owner is to be told now how the first slot here
// went. That is so once, and only if it is still the same one.
func (c *Custody[S]) Answer(previousOwner string) bool {
	if previousOwner == "" || c.Former() != previousOwner {
		return false
	}
	c.peer = ""
	return true
}

// Former returns who waits for an Answer, or "".
func (c *Custody[S]) Former() string {
	if !c.Ours() {
		return ""
	}
	return c.peer
}

// endTerm ends a term. What was given for a slot ahead is still good.
func (c *Custody[S]) endTerm(next Stage) {
	c.stage, c.peer, c.term = next, "", c.term+1
	if c.freshness == stateOwned {
		c.stateTime = max(c.lastServed, c.firstLost)
		c.markStateStale()
	}
}

// markStateStale says that somebody else may have gone on from the state.
func (c *Custody[S]) markStateStale() {
	if c.AtLeastOnce {
		c.freshness = min(c.freshness, stateCopied)
		return
	}
	var zero S
	c.state, c.freshness = zero, stateNone
}
