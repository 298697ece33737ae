package order

import (
	"slices"
	"time"
)

const (
	// heartbeat is the message interval of a queue that is behind and does not change. A peer counts as silent
	// after two, so a longer interval delays noticing a crash. A shorter one costs messages between all nodes
	// throughout an outage.
	heartbeat = 5 * time.Second

	// reminderInterval is the interval of messages to the peer that a queue waits for. The reply
	// replaces a lost message about that peer's progress.
	reminderInterval = time.Second

	// finalCopies is how often the last message of a queue is sent. No reply can replace it, and a
	// peer that misses it waits for a backlog that is gone.
	finalCopies = 3

	// maxObservers is the number of peers that learn of a backlog which needs no order. They relay it, or report
	// it after a crash, and a few suffice for that.
	maxObservers = 15
)

// An announcer tracks the messages that were sent to peers.
type announcer struct {
	last      Message         // the latest broadcast
	wasBehind bool            // some message was notable
	notified  []string        // the audience of the last Update, sorted
	informed  map[string]bool // the peers whose last message from here was notable
	replies   map[string]bool // peers that wait for a reply; true after a query
	reminded  time.Time       // the latest message to the awaited peer
	failed    time.Time       // the latest failure that was announced
	asked     time.Time       // the latest query to silent members
	successor string          // peer that has received records since the last message
	oldest    time.Time       // write time of the oldest of these records
}

func (a *announcer) addReply(to string, query bool) {
	if a.replies == nil {
		a.replies = map[string]bool{}
	}
	a.replies[to] = a.replies[to] || query
}

// RecordHandover records that a peer has stored records of this queue. oldest is their earliest write
// time.
func (t *Tracker) RecordHandover(successor string, oldest time.Time) {
	if t.successor != successor {
		t.successor = successor
		t.oldest = oldest
	}
}

// composeMessage returns the state of the local queue.
func (t *Tracker) composeMessage(l Local, waitsFor string, stalled bool, now time.Time) Message {
	m := Message{
		Sent:     now,
		WaitsFor: waitsFor,
		Stalled:  stalled,
		Query:    l.PeerTimeout > 0 && now.Sub(t.started) < startupWait, // the zero Policy needs no heads
		Reached:  l.lastSuccess(),
		Quick:    l.Latest.toQuick(),
		Probe:    l.findProbeResult(now),
		Started:  t.started,
		IsNew:    t.isNew,

		ClusterStarted: t.clusterStarted,
		KnowsDeputies:  l.Window > 0 && t.self != "",
	}

	// A backlog that moves during an outage gains nothing, and each move risks its order.
	if m.Reached.IsZero() && !l.lastFailure().IsZero() {
		m.Quick = time.Time{}
	}

	// A healthy queue has a young head most of the time. Announcing it would cost messages without an outage.
	if !l.Head.IsZero() && now.Sub(l.Head) >= l.allowForOverload(behindAfter) {
		m.setBacklog(l)
	}

	m.Failing = l.Failed.After(l.Accepted) && l.Answered && m.Probe != ProbeUnknown
	if m.Failing {
		m.Failed = l.Failed
	}

	// This node's head advances with a handover, perhaps before the successor has announced the records.
	// Peers must wait for them in between.
	if l.Window > 0 && t.successor != "" && now.Sub(t.oldest) >= behindAfter {
		m.Successor = t.successor
		m.SuccessorHead = t.oldest
	}
	t.successor = ""
	return m
}

// askSilentMembers makes the message of plan a query to the members that have stopped reporting a
// backlog. They may have delivered it, or have returned without it.
func (t *Tracker) askSilentMembers(plan *Plan, l Local, now time.Time) {
	if now.Sub(t.asked) < heartbeat {
		return
	}

	for _, name := range l.Peers {
		p := t.peers[name]
		if p == nil || p.Items == 0 || !p.isSilent(now) {
			continue
		}

		t.asked = now
		plan.Message.Query = true
		if !slices.Contains(plan.SendTo, name) {
			plan.SendTo = append(plan.SendTo, name)
		}
	}
}

func (m *Message) setBacklog(l Local) {
	m.Oldest = l.Head
	m.Items = l.Items
	m.Bytes = l.Bytes
	if l.Window > 0 {
		m.Head = l.Head
		m.Active = l.Active
		m.IsUnmoved = l.IsUnmoved && !l.HasGuests && !l.UsesDeputies // deputies may learn of a change late
	}
}

// Finish returns the last message of a queue that is being closed, and its recipients. Each of them
// is listed finalCopies times.
func (t *Tracker) Finish(l Local, now time.Time) (Message, []string) {
	m := t.composeMessage(l, "", false, now)
	m.Sent = now.Add(time.Microsecond) // an earlier message of the same instant must not replace it

	// A stopping node must not be chosen as a relay.
	m.Reached = time.Time{}
	m.Query = false
	m.Stopped = true

	// The peers need time to choose another deputy.
	m.Bound = t.spread.Bound

	// No later message can announce the remaining records, so behindAfter does not apply.
	if !l.Head.IsZero() {
		m.setBacklog(l)
	}

	if !m.isNotable() && !t.wasBehind {
		return m, nil
	}
	return m, slices.Repeat(t.listAudience(l, now), finalCopies)
}

// isWaitingFor reports whether the sender of m waits for a node. A node may have no name.
func (m Message) isWaitingFor(node string) bool { return node != "" && m.WaitsFor == node }

// mayBeWaitingFor is like isWaitingFor, but also true if the sender waits and node has no name.
// Programs that give a writer only its peers do not tell it its name.
func (m Message) mayBeWaitingFor(node string) bool {
	return m.WaitsFor != "" && (node == "" || m.WaitsFor == node)
}

// isStartupQuery reports whether m is one of the queries with which a process begins, and not one of
// askSilentMembers.
func (m Message) isStartupQuery() bool {
	return m.Query && m.Sent.Sub(m.Started) < startupWait
}

// isNotable reports whether m announces a backlog, a stall or a handover.
func (m Message) isNotable() bool { return !m.Oldest.IsZero() || m.Stalled || m.Successor != "" }

// IsReplaceable reports whether the next message of the queue makes m obsolete.
func (m Message) IsReplaceable() bool { return !m.Query && !m.Stopped && m.Successor == "" }
