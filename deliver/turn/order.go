// Package turn decides whose turn it is where several nodes of a cluster have something
// that waits for the same receiver: what came first goes first, whichever node has it.
//
// A series that moves from one node to another has its older part in the log of the one and
// its newer part in that of the other. Receivers refuse what is much older than what they
// have. So after an outage the older part must not be overtaken by far:
//
//	a's head ├───────── may go ─────────┤ Ahead
//	                  b's head ├─── may go ────┤─ waits ──►
//	─────────────────────────────────────────────────────► when it came
//
// The head of a node is when the oldest came that waits in its log. Each node that is behind
// tells it to the others, and sends nothing that came more than Ahead after the head of
// another. When something moves, the old owner has written down what it has before the new
// one begins. So the order in which things came is that of each series, also of one that was
// read again from long ago.
//
// An Order is what one node knows of the others, for one log. It is told what happened, and
// says what to do next; it reads no clock and sends nothing.
//
// Invariant: the node with the first head of all waits for nobody.
// Invariant: a peer is waited for only while it catches up, or while the receiver takes
// nothing from this node either.
// Invariant: an Order is used by one goroutine at a time.
//
// Deprecated: nodes order their backlogs with an internal package, which also reads and writes Word.
package turn

import "time"

const (
	// peerTTL is how long a peer counts after its last word: it may be starting again, with
	// what it had.
	peerTTL = 2 * time.Minute

	// startupDelay is how long a process waits at first with what one before it has left: the
	// others have to say where they are.
	startupDelay = 10 * time.Second

	// announceInterval is the time between two words of a node that does not get on.
	announceInterval = 5 * time.Second

	// stallTimeout is how long a peer that is waited for may not get on before the receiver is
	// asked whether it answers, and probeInterval the time between two such questions.
	stallTimeout  = 30 * time.Second
	probeInterval = 30 * time.Second
)

// An Order is what a node knows of the others. Begun and Window are set before its use.
type Order struct {
	// Begun is when this process began to deliver.
	Begun time.Time

	// Window is how much older than the newest of its series something may be for the
	// receiver; 0: it does not matter, and nobody is waited for.
	Window time.Duration

	// Patience is how long a peer that does not catch up is waited for, while the receiver
	// answers.
	Patience time.Duration

	peers         map[string]*peer
	probedAt      time.Time // when the receiver was asked last
	announcedAt   time.Time // when the others were told last
	announcedHead time.Time // what they were told; zero: nothing waits
}

// A peer is a node that is behind.
type peer struct {
	head       time.Time
	receivedAt time.Time     // when it said so
	lag        time.Duration // how far it was behind at best, since it is waited for
	progressAt time.Time     // when that was
	skipped    bool          // it does not catch up, and is not waited for before it has
}

// maxLead is how much later than the head of another node something may have come. It leaves
// room for what was read late.
func (o *Order) maxLead() time.Duration { return o.Window / 4 }

// announceThreshold is from how old a head on the others are told of it.
func (o *Order) announceThreshold() time.Duration { return o.Window / 12 }

// Hear notes what a peer has said: when the oldest came that waits there; zero: nothing waits
// for long.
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
	p.head, p.receivedAt = head, now
	lag := now.Sub(head)
	if p.progressAt.IsZero() || lag < p.lag {
		p.lag, p.progressAt = lag, now
	}
	if lag < o.maxLead() {
		p.skipped = false
	}
}

// Peers returns who has said something.
func (o *Order) Peers() (names []string) {
	for name := range o.peers {
		names = append(names, name)
	}
	return names
}

// A Step is what to do next.
type Step struct {
	Until  time.Time // what came later waits; zero: nothing does
	For    string    // the peer that is waited for; empty: this node does not wait
	Tell   bool      // tell the others the head; if Behind is false, that nothing waits for long
	Behind bool
	Ask    bool // ask whether the receiver answers, and say so by Answered
}

// Look returns what to do next. head is when the oldest came that waits here; zero: nothing does.
func (o *Order) Look(head, now time.Time) (s Step) {
	o.planAnnouncement(&s, head, now)
	if o.Window <= 0 {
		return s
	}
	if !head.IsZero() && head.Before(o.Begun.Add(-o.announceThreshold())) && now.Before(o.Begun.Add(startupDelay)) {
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
	for name, p := range o.peers { // who is not the first may itself be waiting
		if name != s.For {
			p.resetProgress(now)
		}
	}
	return s
}

// mustWait reports whether what came at head waits for a peer.
func (o *Order) mustWait(head time.Time, p *peer) bool { return head.After(p.head.Add(o.maxLead())) }

// findOldestPeer returns the peer with the first head; empty: nobody is waited for.
func (o *Order) findOldestPeer() (name string) {
	for n, p := range o.peers {
		if !p.skipped && (name == "" || p.head.Before(o.peers[name].head)) {
			name = n
		}
	}
	return name
}

// planAnnouncement decides whether the others are to hear from this node: now and then while it is
// behind, at once when it has come far, and once when it has caught up.
func (o *Order) planAnnouncement(s *Step, head, now time.Time) {
	s.Behind = o.Window > 0 && !head.IsZero() && now.Sub(head) > o.announceThreshold()
	switch {
	case !s.Behind:
		s.Tell = !o.announcedHead.IsZero()
		head = time.Time{}
	default:
		s.Tell = now.Sub(o.announcedAt) >= announceInterval || head.Sub(o.announcedHead).Abs() > o.maxLead()/3
	}
	if s.Tell {
		o.announcedAt, o.announcedHead = now, head
	}
}

// Answered notes whether the receiver answers requests of this node. If it does not, nobody
// is to blame for standing still.
func (o *Order) Answered(healthy bool, now time.Time) {
	if healthy {
		return
	}
	for _, p := range o.peers {
		p.resetProgress(now)
	}
}

// resetProgress begins anew to watch whether a peer catches up.
func (p *peer) resetProgress(now time.Time) { p.lag, p.progressAt = p.receivedAt.Sub(p.head), now }
