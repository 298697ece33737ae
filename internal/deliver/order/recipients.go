package order

import (
	"maps"
	"slices"
	"time"
)

// maxObservers is the number of peers that get every broadcast at once. They relay a backlog, or report it
// after a crash, and a few suffice for that.
const maxObservers = 15

// isObserver reports whether the node at an index of the audience is among the next ones by name.
func (t *Tracker) isObserver(audience []string, index int) bool {
	first, _ := slices.BinarySearch(audience, t.self)
	distance := (index - first + len(audience)) % len(audience)
	return distance < maxObservers
}

// recordRecipients updates informed.
func (t *Tracker) recordRecipients(m Message, recipients []string) {
	if t.informed == nil {
		t.informed = map[string]bool{}
	}
	for _, name := range recipients {
		t.informed[name] = true
	}

	if !m.isNotable() { // the others have got the end, or have left
		maps.DeleteFunc(t.informed, func(name string, _ bool) bool { return !slices.Contains(t.pacer.line, name) })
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

// isUrgent reports whether any peer may soon have to wait for the head in m, or may be waiting for an earlier one.
func (t *Tracker) isUrgent(m Message, l Local) bool {
	if m.Query || m.Successor != "" {
		return true
	}

	hasJumped := m.Head.Before(t.last.Head) || m.Head.Sub(t.spreadHead) > l.Window/12
	return !l.IsSettled || t.wasUrgent || (hasJumped && !m.Head.IsZero())
}

// planBroadcast returns the nodes that get m without having asked for it.
func (t *Tracker) planBroadcast(m Message, l Local, now time.Time) map[string]bool {
	if t.last.Head.IsZero() {
		t.spreadHead = m.Head
	}

	isUrgent := t.isUrgent(m, l)
	isDue := t.isBroadcastDue(m, l.Policy)
	if isDue {
		t.last = m
		t.wasUrgent = !l.IsSettled && !m.Head.IsZero()
	}
	if isDue && isUrgent {
		t.spreadHead = m.Head
	}

	recipients := map[string]bool{}
	audience := t.listAudience(l, now)
	hasNews := m.isNotable() || m.Query
	for i, name := range audience {
		_, isNotified := slices.BinarySearch(t.notified, name)
		isWaiting := t.peers[name] != nil && t.peers[name].mayBeWaitingFor(t.self)

		switch {
		case !isDue && (isNotified || !hasNews):
		case isWaiting, t.isObserver(audience, i):
			recipients[name] = true
		case t.needsMessage(name, m):
			t.pacer.enqueue(name, now)
		}
	}
	t.notified = audience

	for _, name := range t.takePaced(m, isUrgent, now) {
		recipients[name] = true
	}
	return recipients
}

// takePaced returns the distant peers that get m instead of an earlier broadcast.
func (t *Tracker) takePaced(m Message, isUrgent bool, now time.Time) []string {
	t.pacer.line = slices.DeleteFunc(t.pacer.line, func(name string) bool { return !t.needsMessage(name, m) })

	switch {
	case isUrgent:
		return t.pacer.takeAll()
	case m.isNotable():
		return t.pacer.takeDue(now, paceInterval)
	}
	return t.pacer.takeDue(now, endInterval)
}

// needsMessage reports whether a distant peer needs m. One that knows of a backlog would take silence for a crash.
func (t *Tracker) needsMessage(name string, m Message) bool {
	return !m.Head.IsZero() || m.Query || m.Successor != "" || t.informed[name]
}

// listRecipients returns the nodes that need m.
func (t *Tracker) listRecipients(m Message, l Local, now time.Time) []string {
	recipients := t.planBroadcast(m, l, now)
	t.wasBehind = t.wasBehind || m.isNotable()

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
