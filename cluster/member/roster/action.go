package roster

import "time"

// An Action is a task for the caller of the roster, which performs it and reports the outcome with
// another call.
type Action struct {
	Do   ActionKind
	Peer string // the name of the recipient
	Addr string // of Peer, host:port

	Entries  []Entry  // for Send: the entries to send
	Suspect  string   // for Ask: the node that may be dead
	Instance Instance // for Ask: the incarnation of Suspect
}

// An ActionKind is a kind of Action.
type ActionKind uint8

// Kinds of actions.
const (
	Announce    ActionKind = iota // put Self into the gossip metadata
	Send                          // send Entries to Peer; call Acked, and Learn with the response
	Ask                           // request that Peer probes Suspect; call Answered
	Sync                          // exchange all entries with Peer; call Learn
	Participate                   // From has been reached: notify foreign nodes that this node participates
	Withdraw                      // this node has stopped participating for now: notify foreign nodes
	Terminate                     // Until has been reached: notify foreign nodes
	Depart                        // the last slot was served: finish and leave
	Note                          // only in a Message: a message between components
	Has                           // only in a Message: checks whether a component on another node can do its share
)

// String returns the name of the kind.
func (k ActionKind) String() string {
	return [...]string{"announce", "tell", "ask", "sync", "participate", "withdraw", "terminate", "depart", "note", "has"}[k]
}

// A Death describes an incarnation that was found dead.
type Death struct {
	Name     string
	Instance Instance
	Proof    time.Time // latest proof of life, by the dead node's clock
	Known    time.Time // when it was removed from the View, by the local clock
}

// Take removes and returns the pending actions.
func (r *Roster) Take() []Action { return r.outbox.drainActions() }

// Deaths returns the deaths that became known since the last call.
func (r *Roster) Deaths() []Death { return r.deaths.drainRecent() }
