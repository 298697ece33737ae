package order

import "time"

// FreshFailure is the age of a failure up to which other queues may begin to bypass the failing
// one. If an outage has ended since the failure, their newer data overtakes its older data.
const FreshFailure = 200 * time.Millisecond

// contactTTL is the time for which a successful request shows that the receiver is reachable. It spans
// one failed probe.
const contactTTL = 2 * probeInterval

// outageProbes is the number of consecutive failed probes that indicates an outage. Two may fail by chance.
const outageProbes = 3

const (
	maxSlowdown    = 2                          // of a starved peer; one that merely keeps its lag must not lose its backlog
	minStarvedWait = yieldAfter + 2*time.Second // leaves it the time to yield its backlog
)

// A peer is the latest state of another node. The times outside Message are of the local clock.
type peer struct {
	Message
	lastSeen time.Time
	restored bool // the message was received by an earlier process

	moved     time.Time // when its head last changed
	active    time.Time // its latest activity, or the end of a wait that the receiver has asked for
	keptPace  time.Time // when it last delivered at least half as fast as it had collected, or the end of its Retry-After
	isStarved bool      // it has a backlog and is paused repeatedly, unlike this node
	restarted bool      // it has restarted at this head; further restarts are no activity

	waited   time.Time     // start of the wait for it
	idle     time.Duration // part of that wait, since its last activity, in which the receiver was reachable
	awaited  time.Time     // when it last held back this queue
	bypassed time.Time     // when it timed out; zero: it has not
	reached  time.Time     // when it first reported a contact during this node's stall
}

// recordMessage replaces the state of p. self is the name of this node.
func (p *peer) recordMessage(m Message, self string, now time.Time) {
	hasMoved := !m.Head.Equal(p.Head)
	if hasMoved && m.Head.Sub(p.Head) >= now.Sub(p.moved)/maxSlowdown {
		p.keptPace = now
	}
	if hasMoved {
		p.moved = now
		p.restarted = false
	}

	// Only one restart counts at each head, or a node in a crash loop would hold back the cluster for ever.
	isFirstQuery := m.isStartupQuery() && (!p.isStartupQuery() || p.restored)
	hasRestarted := isFirstQuery && !p.restarted
	p.restarted = p.restarted || hasRestarted

	// A peer that waits for a third node is not at fault, and applies the timeout to that node itself.
	waitsForThird := m.WaitsFor != "" && m.WaitsFor != self
	if hasMoved || hasRestarted || waitsForThird {
		p.active = latest(p.active, now)
	}
	if !m.Active.IsZero() {
		// Only the difference between the peer's times is used, so the skew of its clock has no effect.
		p.active = latest(p.active, now.Add(m.Active.Sub(m.Sent)))
	}

	// A wait that the receiver has asked for is not the slowness of the peer.
	if m.Active.After(m.Sent) {
		p.keptPace = p.active
	}

	p.Message = m
	p.lastSeen = now
	p.restored = false
}

// findBindingHead returns the head for which this node waits. That of an unmoved backlog is beyond the barriers,
// unless there was a change that its node may not know of, such as its own crash.
func (p *peer) findBindingHead(l Local) time.Time {
	if !p.IsUnmoved || p.Sent.Sub(l.Changed) < noticeTime {
		return p.Head
	}

	// The head also limits how far this node may be ahead within the window.
	advance := min(l.Changed.Add(barrierSpan).Sub(p.Head), l.Window/4)
	return p.Head.Add(max(advance, 0))
}

// findReportTime returns the time of the latest message of p. A split or a pause of this node may have held it up.
func (p *peer) findReportTime() time.Time {
	if !p.Sent.IsZero() && p.lastSeen.Sub(p.Sent) > heartbeat {
		return p.Sent
	}
	return p.lastSeen
}

// isSilent reports whether p has stopped sending the messages of a queue that is behind.
func (p *peer) isSilent(now time.Time) bool {
	// The limit exceeds one heartbeat, so that a late message does not make the peer dead.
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

// isDead reports whether p has fallen silent without a clean stop.
func (p *peer) isDead(now time.Time) bool { return p.isSilent(now) && !p.Stopped }

// restartWait makes the wait for p begin now.
func (p *peer) restartWait(now time.Time) {
	p.waited = now
	p.idle = 0
}

// countIdleTime adds the time since the last review to p.idle if the receiver was reachable. An outage
// pauses the count. It resets only a count that has just begun, or one failed request a minute would prolong
// the wait for ever.
func (p *peer) countIdleTime(l Local, reviewed, now time.Time) {
	if now.Sub(latest(l.Accepted, l.ProbeOK)) <= contactTTL {
		p.idle += now.Sub(reviewed)
	}
	p.idle = max(0, min(p.idle, now.Sub(p.findIdleStart(l))))

	// The start of an outage was counted before it was noticed, and would use up the short wait for a dead peer.
	if l.ProbeFailures >= outageProbes && p.idle <= contactTTL {
		p.idle = 0
	}
}

// isOutpaced reports whether p is slow by its own fault. A slow receiver would delay this node too.
func (p *peer) isOutpaced(l Local) bool { return p.isStarved && !l.Latest.toQuick().IsZero() }

// findIdleStart returns the time since which the wait for p has been in vain.
func (p *peer) findIdleStart(l Local) time.Time {
	if p.isOutpaced(l) {
		return latest(p.waited, p.keptPace)
	}
	return latest(p.waited, p.active)
}

// findTimeout returns how long to wait for p. The wait delays the data of all nodes, so for a node that
// may never return or catch up it is no longer than the period of data that it could save.
func (p *peer) findTimeout(l Local, now time.Time) time.Duration {
	switch {
	case p.isOutpaced(l):
		// It needs over twice that period, so a full wait would save nothing. A quarter tolerates brief stalls.
		return min(l.PeerTimeout, max(p.findIdleStart(l).Sub(p.Head)/4, minStarvedWait))
	case p.isDead(now):
		return min(l.PeerTimeout, p.findReportTime().Sub(p.Head))
	}
	return l.PeerTimeout
}

// hasTimedOut reports whether p has been inactive for its timeout while this node reached the
// receiver.
func (p *peer) hasTimedOut(l Local, now time.Time) bool {
	if now.Sub(l.lastSuccess()) > contactTTL || p.idle < p.findTimeout(l, now) {
		return false
	}

	// Some receivers accept empty requests during an outage. Only a fresh failure of the peer shows
	// that no such outage has just ended.
	mayBeOutage := p.Failing && !p.Failed.IsZero() && !p.isSilent(now)
	isFresh := now.Sub(p.lastSeen)+p.Sent.Sub(p.Failed) < FreshFailure
	return !mayBeOutage || isFresh
}

// reviewBypass resumes the wait for p if p is active again, or if this node's own requests have
// only failed since the bypass, which means that the receiver is down. A silent peer gets no second
// wait for that reason, because the receiver was not the cause of its silence.
func (p *peer) reviewBypass(l Local, now time.Time) {
	if p.bypassed.IsZero() {
		return
	}

	isDown := l.Accepted.Before(p.bypassed) && l.Failed.After(p.bypassed)
	mayRecover := isDown && !p.isSilent(now)
	isActiveAgain := p.active.After(p.bypassed) && !p.isStarved && !p.isSilent(now)
	if mayRecover || isActiveAgain {
		p.bypassed = time.Time{}
		p.restartWait(now)
	}
}
