package roster

import "time"

const (
	// lateTick is three regular ticks, so ordinary jitter does not count.
	lateTick = 750 * time.Millisecond

	// slowPulseGap is the time between two pulses if three are missing, less some jitter.
	slowPulseGap = 1750 * time.Millisecond

	// starvationPeriod is how long a sign of too little CPU time counts. It links the pauses of an overloaded
	// host, and lets a cluster detect failures at full speed soon after them.
	starvationPeriod = 30 * time.Second

	// starvedTimeout multiplies the timeouts of a starved node. Its peers are probably slow too, and each
	// false death costs all nodes two messages. It still has to take over from a host that has failed.
	starvedTimeout = 4
)

// A tickLog finds pauses from the intervals between the calls of Tick. The failure detector reacts to them
// sooner than [Roster.IsStarved].
type tickLog struct {
	tickedAt   time.Time
	lateAt     time.Time     // of the latest tick that was late
	repeatedAt time.Time     // of the latest one that followed another late one
	delays     time.Duration // the sum of the results of recordTick in that series of late ticks

	slowPeer   string // the latest peer of a large cluster that seemed dead, and was not
	slowPeerAt time.Time
	strainedAt time.Time // when that last happened to a second peer
}

// recordTick returns by how much the interval since the previous tick exceeds lateTick, or 0.
func (l *tickLog) recordTick(now time.Time) (excess time.Duration) {
	if !l.tickedAt.IsZero() {
		excess = max(now.Sub(l.tickedAt)-lateTick, 0)
	}
	l.tickedAt = now
	if excess == 0 {
		return 0
	}

	// A single pause may be chance, such as the migration of a virtual machine.
	if now.Sub(l.lateAt).Abs() < starvationPeriod {
		l.repeatedAt = now
	} else {
		l.delays = 0
	}

	l.delays += excess
	l.lateAt = now
	return excess
}

func (l *tickLog) hasLateTicks(now time.Time) bool {
	return now.Sub(l.repeatedAt).Abs() < starvationPeriod
}

// recordSlowPeer records that a peer of a large cluster has seemed dead. The scheduler of a busy host favours
// idle processes, so this node may notice a shortage only by its peers.
func (r *Roster) recordSlowPeer(now time.Time, name string) {
	// If all peers were silent together, the fault is in this node's network.
	wasCutOff := now.Sub(maxTime(r.watch.silencedAt, r.contact.isolatedAt)) < starvationPeriod
	if wasCutOff || !r.watch.isLarge() {
		return
	}

	l := r.ticks
	if name != l.slowPeer && now.Sub(l.slowPeerAt).Abs() < starvationPeriod {
		l.strainedAt = now
	}

	l.slowPeer = name
	l.slowPeerAt = now
}

// isStrained reports whether this node or several of its peers are being paused.
func (l *tickLog) isStrained(now time.Time) bool {
	return l.hasLateTicks(now) || now.Sub(l.strainedAt).Abs() < starvationPeriod
}

// stretch returns a timeout, which is longer under strain.
func (l *tickLog) stretch(now time.Time, timeout time.Duration) time.Duration {
	if l.isStrained(now) {
		return starvedTimeout * timeout
	}
	return timeout
}

// IsOverloaded reports whether this is a large cluster whose nodes are being paused. A message to all peers would
// then delay further nodes.
//
// A used-up CPU limit must not count. An overloaded cluster gives up the order of recent samples, and all nodes
// reach their limits just when they need that order: in a catch-up, or before a node is added.
func (r *Roster) IsOverloaded(now time.Time) bool {
	return r.watch.isLarge() && r.ticks.isStrained(now)
}

// minReportedDelays keeps a few hiccups from failing the status.
const minReportedDelays = 2 * time.Second

// IsStarved reports whether this node has repeatedly had to wait for CPU time, for seconds in total.
//
// A used-up CPU limit must not count, although it is a shortage of CPU time too. Peers bypass the backlog of a
// starved node within seconds, also if it only waits for the receiver, and a node at its limit may be healthy.
func (r *Roster) IsStarved(now time.Time) bool {
	return r.ticks.hasLateTicks(now) && r.ticks.delays >= minReportedDelays
}

// ListStarved returns the nodes, including this one and dead ones, that were starved when they were last heard.
func (r *Roster) ListStarved(now time.Time) (names []string) {
	if r.IsStarved(now) {
		names = append(names, r.cfg.Name)
	}

	peers := r.table.peers
	for i, p := range peers {
		isReplaced := p.Name == r.cfg.Name || (i+1 < len(peers) && peers[i+1].Name == p.Name)
		if p.isStarved && !isReplaced {
			names = append(names, p.Name)
		}
	}
	return names
}
