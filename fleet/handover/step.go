package handover

import "time"

// A Step is what a Custody wants done.
type Step[S any] struct {
	Do    Action
	Peer  string    // Wait: who is waited for; Finish, Send, Spread, Disown: who is to be told; empty: nobody
	At    time.Time // Finish, Send, Disown: the slot; Mark, End: since when it has ended
	State S         // Send, Spread: what the new owner gets
}

// An Action is a kind of Step.
type Action uint8

// Deeds.
const (
	Nothing Action = iota
	Serve          // serve the slot; Take returns what to go on with
	Wait           // the same, but pass on nothing that needs the former owner, before Start or Expire
	Start          // there is nothing to wait for any more; Take returns what to go on with
	Keep           // what came is kept for its slot
	Finish         // finish what was begun, then call Finished
	Send           // tell Peer with a Word that it can go on: State is Given
	Spread         // tell Peer what was once: State is Copied, as of At
	Mark           // it goes on elsewhere, but what was remembered of it has ended: say so
	End            // it has ended, and nobody else will say so: say it
	Forget         // give up what is remembered of it, and say nothing
	Disown         // the same, and tell Peer that it is Vanished
)

// String returns the deed in one word.
func (d Action) String() string {
	return [...]string{"nothing", "serve", "wait", "start", "keep", "finish", "send", "spread", "mark", "end", "forget", "disown"}[d]
}
