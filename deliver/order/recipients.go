package order

import (
	"maps"
	"slices"
	"time"
)

// selectListeners returns the part of the audience that needs a broadcast of m. It includes the peers that know
// of the backlog, since they would take silence for a crash.
func (t *Tracker) selectListeners(audience []string, m Message, l Local) (listeners []string) {
	observers := len(audience) // the next nodes by name
	switch {
	case m.Query:
	case l.Window == 0:
		observers = maxObservers
	case m.hasDeputies() && m.Stalled:
		observers = relayCandidates
	case m.hasDeputies(), l.UsesDeputies && !m.isNotable():
		observers = 0
	}

	first, _ := slices.BinarySearch(audience, t.self)
	for i, name := range audience {
		distance := (i - first + len(audience)) % len(audience)
		if distance < observers || t.informed[name] || (m.hasDeputies() && t.keepsBacklog(name, m)) {
			listeners = append(listeners, name)
		}
	}
	return listeners
}

// keepsBacklog reports whether a peer records the backlog in m. One without KnowsDeputies always does.
func (t *Tracker) keepsBacklog(name string, m Message) bool {
	knowsDeputies, hasWritten := t.knowsDeputies[name]
	return !m.hasDeputies() || m.hasDeputy(name) || (hasWritten && !knowsDeputies)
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
		t.informed[name] = t.keepsBacklog(name, m)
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
	everyone := t.listAudience(l, now)
	audience := t.selectListeners(everyone, m, l)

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
		if query || !m.isNotable() || waitsNeedlessly || (name == m.WaitsFor && m.hasDeputies()) {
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
	if t.hasHead(m.WaitsFor) && (recipients[m.WaitsFor] || isReminderDue) {
		recipients[m.WaitsFor] = true
		t.reminded = now
	}

	t.notified = audience
	t.replies = nil

	if t.isBoundDue(m, l) {
		t.spread = m
		return everyone
	}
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
	case m.Stalled != last.Stalled, hasFailureChanged, m.Deputies != last.Deputies:
		return true
	case m.Head.Before(last.Head), m.Head.IsZero() != last.Head.IsZero(), m.IsUnmoved != last.IsUnmoved:
		// With the last head, peers could overtake older records, or wait for records that are gone.
		return true
	case m.Head.Equal(last.Head), m.hasDeputies() && elapsed < progressInterval:
		return false
	case !p.Strict, m.IsUnmoved:
		// Only the window limits the peers, to a quarter of it. An update after a third of that keeps them sending.
		return m.Head.Sub(last.Head) > p.Window/12
	}

	// Peers may wait for the head to pass a barrier.
	hasPassedBarrier := !m.Head.Truncate(barrierStep).Equal(last.Head.Truncate(barrierStep))
	return elapsed >= time.Second || m.WaitsFor != "" || hasPassedBarrier
}
