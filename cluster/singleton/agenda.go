package singleton

import (
	"bytes"
	"time"

	"github.com/divvy-collector/divvy/cluster/handover"
	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/cluster/ownership"
)

// An Act is an action that the caller of an Agenda must perform.
type Act struct {
	Do    ActionKind
	Key   owner.Key
	Since time.Time        // Begin, End: when the current owner got the task; zero if unknown
	State []byte           // Begin: the state from previous owners, or nil
	Peer  string           // End: the new owner, or "". Send: the recipient
	Word  handover.Message // Send: the message
}

// An ActionKind is a kind of Act.
type ActionKind uint8

// Kinds of actions.
const (
	Begin ActionKind = iota // start the task
	End                     // stop the task, and then call Ended
	Send                    // send Word to Peer
)

// An Agenda decides when this node runs which task. It reads no clock and starts no goroutine. It
// is not safe for concurrent use.
type Agenda struct {
	table    *ownership.Table[[]byte]
	now      time.Time // of the last Turn
	messages []Act     // not returned yet
}

// NewAgenda returns the agenda of the node called self, without tasks. reaches reports
// whether messages to a node may arrive.
func NewAgenda(self string, reaches func(node string) bool) *Agenda {
	a := &Agenda{}
	cfg := ownership.Config[[]byte]{
		Self:    self,
		Reaches: reaches,
		Send: func(node string, m handover.Message) {
			a.messages = append(a.messages, Act{Do: Send, Key: m.Key, Peer: node, Word: m})
		},
		Encode: func(state []byte) ([]byte, string) { return state, "" },
		Decode: func(m handover.Message) ([]byte, error) { return bytes.Clone(m.State), nil },
	}

	a.table = ownership.NewTable(cfg, ownership.Policy{Timeout: 5 * time.Second, CopyDelay: 2 * time.Second})
	return a
}

// takeActs returns the acts since its previous call.
func (a *Agenda) takeActs() []Act {
	acts := a.messages
	a.messages = nil

	for _, x := range a.table.TakeActions() {
		act := Act{Do: End, Key: owner.Key(x.ID), Since: x.Since, State: x.State, Peer: x.Successor}
		if !x.IsStop {
			act.Do = Begin
			a.Copy(act.Key, x.State)
		}
		acts = append(acts, act)
	}
	return acts
}

// Set replaces the list of tasks. The next Turn finds the owners of new ones.
func (a *Agenda) Set(keys []owner.Key) []Act {
	entries := make([]ownership.Entry, len(keys))
	for i, key := range keys {
		entries[i] = ownership.Entry{ID: uint64(key), Locator: owner.Locator{Key: key}}
	}

	a.table.Set(a.now, entries)
	return a.takeActs()
}

// Turn finds the owners of the tasks. changed must be true if view differs from the View of the
// previous Turn.
func (a *Agenda) Turn(now time.Time, view owner.View, changed bool) []Act {
	a.now = now
	a.table.Turn(now, view, changed)
	return a.takeActs()
}

// Ended records that a task has stopped, and the state for its next owner.
func (a *Agenda) Ended(key owner.Key, state []byte) []Act {
	a.table.Stopped(uint64(key), state)
	return a.takeActs()
}

// Copy records the state from which a successor resumes if this node dies. It returns true if Next
// has changed.
func (a *Agenda) Copy(key owner.Key, state []byte) bool {
	return a.table.Checkpoint(uint64(key), state)
}

// ReceiveMessage handles a message from another node.
func (a *Agenda) ReceiveMessage(m handover.Message) []Act {
	a.table.Receive(m)
	return a.takeActs()
}

// Ours reports whether a task was this node's at the last Turn.
func (a *Agenda) Ours(key owner.Key) bool { return a.table.Owns(uint64(key)) }

// Next returns when Turn must be called next, unless another event comes first.
func (a *Agenda) Next() (at time.Time, ok bool) {
	at = a.table.Next()
	return at, !at.IsZero()
}

// Close ends all tasks. Their states are sent to the next owners, if the View has any.
func (a *Agenda) Close(now time.Time) []Act {
	a.table.Close(now)
	return a.takeActs()
}
