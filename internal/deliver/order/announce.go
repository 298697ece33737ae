package order

import (
	"maps"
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
		Probe:    l.findProbeResult(now),
		Started:  t.started,
		IsNew:    t.isNew,

		ClusterStarted: t.clusterStarted,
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
// askSilentMembers. Older versions do not send Started, so all their queries count.
func (m Message) isStartupQuery() bool {
	return m.Query && (m.Started.IsZero() || m.Sent.Sub(m.Started) < startupWait)
}

// isNotable reports whether m announces a backlog, a stall or a handover.
func (m Message) isNotable() bool { return !m.Oldest.IsZero() || m.Stalled || m.Successor != "" }

// IsReplaceable reports whether the next message of the queue makes m obsolete.
func (m Message) IsReplaceable() bool { return !m.Query && !m.Stopped && m.Successor == "" }

// selectObservers returns the part of the audience that needs the messages of an unordered queue: the next
// nodes by name, and those that know of its backlog and would take silence for a crash.
func (t *Tracker) selectObservers(audience []string) (observers []string) {
	first, _ := slices.BinarySearch(audience, t.self)
	for i, name := range audience {
		distance := (i - first + len(audience)) % len(audience)
		if distance < maxObservers || t.informed[name] {
			observers = append(observers, name)
		}
	}
	return observers
}

// recordRecipients updates informed.
func (t *Tracker) recordRecipients(m Message, recipients []string) {
	if !m.isNotable() { // the end of a backlog goes to all of them
		t.informed = nil
		return
	}

	if t.informed == nil {
		t.informed = map[string]bool{}
	}
	for _, name := range recipients {
		t.informed[name] = true
	}
}

// listAudience returns the peers, and the nodes that have sent messages without being members yet.
func (t *Tracker) listAudience(l Local, now time.Time) []string {
	all := slices.Clone(l.Peers)
	for name, p := range t.peers {
		if !p.isSilent(now) {
			all = append(all, name)
		}
	}

	slices.Sort(all)
	return slices.Compact(all)
}

// listRecipients returns the nodes that need m.
func (t *Tracker) listRecipients(m Message, l Local, now time.Time) []string {
	audience := t.listAudience(l, now)
	if l.Window == 0 && !m.Query {
		audience = t.selectObservers(audience)
	}

	broadcast := t.isBroadcastDue(m, l.Policy)
	if broadcast {
		t.last = m
	}
	t.wasBehind = t.wasBehind || m.isNotable()

	recipients := map[string]bool{}
	hasNews := m.isNotable() || m.Query
	for _, name := range audience {
		_, notified := slices.BinarySearch(t.notified, name)
		if broadcast || (!notified && hasNews) {
			recipients[name] = true
		}
	}

	for name, query := range t.replies {
		// A queue that is behind sends heartbeats anyway, and its replies would cause replies.
		// It only corrects a peer that waits for it without need.
		p := t.peers[name]
		waitsNeedlessly := p != nil && p.isWaitingFor(t.self) && !m.Head.Before(p.Head)
		if query || !m.isNotable() || waitsNeedlessly {
			recipients[name] = true
		}
	}

	// The peers that wait need a fresh failure to time out.
	if m.Failed.After(t.failed) {
		t.failed = m.Failed
		for name, p := range t.peers {
			if p.mayBeWaitingFor(t.self) && !p.isSilent(now) {
				recipients[name] = true
			}
		}
	}

	isReminderDue := now.Sub(t.reminded) >= reminderInterval
	if m.WaitsFor != "" && (recipients[m.WaitsFor] || isReminderDue) {
		recipients[m.WaitsFor] = true
		t.reminded = now
	}

	t.notified = audience
	t.replies = nil
	return slices.Sorted(maps.Keys(recipients))
}

// isBroadcastDue reports whether all peers need m.
func (t *Tracker) isBroadcastDue(m Message, p Policy) bool {
	last := t.last
	elapsed := m.Sent.Sub(last.Sent)
	isHeartbeatDue := elapsed >= heartbeat || elapsed < 0
	hasFailureChanged := m.Failing != last.Failing || (m.Failing && m.Probe != last.Probe)

	switch {
	case !m.isNotable():
		return last.isNotable()
	case !last.isNotable(), isHeartbeatDue, m.Successor != "":
		return true
	case m.Stalled != last.Stalled, hasFailureChanged:
		return true
	case m.Head.Before(last.Head), m.Head.IsZero() != last.Head.IsZero():
		// With the last head, peers could overtake older records, or wait for records that are gone.
		return true
	case m.Head.Equal(last.Head):
		return false
	case !p.Strict:
		// Peers may be a quarter of the window ahead. An update after a third of that keeps them sending.
		return m.Head.Sub(last.Head) > p.Window/12
	}

	// Peers may wait for the head to pass a barrier.
	hasPassedBarrier := !m.Head.Truncate(barrierStep).Equal(last.Head.Truncate(barrierStep))
	return elapsed >= time.Second || m.WaitsFor != "" || hasPassedBarrier
}
