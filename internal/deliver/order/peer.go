package order

import "time"

// FreshFailure is the age of a failure up to which other queues may begin to bypass the failing
// one. If an outage has ended since the failure, their newer data overtakes its older data.
const FreshFailure = 200 * time.Millisecond

// A peer is the latest state of another node. The times outside Message are of the local clock.
type peer struct {
	Message
	lastSeen time.Time
	restored bool // the message was received by an earlier process

	moved     time.Time // when its head last changed
	active    time.Time // its latest activity, or the end of a wait that the receiver has asked for
	restarted bool      // it has restarted at this head; further restarts are no activity

	waited   time.Time // start of the wait for it
	bypassed time.Time // when it timed out; zero: it has not
	reached  time.Time // when it first reported a contact during this node's stall
}

// recordMessage replaces the state of p. self is the name of this node.
func (p *peer) recordMessage(m Message, self string, now time.Time) {
	hasMoved := !m.Head.Equal(p.Head)
	if hasMoved {
		p.moved = now
		p.restarted = false
	}

	isFirstQuery := m.Query && (!p.Query || p.restored)
	hasRestarted := isFirstQuery && !p.restarted
	p.restarted = p.restarted || hasRestarted

	waitsForThird := m.WaitsFor != "" && m.WaitsFor != self
	if hasMoved || hasRestarted || waitsForThird {
		p.active = latest(p.active, now)
	}
	if !m.Active.IsZero() {
		p.active = latest(p.active, now.Add(m.Active.Sub(m.Sent)))
	}

	p.Message = m
	p.lastSeen = now
	p.restored = false
}

// isSilent reports whether p has stopped sending the messages of a queue that is behind.
func (p *peer) isSilent(now time.Time) bool {
	return p.restored || now.Sub(p.lastSeen) >= 2*heartbeat
}

// isObsolete reports whether the state of p can be forgotten.
func (p *peer) isObsolete(now time.Time) bool {
	silence := now.Sub(p.lastSeen)
	isSettled := p.Items == 0 && (p.Head.IsZero() || !p.bypassed.IsZero())
	if isSettled {
		return silence > DefaultTimeout
	}
	return silence > silentBacklogTTL
}

// hasTimedOut reports whether p has been inactive for the timeout while this node reached the
// receiver.
func (p *peer) hasTimedOut(l Local, now time.Time) bool {
	if reached := l.lastSuccess(); reached.IsZero() || now.Sub(reached) > 2*probeInterval {
		return false
	}
	if now.Sub(latest(p.waited, p.active, l.lastFailure())) < l.PeerTimeout {
		return false
	}

	// Some receivers accept empty requests during an outage. Only a fresh failure of the peer shows
	// that no such outage has just ended.
	mayBeOutage := p.Failing && !p.Failed.IsZero() && !p.isSilent(now)
	isFresh := now.Sub(p.lastSeen)+p.Sent.Sub(p.Failed) < FreshFailure
	return !mayBeOutage || isFresh
}

// reviewBypass resumes the wait for p if p is active again, or if this node's own requests have
// only failed since the bypass, which means that the receiver is down.
func (p *peer) reviewBypass(l Local, now time.Time) {
	if p.bypassed.IsZero() {
		return
	}

	isDown := l.Accepted.Before(p.bypassed) && l.Failed.After(p.bypassed)
	if isDown || p.active.After(p.bypassed) {
		p.bypassed = time.Time{}
		p.waited = now
	}
}
