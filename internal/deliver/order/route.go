package order

import (
	"cmp"
	"hash/fnv"
	"slices"
	"time"
)

// probeInterval is the time between the empty requests that test whether the receiver is reachable.
const probeInterval = 4 * time.Second

// planRoute decides about probes, retries and relaying.
func (t *Tracker) planRoute(plan *Plan, l Local, stalled bool, now time.Time) {
	var informed, peerStalled, peerRejected, awaited bool
	for name, p := range t.peers {
		fresh := now.Sub(p.lastSeen) < 3*heartbeat && !p.Sent.IsZero()
		informed, peerStalled = informed || fresh, peerStalled || fresh && p.Stalled
		peerRejected = peerRejected || fresh && p.Stalled && p.Probe == ProbeRejected
		awaited = awaited || fresh && p.mayBeWaitingFor(t.self)
		// The peer's contact must be later than the stall, or both have just seen an outage begin.
		reaches := stalled && fresh && !p.Reached.IsZero() && p.Sent.Sub(p.Reached) < 3*probeInterval &&
			p.lastSeen.Add(p.Reached.Sub(p.Sent)).Sub(t.advanced) > stalledAfter/2 && !p.Failing &&
			(l.ProbeRejections == 0 || p.Probe == ProbeAccepted)
		switch {
		case !reaches:
			p.reached = time.Time{}
		case p.reached.IsZero():
			p.reached = now
		case l.hasFailedAfter(p.reached) && slices.Contains(l.Peers, name):
			// This node has failed again after the peer's success, so no outage has just ended.
			plan.Relay = append(plan.Relay, name)
		}
	}
	plan.Relay = t.RankSuccessors(plan.Relay)

	// Accepted data replaces a probe, unless a peer needs to compare the results of probes.
	waits := plan.WaitsFor != "" && now.Sub(t.peers[plan.WaitsFor].waited) >= behindAfter
	needsContact := stalled && informed || peerStalled || waits
	needsProbe := needsContact && now.Sub(l.Accepted) >= probeInterval || peerRejected
	if needsProbe && now.Sub(t.probed) >= probeInterval {
		plan.Probe = true
		t.probed = now
	}

	isReachable := l.ProbeOK.After(latest(l.Failed, l.ProbeFailed, t.retried))
	recovered := l.ProbeFailed.After(t.retried) || l.ProbeRejections == 0 && l.ProbeRejected.After(t.retried)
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

// RankSuccessors returns nodes in the order in which they are offered a backlog: the smallest backlog
// first. Equal nodes are in an order that depends on this node, so that backlogs spread.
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
	unknown := func(name string) int { // its version may not accept backlogs
		if t.peers[name] == nil {
			return 1
		}
		return 0
	}
	return slices.SortedFunc(slices.Values(nodes), func(a, b string) int {
		return cmp.Or(unknown(a)-unknown(b), cmp.Compare(backlog(a), backlog(b)), cmp.Compare(hash(a), hash(b)))
	})
}
