// Package alloystate implements the protocol by which Grafana Alloy nodes exchange their states, so that
// Alloy and divvy nodes can share a cluster. It has the messages, the clock and the merge rules,
// and performs no I/O.
//
// A node goes through
//
//	Viewer ──► Participant ──► Terminating
//
// and announces each state in a Statement with a Lamport time. Statements are gossiped, and
// exchanged as Snapshots in push/pulls. Of two statements about a node the later one wins; on a
// tie, the one received first. A node is authoritative for its own state: it refutes a later
// statement, or a different one with the same time, by announcing its state again. Such a statement
// may come from an earlier incarnation.
//
// States holds the latest statement about each node. Its methods return the statements to
// broadcast. The caller must report joins and leaves, because a Snapshot covers only members, and
// the statement of a node that leaves is deleted.
//
// Invariant: once no state changes and every table has received the contents of all others, all
// tables agree with each node about its state. This holds for messages and snapshots in any order,
// with any duplicates.
// Invariant: a clock never goes back, and is later than every time that it has observed.
package alloystate

import (
	"fmt"
	"maps"
	"slices"
)

// A State describes whether a node participates. The values are used on the wire.
type State int

// The states of a node, in the only order it may go through them.
const (
	Viewer      State = iota // observes the cluster and owns no keys
	Participant              // owns keys
	Terminating              // is leaving, and no longer owns keys
)

// String returns the state's name as it is in metrics.
func (s State) String() string {
	switch s {
	case Viewer:
		return "viewer"
	case Participant:
		return "participant"
	case Terminating:
		return "terminating"
	}
	return fmt.Sprintf("state %d", int(s))
}

// A Time is a Lamport time. It orders statements and is unrelated to the wall clock.
type Time uint64

// A Statement records that a node was in a state at a time.
type Statement struct {
	Node  string // its name
	State State
	Time  Time // 0: no statement was received, and State is the default
}

// A Snapshot is one node's clock and its statement about every member.
type Snapshot struct {
	Time       Time
	Statements []Statement
}

// A Clock is a node's Lamport clock. The zero Clock is at 0.
type Clock struct{ now Time }

// Now returns the time.
func (c *Clock) Now() Time { return c.now }

// Tick increments the clock and returns the time.
func (c *Clock) Tick() Time {
	c.now++
	return c.now
}

// Observe advances the clock beyond t, if necessary.
func (c *Clock) Observe(t Time) {
	if t >= c.now {
		c.now = t + 1
	}
}

// maxNonMembers limits the stored statements about nodes that are not members. A node's statement
// may arrive before its join is reported.
const maxNonMembers = 1000

// States is a node's table of the states of all nodes, itself included. It is not safe for
// concurrent use.
type States struct {
	self    string
	clock   Clock
	latest  map[string]Statement // by node
	members map[string]bool      // by name; always with self
}

// NewStates returns the table of a Viewer without peers, and the statement to broadcast once it has
// joined.
func NewStates(self string) (*States, Statement) {
	s := &States{self: self, latest: map[string]Statement{}, members: map[string]bool{self: true}}
	return s, s.setOwnState(Viewer)
}

// Now returns the time of the node's clock.
func (s *States) Now() Time { return s.clock.Now() }

// Of returns the last known state of node, or Viewer if there is none.
func (s *States) Of(node string) State { return s.latest[node].State }

// Count returns the number of members in a state, the node itself included.
func (s *States) Count(state State) int {
	n := 0
	for name := range s.members {
		if s.Of(name) == state {
			n++
		}
	}
	return n
}

// Change moves this node to its next state and returns the statement to broadcast. It fails without
// effect unless to directly follows the current state.
func (s *States) Change(to State) (Statement, error) {
	if from := s.Of(s.self); to != from+1 || to > Terminating {
		return Statement{}, fmt.Errorf("change state: %s cannot follow %s", to, from)
	}
	return s.setOwnState(to), nil
}

// Restart makes the node a Viewer again, as after a restart, and returns the statement to
// broadcast.
func (s *States) Restart() Statement { return s.setOwnState(Viewer) }

// Repeat returns the node's own state as a new statement to broadcast, for newly discovered peers.
func (s *States) Repeat() Statement { return s.setOwnState(s.Of(s.self)) }

// setOwnState records the node's own state as of now.
func (s *States) setOwnState(state State) Statement {
	st := Statement{Node: s.self, State: state, Time: s.clock.Tick()}
	s.latest[s.self] = st
	return st
}

// Join records that node is a member.
func (s *States) Join(node string) { s.members[node] = true }

// Leave removes a member and its state. A node is never removed from its own table.
func (s *States) Leave(node string) {
	if node != s.self {
		delete(s.members, node)
		delete(s.latest, node)
	}
}

// Receive handles a received statement. If it is new, Receive returns true and the statement to
// broadcast: st itself, or a refutation if st is about this node.
func (s *States) Receive(st Statement) (Statement, bool) {
	s.clock.Observe(st.Time)

	known, ok := s.latest[st.Node]
	switch {
	case st.Node == s.self:
		if st.Time < known.Time || st == known {
			return Statement{}, false
		}
		return s.Repeat(), true
	case ok && st.Time <= known.Time:
		return Statement{}, false
	case !ok && !s.members[st.Node] && len(s.latest) >= len(s.members)+maxNonMembers:
		return Statement{}, false
	}

	s.latest[st.Node] = st
	return st, true
}

// Merge merges a peer's snapshot and returns the statements to broadcast. It ignores statements
// about non-members: these have left, or their own message has yet to arrive.
func (s *States) Merge(from Snapshot) []Statement {
	s.clock.Observe(from.Time)

	var broadcasts []Statement
	for _, st := range from.Statements {
		if !s.members[st.Node] {
			continue
		}
		if broadcast, ok := s.Receive(st); ok {
			broadcasts = append(broadcasts, broadcast)
		}
	}
	return broadcasts
}

// Snapshot returns a statement about each member, sorted by name.
func (s *States) Snapshot() Snapshot {
	snap := Snapshot{Time: s.clock.Now()}
	for _, name := range slices.Sorted(maps.Keys(s.members)) {
		st := s.latest[name]
		st.Node = name
		snap.Statements = append(snap.Statements, st)
	}
	return snap
}
