package order

import (
	"cmp"
	"hash/fnv"
	"slices"
	"time"
)

// probeInterval is the time between the empty requests that test whether the receiver is reachable. Relaying
// needs two failed probes, so a longer interval delays it. A shorter one adds load to a failing receiver.
const probeInterval = 4 * time.Second

// planRoute decides about probes, retries and relaying.
func (t *Tracker) planRoute(plan *Plan, l Local, stalled bool, now time.Time) {
	t.planRelay(plan, l, stalled, now)

	peers := t.summarisePeers(now)
	t.planProbe(plan, l, peers, stalled, now)
	t.planRetry(plan, l, stalled, peers.waiting, now)
}

// A peerSummary holds the properties that at least one peer with a recent message has.
type peerSummary struct {
	known    bool
	stalled  bool
	rejected bool // it is stalled, and the receiver rejects its probes
	waiting  bool // it may be waiting for this node
}

func (t *Tracker) summarisePeers(now time.Time) (s peerSummary) {
	for _, p := range t.peers {
		if !p.isFresh(now) {
			continue
		}

		s.known = true
		if p.Stalled {
			s.stalled = true
			s.rejected = s.rejected || p.Probe == ProbeRejected
		}
		s.waiting = s.waiting || p.mayBeWaitingFor(t.self)
	}
	return s
}

// isFresh reports whether the latest message of p is recent enough to choose a route.
func (p *peer) isFresh(now time.Time) bool {
	// The limit allows for one lost heartbeat and a late one.
	return now.Sub(p.lastSeen) < 3*heartbeat && !p.Sent.IsZero()
}

// planRelay lists the peers that reach the receiver while this node does not.
func (t *Tracker) planRelay(plan *Plan, l Local, stalled bool, now time.Time) {
	for name, p := range t.peers {
		switch {
		case !stalled || !p.reachesReceiver(l, t.advanced, now):
			p.reached = time.Time{}
		case p.reached.IsZero():
			p.reached = now
		case l.hasFailedAfter(p.reached) && slices.Contains(l.Peers, name):
			// This node has failed again after the peer's success, so no outage has just ended.
			plan.Relay = append(plan.Relay, name)
		}
	}

	plan.Relay = t.RankSuccessors(plan.Relay)
}

// reachesReceiver reports whether p has reached the receiver during the stall of this node, which
// began at stalledSince.
func (p *peer) reachesReceiver(l Local, stalledSince, now time.Time) bool {
	if !p.isFresh(now) || p.Reached.IsZero() || p.Failing {
		return false
	}

	isRecent := p.Sent.Sub(p.Reached) < 3*probeInterval
	// The peer's contact must be later than the stall, or both have just seen an outage begin.
	reached := p.lastSeen.Add(p.Reached.Sub(p.Sent))
	isAfterStall := reached.Sub(stalledSince) > stalledAfter/2
	hasBetterProbes := l.ProbeRejections == 0 || p.Probe == ProbeAccepted

	// Probes also time out if the receiver is slow for all, so a peer's slow success shows no better route.
	isComparable := l.Failed.After(l.Accepted) || p.Probe != ProbeUnknown || !p.Quick.IsZero()
	return isRecent && isAfterStall && hasBetterProbes && isComparable
}

// planProbe decides whether to send an empty request to the receiver.
func (t *Tracker) planProbe(plan *Plan, l Local, peers peerSummary, stalled bool, now time.Time) {
	// A peer times out only while this node reaches the receiver, and a waiting queue sends no
	// data to show it.
	waits := t.hasHead(plan.WaitsFor) && now.Sub(t.peers[plan.WaitsFor].waited) >= behindAfter
	mayRelay := stalled && peers.known
	needsContact := mayRelay || peers.stalled || waits

	// Accepted data replaces a probe, unless a peer needs to compare the results of probes.
	lacksContact := needsContact && now.Sub(l.Accepted) >= probeInterval
	needsProbe := lacksContact || peers.rejected
	if needsProbe && now.Sub(t.probed) >= probeInterval {
		plan.Probe = true
		t.probed = now
	}
}

// planRetry decides whether to end the backoff. awaited is true if a peer may wait for this node.
func (t *Tracker) planRetry(plan *Plan, l Local, stalled, awaited bool, now time.Time) {
	// Some receivers accept probes during an outage, so a success alone does not end the backoff. The result
	// must have changed, or a peer must be waiting, which would bypass this queue during a long backoff.
	isReachable := l.ProbeOK.After(latest(l.Failed, l.ProbeFailed, t.retried))
	rejectionsEnded := l.ProbeRejections == 0 && l.ProbeRejected.After(t.retried)
	recovered := l.ProbeFailed.After(t.retried) || rejectionsEnded
	if stalled && isReachable && (recovered || awaited) {
		plan.Retry = true
		t.retried = now
	}

	// A peer's progress shows that an outage has ended. A queue that spent a short recovery in
	// backoff would appear unhealthy to that peer.
	if t.resumed && l.Failed.After(l.Accepted) {
		plan.Retry = true
	}
	t.resumed = false
}

// RankSuccessors returns nodes in the order in which they are offered a backlog: those whose requests succeed
// first, and then by the size of their backlog. The order of equal nodes depends on this node, so that
// backlogs spread.
func (t *Tracker) RankSuccessors(nodes []string) []string {
	backlog := func(name string) int64 {
		if p := t.peers[name]; p != nil {
			return p.Bytes
		}
		return 0
	}
	hash := func(name string) uint64 {
		h := fnv.New64a()
		h.Write([]byte(name + "\x00" + t.self))
		return h.Sum64()
	}
	doubt := func(name string) int {
		switch p := t.peers[name]; {
		case p == nil && !t.knowsDeputies[name]: // it may not have this queue
			return 2
		case p != nil && p.Quick.IsZero():
			return 1
		}
		return 0
	}

	return slices.SortedFunc(slices.Values(nodes), func(a, b string) int {
		return cmp.Or(doubt(a)-doubt(b), cmp.Compare(backlog(a), backlog(b)), cmp.Compare(hash(a), hash(b)))
	})
}
