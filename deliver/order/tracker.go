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

	// overloadedDelay is the age up to which a head is not announced in an overloaded cluster, unless the
	// receiver fails. Each announcement would make further queues late. The price is that the receiver may
	// reject the last samples of a target that moves.
	overloadedDelay = 30 * time.Second

	// stalledAfter is the time without progress from which a queue looks for another route. With a much
	// shorter time, one slow or retried request would make the peers probe the receiver.
	stalledAfter = 5 * time.Second

	// startupWait is the longest time that an inherited backlog waits for the heads of the peers. It allows
	// for repeated queries, and bounds the delay that a silent peer causes.
	startupWait = 5 * time.Second

	// silentBacklogTTL is the time for which the last backlog of a silent peer is reported. An operator gets a
	// day to recover the data, and a removed node is not reported forever.
	silentBacklogTTL = 24 * time.Hour

	// successorHeadTTL is how long a head that a peer announces for its successor is valid. It only bridges
	// the time until the successor's own message, and a longer time would block queues after the delivery.
	successorHeadTTL = 2 * time.Second
)

// DefaultTimeout is the default of Policy.PeerTimeout. It is enough for a restart.
const DefaultTimeout = 2 * time.Minute

// A Policy describes the ordering that the receiver of a queue requires. The zero Policy never
// waits.
type Policy struct {
	// Strict is true if the receiver rejects samples that are older than the newest of their series.
	Strict bool

	// Window is how much older than the newest data an item may be; 0: any age and any order.
	Window time.Duration

	// PeerTimeout is how long to wait for an inactive peer while the receiver is reachable.
	PeerTimeout time.Duration
}

// ForSamples returns the Policy for a receiver of samples with the given window.
func ForSamples(window time.Duration) Policy {
	return Policy{Strict: window > 0, Window: window, PeerTimeout: DefaultTimeout}
}

// Local is the state of the queue on this node, including the backlogs that it holds for others.
type Local struct {
	Policy
	Peers        []string
	Starved      []string  // the nodes that are paused repeatedly; may include this one
	Head         time.Time // zero: the queue is empty
	Changed      time.Time // see Barriers.FindChange
	Items, Bytes int64
	HeldBack     bool // the oldest record waits because of the last Plan
	MayRelay     bool
	Relaying     bool
	IsCutOff     bool // the records wait in other queues, all of which fail
	IsOverloaded bool // the cluster is large, and its nodes are being paused
	HasGuests    bool // some records are of another node
	IsUnmoved    bool // see Barriers.FindChange
	UsesDeputies bool // see MaxDirectPeers; all peers must have the queue
	Latest       Response
	Contact

	// Active is when the receiver last accepted a request of the queue that has the head. While
	// the receiver tells that queue to wait, it is the end of the wait.
	Active time.Time
}

// allowForOverload returns the delay that is worth a message to the peers, given the usual one.
func (l *Local) allowForOverload(usual time.Duration) time.Duration {
	if l.IsOverloaded && !l.Failed.After(l.Accepted) {
		return overloadedDelay
	}
	return usual
}

// A Plan holds the caller's actions and limits until the next Update.
type Plan struct {
	// Head is the oldest relevant head of the peers; zero: none. See Policy.ComputeLimits.
	Head      time.Time
	Listening bool   // the heads of the peers are not known yet, so no data may be sent
	WaitsFor  string // the peer that holds back this queue
	Bypassed  string // a peer that has just timed out

	Lost []Backlog // that were found to be lost since the last Update

	Message Message  // without Queue
	SendTo  []string // the recipients of Message

	Probe bool     // send an empty request to the receiver
	Retry bool     // end the backoff, because the receiver is reachable
	Relay []string // peers to send through, the best first; none: send directly
	Yield []string // peers to hand the present backlog to, the best first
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
	isNew      bool // this process has created the queue
	peers      map[string]*peer
	successors map[string]successorHead

	clusterStarted time.Time // see Message.ClusterStarted
	restoredNames  []string  // includes all restored peers, so that a message costs no search of peers

	head     time.Time // of the last Update
	advanced time.Time // when the head last changed or had to wait
	reviewed time.Time // of the last reviewPeers
	probed   time.Time
	retried  time.Time
	resumed  bool // a peer has begun to advance since the last Update

	losses
	announcer
	deputyState
}

type successorHead struct{ head, expires time.Time }

// NewTracker returns the Tracker of the node self, whose queue was opened now.
func NewTracker(self string, now time.Time) *Tracker {
	return &Tracker{
		self:           self,
		started:        now,
		clusterStarted: now,
		advanced:       now,
		reviewed:       now,
		peers:          map[string]*peer{},
		successors:     map[string]successorHead{},
		knowsDeputies:  map[string]bool{},
	}
}

// MarkCreated records that the queue did not exist before this process.
func (t *Tracker) MarkCreated() { t.isNew = true }

// Receive records a message of a peer.
func (t *Tracker) Receive(from string, m Message, now time.Time) {
	p := t.peers[from]
	if p == nil {
		p = &peer{}
		t.peers[from] = p
	}

	// A handover is announced only once, so it counts even in a message that a later one has overtaken.
	if m.Successor != "" && m.Successor != t.self && !m.SuccessorHead.IsZero() {
		t.successors[m.Successor] = successorHead{m.SuccessorHead, now.Add(successorHeadTTL)}
	}

	// Messages may be reordered. After a silence any time is accepted, because the peer's
	// clock may have stepped back.
	isOlder := cmp.Or(m.Sent.Compare(p.Sent), m.Started.Compare(p.Started)) < 0
	isOvertaken := !m.Sent.IsZero() && isOlder && !p.isSilent(now)
	if isOvertaken {
		return
	}

	m = t.omitDelegated(from, m, now)

	// Queries in quick succession get one reply, or two new nodes would never stop replying.
	query := m.Query && (!p.Query || now.Sub(p.lastSeen) >= time.Second)
	if query || m.Stalled || m.isWaitingFor(t.self) {
		t.addReply(from, query)
	}

	hasAdvanced := !p.Head.IsZero() && (m.Head.IsZero() || m.Head.After(p.Head))
	if hasAdvanced {
		t.resumed = t.resumed || now.Sub(p.moved) >= behindAfter
	}

	// This compares m with the previous message, which recordMessage replaces.
	if p.hasLostBacklog(m) {
		t.recordLoss(p.toBacklog(from), now)
	}

	p.recordMessage(m, t.self, now)
	t.forgetOutdatedHeads(m)
}

// Update returns the plan for the state of the local queue.
func (t *Tracker) Update(l Local, now time.Time) (plan Plan) {
	// The head of a queue that relays or yields changes without any progress towards the receiver.
	hasMoved := l.Head.IsZero() || !l.Head.Equal(t.head)
	lacksRoute := l.Latest.IsFailure && l.ProbeFailures > 0
	isDelivering := hasMoved && !l.Relaying && !lacksRoute
	if (isDelivering || l.HeldBack) && !l.IsCutOff {
		t.advanced = now
	}
	t.head = l.Head
	stalled := l.MayRelay && (l.Relaying || now.Sub(t.advanced) >= l.allowForOverload(stalledAfter))

	maps.DeleteFunc(t.successors, func(_ string, h successorHead) bool { return now.After(h.expires) })
	maps.DeleteFunc(t.peers, func(_ string, p *peer) bool { return p.isObsolete(now) })
	t.forgetFormerPeers(l.Peers)
	plan.Lost = t.takeNewLosses()

	var bound time.Time
	var boundBy string
	if l.Window > 0 {
		plan.Listening = t.isListening(l, now)

		// The review comes first, so that a peer which times out now no longer limits this plan.
		plan.Bypassed = t.reviewPeers(l, now)
		plan.Head, boundBy = t.findOldestHead(l)
		plan.WaitsFor = t.findAwaited(l, now)
		if t.isDeputy() {
			bound = plan.Head
		}

		t.applyBounds(&plan, l, now)
		plan.Yield = t.planYield(l, now)
	}
	t.planRoute(&plan, l, stalled, now)

	plan.Message = t.composeMessage(l, plan.WaitsFor, stalled, now)
	if !bound.IsZero() {
		plan.Message.Bound = bound
		plan.Message.BoundBy = boundBy
	}
	if plan.Message.isNotable() {
		plan.Message.Deputies = t.chooseDeputies(l)
	}

	plan.SendTo = t.listRecipients(plan.Message, l, now)
	t.askSilentMembers(&plan, l, now)
	t.recordRecipients(plan.Message, plan.SendTo)

	isOrdered := l.Strict && l.Window > 0
	isCatchingUp := !plan.Message.Head.IsZero() && !stalled && !plan.Message.IsUnmoved
	hasMovingHead := isCatchingUp || len(t.successors) > 0 || !bound.Equal(t.spread.Bound)
	plan.Busy = plan.Listening || (isOrdered && hasMovingHead)
	return plan
}

// isListening reports whether a backlog from before the start must wait for the peers' heads.
func (t *Tracker) isListening(l Local, now time.Time) bool {
	inherited := t.started
	if !l.Strict {
		// A younger backlog is well within the quarter of the window by which a queue may be ahead.
		inherited = inherited.Add(-l.Window / 12)
	}

	if l.Head.IsZero() || !l.Head.Before(inherited) || now.Sub(t.started) >= startupWait {
		return false
	}

	isUnknown := func(name string) bool { return t.peers[name] == nil || t.peers[name].restored }

	// Just after the start, an empty list may mean that the node has not found its cluster yet.
	return len(l.Peers) == 0 || slices.ContainsFunc(l.Peers, isUnknown)
}

// reviewPeers applies the rule for waiting to each peer. It returns a peer that has just timed out.
func (t *Tracker) reviewPeers(l Local, now time.Time) (bypassed string) {
	awaited := t.findAwaited(l, now)
	if p := t.peers[awaited]; p != nil && l.Head.IsZero() && !p.Failed.IsZero() {
		// A deputy without data of its own sees an outage by the failures of the next queue.
		l.Failed = p.lastSeen.Add(p.Failed.Sub(p.Sent))
	}

	isFit := !l.IsOverloaded && !slices.Contains(l.Starved, t.self)
	for name, p := range t.peers {
		if name == awaited {
			p.awaited = now
		}
		p.isStarved = isFit && !p.Head.IsZero() && slices.Contains(l.Starved, name)
		p.reviewBypass(l, now)
		p.countIdleTime(l, t.reviewed, now)

		// The other peers may themselves be waiting, unless they are silent.
		isTimed := !p.Head.IsZero() && p.bypassed.IsZero() && (name == awaited || p.isSilent(now))
		switch {
		case !isTimed:
			p.restartWait(now)
		case p.hasTimedOut(l, now):
			p.bypassed = now
			bypassed = max(bypassed, name)
		}
	}

	t.reviewed = now
	return bypassed
}

// hasHead reports whether this node knows the head of a peer from that peer itself.
func (t *Tracker) hasHead(name string) bool {
	return name != "" && t.peers[name] != nil && !t.peers[name].Head.IsZero()
}

// findAwaited returns the peer with the oldest head if that holds back this queue, or one whose deputy this is.
func (t *Tracker) findAwaited(l Local, now time.Time) string {
	_, first := t.findOldestHead(l)
	if first == "" || (l.HeldBack && t.peers[first].Head.Before(l.Head)) {
		return first
	}

	for _, p := range t.peers {
		if p.isWaitingFor(first) && p.hasDeputy(t.self) && !p.isSilent(now) && l.Head.IsZero() {
			return first
		}
	}
	return ""
}

// findOldestHead returns the oldest head that is not bypassed, and the peer with the oldest one of its own.
func (t *Tracker) findOldestHead(l Local) (head time.Time, first string) {
	for name, p := range t.peers {
		if p.Head.IsZero() || !p.bypassed.IsZero() {
			continue
		}

		binding := p.findBindingHead(l)
		if head.IsZero() || cmp.Or(binding.Compare(head), cmp.Compare(name, first)) < 0 {
			first = name
			head = binding
		}
	}

	for _, h := range t.successors {
		if head.IsZero() || h.head.Before(head) {
			head = h.head
		}
	}
	return head, first
}
