// Package turn orders delivery when several nodes of a cluster have a backlog for the same
// receiver: the oldest data is sent first, whichever node has it.
//
// A series that moves between nodes has its older part in the previous owner's queue and its newer
// part in the new owner's. Receivers reject data that is much older than their newest. So after an
// outage the older part must not be overtaken by far:
//
//	a's head ├───────── may go ─────────┤ maxLead
//	                  b's head ├─── may go ────┤─ waits ──►
//	─────────────────────────────────────────────────────► write time
//
// The head of a node is the write time of the oldest record in its queue. Each node that is behind
// announces its head, and sends no record that was written more than maxLead after the head of a
// peer. In a handover, the previous owner writes its data before the new one starts. So write times
// follow the order of each series, even if old data is read again.
//
// An Order holds one node's state of its peers, for one queue. It is a state machine that receives
// events and returns the next step; it reads no clock and does no I/O.
//
// Invariant: the node with the oldest head never waits for a peer.
//
// Invariant: a node waits for a peer only while that peer catches up, or while the receiver fails
// for this node too.
//
// Invariant: an Order is used by one goroutine at a time.
//
// Deprecated: nodes order their backlogs with an internal package, which also reads and writes Word.
package turn

import "time"

const (
	// peerTTL is how long a peer counts after its last message. It may be restarting with its
	// backlog.
	peerTTL = 2 * time.Minute

	// startupDelay is how long a new process holds back an inherited backlog, so that the peers can
	// announce their heads.
	startupDelay = 10 * time.Second

	// announceInterval is the time between two messages of a node that makes no progress.
	announceInterval = 5 * time.Second

	// stallTimeout is how long an awaited peer may make no progress before the receiver is probed.
	// probeInterval is the time between two probes.
	stallTimeout  = 30 * time.Second
	probeInterval = 30 * time.Second
)

// An Order tracks the heads of a node's peers. Begun and Window must be set before use.
type Order struct {
	// Begun is when this process began to deliver.
	Begun time.Time

	// Window is the receiver's out-of-order time window. If it is 0, order does not matter and the
	// node never waits.
	Window time.Duration

	// Patience is how long to wait for a peer that does not catch up while the receiver is healthy.
	Patience time.Duration

	peers         map[string]*peer
	probedAt      time.Time // time of the last probe of the receiver
	announcedAt   time.Time // time of the last announcement
	announcedHead time.Time // zero: no backlog
}

// A peer is a node that is behind.
type peer struct {
	head       time.Time
	receivedAt time.Time     // when head was received
	lag        time.Duration // the smallest lag since this node started to wait for the peer
	progressAt time.Time     // when lag was set
	skipped    bool          // the peer has stalled, and is ignored until it has caught up
}

// maxLead returns how far past the head of a peer this node may send. It leaves a margin for data
// that was read late.
func (o *Order) maxLead() time.Duration { return o.Window / 4 }

// announceThreshold returns the age from which a head is announced.
func (o *Order) announceThreshold() time.Duration { return o.Window / 12 }

// Hear records the head that a peer has announced. A zero head means that the peer has no
// significant backlog.
func (o *Order) Hear(name string, head, now time.Time) {
	if head.IsZero() {
		delete(o.peers, name)
		return
	}

	p := o.peers[name]
	if p == nil {
		if o.peers == nil {
			o.peers = map[string]*peer{}
		}
		p = &peer{}
		o.peers[name] = p
	}
	p.head = head
	p.receivedAt = now

	lag := now.Sub(head)
	if p.progressAt.IsZero() || lag < p.lag {
		p.lag = lag
		p.progressAt = now
	}
	if lag < o.maxLead() {
		p.skipped = false
	}
}

// Peers returns the names of the peers that have announced a backlog.
func (o *Order) Peers() (names []string) {
	for name := range o.peers {
		names = append(names, name)
	}
	return names
}

// A Step holds the caller's next actions.
type Step struct {
	Until  time.Time // hold back records written after this time; zero: none
	For    string    // the peer that is waited for; empty: this node does not wait
	Tell   bool      // announce the head, or the end of the backlog if Behind is false
	Behind bool
	Ask    bool // probe the receiver and pass the result to Answered
}

// Look returns the next step. head is the write time of the oldest local record, or zero if there
// is none.
func (o *Order) Look(head, now time.Time) (s Step) {
	o.planAnnouncement(&s, head, now)
	if o.Window <= 0 {
		return s
	}

	// An inherited backlog waits until the peers have had time to announce their heads.
	isInherited := !head.IsZero() && head.Before(o.Begun.Add(-o.announceThreshold()))
	if isInherited && now.Before(o.Begun.Add(startupDelay)) {
		s.Until = head.Add(-time.Millisecond)
		return s
	}

	for name, p := range o.peers {
		if now.Sub(p.receivedAt) > peerTTL {
			delete(o.peers, name)
		}
	}

	first := o.findOldestPeer()
	if p := o.peers[first]; p != nil && o.mustWait(head, p) && now.Sub(p.progressAt) >= o.Patience {
		p.skipped = true
		first = o.findOldestPeer()
	}

	if p := o.peers[first]; p != nil {
		s.Until = p.head.Add(o.maxLead())
		if o.mustWait(head, p) {
			s.For = first
			s.Ask = now.Sub(p.progressAt) >= stallTimeout && now.Sub(o.probedAt) >= probeInterval
		}
	}
	if s.Ask {
		o.probedAt = now
	}

	for name, p := range o.peers { // the other peers may be waiting themselves
		if name != s.For {
			p.resetProgress(now)
		}
	}
	return s
}

// mustWait reports whether a record written at head must wait for p.
func (o *Order) mustWait(head time.Time, p *peer) bool { return head.After(p.head.Add(o.maxLead())) }

// findOldestPeer returns the peer with the oldest head that is not skipped, or "".
func (o *Order) findOldestPeer() (name string) {
	for n, p := range o.peers {
		isOldest := name == "" || p.head.Before(o.peers[name].head)
		if !p.skipped && isOldest {
			name = n
		}
	}
	return name
}

// planAnnouncement decides whether to announce the head: periodically while this node is behind, at
// once when the head has moved far, and once when the node has caught up.
func (o *Order) planAnnouncement(s *Step, head, now time.Time) {
	s.Behind = o.Window > 0 && !head.IsZero() && now.Sub(head) > o.announceThreshold()
	if s.Behind {
		hasMovedFar := head.Sub(o.announcedHead).Abs() > o.maxLead()/3
		s.Tell = now.Sub(o.announcedAt) >= announceInterval || hasMovedFar
	} else {
		s.Tell = !o.announcedHead.IsZero()
		head = time.Time{}
	}

	if s.Tell {
		o.announcedAt = now
		o.announcedHead = head
	}
}

// Answered records whether the receiver responds to this node. If it does not, no peer counts as
// stalled.
func (o *Order) Answered(healthy bool, now time.Time) {
	if healthy {
		return
	}
	for _, p := range o.peers {
		p.resetProgress(now)
	}
}

// resetProgress restarts the measurement of the peer's progress.
func (p *peer) resetProgress(now time.Time) {
	p.lag = p.receivedAt.Sub(p.head)
	p.progressAt = now
}
