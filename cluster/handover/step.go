package handover

import "time"

// A Step is an action that the caller of a Custody must perform.
type Step[S any] struct {
	Do    Action
	Peer  string    // Wait: the previous owner; Finish, Send, Spread, Disown: the recipient; may be empty
	At    time.Time // Finish, Send, Disown: the slot; Mark, End: the end time
	State S         // Send, Spread: the state for the new owner
}

// An Action is a kind of Step.
type Action uint8

// Actions.
const (
	Nothing Action = iota
	Serve          // serve the slot; Take returns the state to resume from
	Wait           // like Serve, but hold output that depends on the previous owner until Start or Expire
	Start          // the wait is over; Take returns the state to resume from
	Keep           // the received state is stored until its slot
	Finish         // finish the work in progress, then call Finished
	Send           // send State to Peer in a Given message
	Spread         // send State to Peer in a Copied message, as a checkpoint taken at At
	Mark           // the item continues elsewhere, but its cached series have ended: mark them stale
	End            // the item has ended: report its end, because no other node will
	Forget         // discard the item's cache silently
	Disown         // like Forget, and send Vanished to Peer
)

// String returns the name of the action.
func (a Action) String() string {
	return [...]string{
		"nothing", "serve", "wait", "start", "keep", "finish", "send", "spread", "mark", "end", "forget", "disown",
	}[a]
}
