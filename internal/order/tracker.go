package order

import (
	"cmp"
	"maps"
	"slices"
	"time"
)

const (
	// behindAfter is the age of a head from which it is announced. With the time between two
	// updates it must stay below the 5 s for which a new owner holds its first samples.
	behindAfter = 2 * time.Second

	// stalledAfter is the time without progress from which a queue looks for another route.
	stalledAfter = 5 * time.Second

	// startupWait is the longest time that an inherited backlog waits for the heads of the peers.
	startupWait = 5 * time.Second

	// peerExpiry is how long a silent peer is still considered. It may restart with its queue
	// intact.
	peerExpiry = 2 * time.Minute

	// silentBacklogTTL is the time for which the last backlog of a silent peer is reported.
	silentBacklogTTL = 24 * time.Hour

	// successorHeadTTL is how long a head that a peer announces for its successor is valid.
	successorHeadTTL = 2 * time.Second

	// blockedFactor multiplies the timeout of a peer that waits for a third node; see peer.blocked.
	blockedFactor = 8

	// outageFactor multiplies the timeout while the receiver may be down although it accepts
	// probes. Bypassing the peer then risks its samples, if the outage has just ended.
	outageFactor = 45
)

// A Policy describes the ordering that the receiver of a queue requires. The zero Policy never
// waits.
type Policy struct {
	// Strict is true if the receiver rejects samples that are older than the newest of their series.
	Strict bool

	// Window is how much older than the newest data an item may be; 0: any age and any order.
	Window time.Duration

	// PeerTimeout is how long to wait for a peer without progress while the receiver is reachable.
	PeerTimeout time.Duration
}

// ForSamples returns the Policy for a receiver of samples with the given window. Its timeout keeps
// the delay caused by an unhealthy node below 30 s, including the 5 s for which a new owner holds
// samples.
func ForSamples(window time.Duration) Policy {
	return Policy{Strict: window > 0, Window: window, PeerTimeout: 20 * time.Second}
}

// Local is the state of the queue on this node, including the backlogs that it holds for others.
type Local struct {
	Policy
	Peers        []string
	Head         time.Time // zero: the queue is empty
	Items, Bytes int64
	HeldBack     bool // the oldest record waits because of the last Plan
	MayRelay     bool
	Relaying     bool
	Contact
}

// A Plan holds the caller's actions and limits until the next Update.
type Plan struct {
	// Head is the oldest relevant head of the peers; zero: none. See Policy.ComputeLimits.
	Head      time.Time
	Listening bool   // the heads of the peers are not known yet, so no data may be sent
	WaitsFor  string // the peer that holds back this queue
	Bypassed  string // a peer that has just timed out

	Message Message  // without Queue
	SendTo  []string // the recipients of Message

	Probe bool     // send an empty request to the receiver
	Retry bool     // end the backoff, because the receiver is reachable
	Relay []string // peers to send through, the best first; none: send directly
	Busy  bool     // the next Update should follow soon
}

// ComputeLimits returns the latest barrier and the latest write time that may be sent while another
// queue has the given head. A zero time means no limit.
func (p Policy) ComputeLimits(head time.Time) (barrier, written time.Time) {
	if head.IsZero() || p.Window <= 0 {
		return time.Time{}, time.Time{}
	}
	if p.Strict {
		barrier = head
	}
	return barrier, head.Add(p.Window / 4) // the rest is a margin for items that were read late
}

// A Tracker holds the state of one queue on all nodes, as seen by one node. It is not safe for
// concurrent use.
type Tracker struct {
	self       string
	started    time.Time
	peers      map[string]*peer
	successors map[string]successorHead

	head     time.Time // of the last Update
	advanced time.Time // when the head last changed or had to wait
	probed   time.Time
	retried  time.Time
	resumed  bool // a peer has begun to advance since the last Update

	announcer
}

// A peer is the latest state of another node.
type peer struct {
	Message
	lastSeen time.Time

	moved        time.Time // when its head last changed
	checkpoint   time.Time // its head when it last proved progress
	waited       time.Time // start of the wait for its next proof
	bypassed     time.Time // when it timed out; zero: it has not
	bypassedHead time.Time // its head then
	reached      time.Time // when it first reported a contact during this node's stall

	// The timeout is reset when a peer reports one of these reasons for its lack of progress.
	blocked   time.Time // when it last waited for a third node
	failing   time.Time // when it last reported failures that may be an outage
	restarted bool      // it has restarted at this head; further restarts do not reset the timeout
}

type successorHead struct{ head, expires time.Time }

// NewTracker returns the Tracker of the node self, whose queue was opened now.
func NewTracker(self string, now time.Time) *Tracker {
	return &Tracker{self: self, started: now, advanced: now, peers: map[string]*peer{}, successors: map[string]successorHead{}}
}

// Receive records a message of a peer.
func (t *Tracker) Receive(from string, m Message, now time.Time) {
	p := t.peers[from]
	if p == nil {
		p = &peer{}
		t.peers[from] = p
	}
	if m.Successor != "" && m.Successor != t.self && !m.SuccessorHead.IsZero() {
		t.successors[m.Successor] = successorHead{m.SuccessorHead, now.Add(successorHeadTTL)}
	}
	if !m.Sent.IsZero() && m.Sent.Before(p.Sent) && now.Sub(p.lastSeen) < 2*heartbeat {
		return // a newer message has already arrived
	}
	// Queries in quick succession get one reply, or two new nodes would never stop replying.
	query := m.Query && (!p.Query || now.Sub(p.lastSeen) >= time.Second)
	if query || m.Stalled || m.isWaitingFor(t.self) {
		t.addReply(from, query)
	}
	if advanced := !p.Head.IsZero() && (m.Head.IsZero() || m.Head.After(p.Head)); advanced {
		t.resumed = t.resumed || now.Sub(p.moved) >= behindAfter
	}
	if m.WaitsFor != "" && m.WaitsFor != t.self {
		p.blocked = now
	}
	p.recordMessage(m, now)
}

func (p *peer) recordMessage(m Message, now time.Time) {
	if !m.Head.Equal(p.Head) {
		p.moved, p.restarted = now, false
	}
	// Only a new process sends queries.
	restarted := m.Query && !p.Query && !p.restarted
	p.restarted = p.restarted || restarted
	if m.Head.IsZero() || p.Head.IsZero() || restarted {
		p.checkpoint, p.waited, p.bypassed = m.Head, now, time.Time{}
	}
	p.Message, p.lastSeen = m, now
}

// Update returns the plan for the state of the local queue.
func (t *Tracker) Update(l Local, now time.Time) (plan Plan) {
	if !l.Head.Equal(t.head) && !l.Relaying || l.HeldBack || l.Head.IsZero() && !l.Relaying {
		t.advanced = now
	}
	t.head = l.Head
	stalled := l.MayRelay && (l.Relaying || now.Sub(t.advanced) >= stalledAfter)
	maps.DeleteFunc(t.successors, func(_ string, h successorHead) bool { return now.After(h.expires) })
	maps.DeleteFunc(t.peers, func(_ string, p *peer) bool {
		return now.Sub(p.lastSeen) > silentBacklogTTL || now.Sub(p.lastSeen) > peerExpiry && p.Items == 0
	})
	if l.Window > 0 {
		plan.Listening = t.isListening(l, now)
		plan.Head, plan.WaitsFor = t.findOldestHead(l, now)
		for name, p := range t.peers {
			if p.bypassed.Equal(now) {
				plan.Bypassed = name
			}
		}
	}
	t.planRoute(&plan, l, stalled, now)
	plan.Message = t.composeMessage(l, plan.WaitsFor, stalled, now)
	plan.SendTo = t.listRecipients(plan.Message, l, now)
	plan.Busy = plan.Listening || l.Strict && l.Window > 0 && (!plan.Message.Head.IsZero() && !stalled || len(t.successors) > 0)
	return plan
}

// isListening reports whether a backlog from before the start must wait for the peers' heads.
func (t *Tracker) isListening(l Local, now time.Time) bool {
	inherited := t.started
	if !l.Strict {
		inherited = inherited.Add(-l.Window / 12)
	}
	if l.Head.IsZero() || !l.Head.Before(inherited) || now.Sub(t.started) >= startupWait {
		return false
	}
	return len(l.Peers) == 0 || slices.ContainsFunc(l.Peers, func(name string) bool { return t.peers[name] == nil })
}

// findOldestHead returns the oldest relevant head, and its peer if that holds back the queue. It
// bypasses the peer if it has timed out.
func (t *Tracker) findOldestHead(l Local, now time.Time) (head time.Time, waitsFor string) {
	accepted := l.findProbeResult(now) == ProbeAccepted
	for _, p := range t.peers {
		// A receiver that rejects only the peer's probes is not down.
		if p.Failing && (p.Probe != ProbeRejected || !accepted) {
			p.failing = p.lastSeen
		}
		p.reviewBypass(l, now)
	}
	name, first := t.findFirstPeer(now)
	blocks := first != nil && l.HeldBack && first.Head.Before(l.Head)
	hasBypassed := blocks && first.hasTimedOut(l, now)
	if hasBypassed {
		first.bypassed, first.bypassedHead = now, first.Head
		name, first = t.findFirstPeer(now)
		blocks = false
	}
	for _, p := range t.peers {
		// Other peers may themselves be waiting, unless they are silent.
		isAwaited := blocks && p == first || (blocks || hasBypassed) && now.Sub(p.lastSeen) >= 2*heartbeat
		if !isAwaited {
			p.checkpoint, p.waited = p.Head, now
		}
	}
	if first != nil {
		head = first.Head
	}
	for _, h := range t.successors {
		if head.IsZero() || h.head.Before(head) {
			head = h.head
		}
	}
	if blocks {
		waitsFor = name
	}
	return head, waitsFor
}

// reviewBypass stops bypassing p if all later requests have failed, which means that the receiver
// is down, or if p has recovered and has almost caught up with the local queue.
func (p *peer) reviewBypass(l Local, now time.Time) {
	if p.bypassed.IsZero() {
		return
	}
	down := l.Accepted.Before(p.bypassed) && l.Failed.After(p.bypassed)
	recovered := p.Head.Sub(p.bypassedHead) >= l.PeerTimeout/2 && cmp.Or(l.Head, now).Sub(p.Head) < l.PeerTimeout/2
	if down || recovered {
		p.bypassed, p.waited = time.Time{}, now
	}
}

// findFirstPeer returns the peer with the oldest head, or nil. It skips bypassed and expired peers.
func (t *Tracker) findFirstPeer(now time.Time) (name string, first *peer) {
	for n, p := range t.peers {
		if p.Head.IsZero() || !p.bypassed.IsZero() || now.Sub(p.lastSeen) > peerExpiry {
			continue
		}
		if first == nil || cmp.Or(p.Head.Compare(first.Head), cmp.Compare(n, name)) < 0 {
			name, first = n, p
		}
	}
	return name, first
}

// hasTimedOut reports whether p has held back the local queue for too long. A peer proves
// progress by advancing its head at half the speed of the clock.
func (p *peer) hasTimedOut(l Local, now time.Time) bool {
	if p.Head.Sub(p.checkpoint) >= l.PeerTimeout/2 {
		p.checkpoint, p.waited = p.Head, now
	}
	if reached := l.lastSuccess(); reached.IsZero() || now.Sub(reached) > 2*probeInterval {
		return false
	}
	since, extended, longest := latest(p.waited, l.lastFailure()), p.blocked, blockedFactor*l.PeerTimeout
	if l.Accepted.Sub(p.moved) < stalledAfter {
		// Some receivers accept empty requests during an outage, and no data proves otherwise.
		if extended = latest(extended, p.failing); p.failing.After(since) {
			longest = outageFactor * l.PeerTimeout
		}
	}
	return now.Sub(latest(since, extended)) >= l.PeerTimeout || now.Sub(since) >= longest
}

// A Backlog is the last known backlog of a peer.
type Backlog struct {
	Node             string
	Oldest, LastSeen time.Time
	Items, Bytes     int64
}

// ListSilent returns the backlogs of the peers that have stopped reporting them, by name.
func (t *Tracker) ListSilent(now time.Time) (list []Backlog) {
	for _, name := range slices.Sorted(maps.Keys(t.peers)) {
		if p := t.peers[name]; p.Items > 0 && now.Sub(p.lastSeen) > 2*heartbeat {
			list = append(list, Backlog{name, p.Oldest, p.lastSeen, p.Items, p.Bytes})
		}
	}
	return list
}
