package roster

import (
	"math/rand/v2"
	"slices"
	"time"
)

const (
	probeInterval = time.Second            // between two rounds of indirect probes of a suspect
	probeTimeout  = 600 * time.Millisecond // for the response of a witness
	maxWitnesses  = 3                      // peers that probe a suspect in one round
	lateTick      = 750 * time.Millisecond // a longer interval between Ticks means that this node is slow
)

// Heard records a proof of life: the incarnation has responded to a ping or sent a message.
func (r *Roster) Heard(now time.Time, name string, instance Instance) {
	if l := r.findPeer(name, instance); l != nil {
		r.markSeen(l, now)
	}
}

func (r *Roster) markSeen(l *peerState, now time.Time) {
	l.seenAt, l.suspicion = now, suspicion{}
}

// suspectSilentPeers suspects watched peers that have been silent for too long. After a late tick
// the cause is local, so their timeouts restart instead.
func (r *Roster) suspectSilentPeers(now time.Time) {
	isLate := !r.tickedAt.IsZero() && now.Sub(r.tickedAt) > lateTick
	if r.tickedAt = now; isLate {
		r.lateAt = now
	}
	for _, l := range r.watched {
		switch {
		case l.hasDeparted(now):
		case isLate:
			l.seenAt = maxTime(l.seenAt, now)
		case l.suspicion.since.IsZero() && r.isSilent(now, l):
			l.suspicion.since = now
		}
	}
	r.detectSilence(now)
}

// Doubt marks an incarnation as suspect, because its lifeline broke and redialling was refused. It
// is marked down when another peer cannot reach it either, or if there is no other peer.
func (r *Roster) Doubt(now time.Time, name string, instance Instance) {
	l := r.findPeer(name, instance)
	if l == nil || l.hasDeparted(now) || !l.suspicion.since.IsZero() {
		return
	}
	l.suspicion.since = now
	r.checkSuspect(now, l)
}

// GivenUp records that the gossip has declared an incarnation dead. The incarnation becomes suspect
// unless the lifeline to it is intact.
func (r *Roster) GivenUp(now time.Time, name string, instance Instance) {
	if l := r.findPeer(name, instance); l != nil && !r.hasIntactLifeline(l, now) {
		r.Doubt(now, name, instance)
	}
}

// Answered records the result of a witness's probe. A suspect counts as alive while any witness
// reaches it.
func (r *Roster) Answered(now time.Time, name string, instance Instance, reachable bool) {
	l := r.findPeer(name, instance)
	if l == nil || l.Down || l.suspicion.since.IsZero() {
		return
	}
	if reachable {
		l.suspicion.reachedAt, l.suspicion.isRetry = now, false
		if l.watchedSince.IsZero() && len(r.listAlive(now)) > maxSmallPeers {
			l.suspicion = suspicion{} // no pulse will end the suspicion, and the peer has other watchers
		}
		return
	}
	l.suspicion.failures++
	r.checkSuspect(now, l)
}

// checkSuspects calls checkSuspect for each suspect.
func (r *Roster) checkSuspects(now time.Time) {
	for _, l := range r.peers {
		if !l.suspicion.since.IsZero() && !l.hasDeparted(now) {
			r.checkSuspect(now, l)
		}
	}
}

// checkSuspect marks a suspect down or starts another round of probes, if either is due. Without
// witnesses, the suspicion alone is sufficient.
func (r *Roster) checkSuspect(now time.Time, l *peerState) {
	d := &l.suspicion
	isReached := !d.reachedAt.IsZero() && !d.reachedAt.Before(d.probedAt)
	isFailed := !isReached && d.failures > 0 && (d.failures >= d.witnesses || now.Sub(d.probedAt) >= probeTimeout)
	isPartitioned := d.reachedAt.Sub(d.since) > probeInterval+probeTimeout
	switch {
	case d.probedAt.IsZero():
	case isFailed && r.lacksProof(now, l):
		return
	case isFailed && isPartitioned && !d.isRetry:
		d.isRetry = true // witnesses have long reached it, so this may be one lost message: probe again at once
	case isFailed:
		r.markDown(now, l)
		return
	case now.Sub(d.probedAt) < probeInterval:
		return
	}
	witnesses := r.selectWitnesses(now, l)
	if len(witnesses) == 0 {
		r.contact.isolatedAt = now
		r.markDown(now, l)
		return
	}
	d.probedAt, d.witnesses, d.failures = now, len(witnesses), 0
	for _, w := range witnesses {
		r.queueAction(Action{Do: Ask, Peer: w.Name, Addr: w.Addr, Suspect: l.Name, Instance: l.Instance})
	}
}

// newPeerGracePeriod is how long this node leaves it to others to declare a newly discovered peer
// dead.
const newPeerGracePeriod = 5 * time.Second

// lacksProof reports whether a peer was just discovered and has sent this node no pulse, so that
// another node can determine its time of death more accurately.
func (r *Roster) lacksProof(now time.Time, l *peerState) bool {
	return l.lastClock.Equal(l.Instance.Started()) && now.Sub(l.discoveredAt) < newPeerGracePeriod &&
		slices.ContainsFunc(r.peers, func(o *peerState) bool { return o.Name != l.Name && !o.hasDeparted(now) })
}

// selectWitnesses returns the peers that are to probe a suspect: live peers that are not suspected,
// the most recently seen first. After a round without a response, only peers that were seen since
// the suspicion began qualify.
func (r *Roster) selectWitnesses(now time.Time, l *peerState) []*peerState {
	list := r.listAlive(now)
	isLarge := len(list) > maxSmallPeers
	list = slices.DeleteFunc(list, func(w *peerState) bool {
		silent := !l.suspicion.probedAt.IsZero() && w.seenAt.Before(l.suspicion.since) && now.Sub(l.suspicion.since) > probeInterval+probeTimeout
		return w == l || !w.suspicion.since.IsZero() || silent
	})
	slices.SortStableFunc(list, func(a, b *peerState) int { return b.seenAt.Compare(a.seenAt) })
	if isLarge {
		// An old message is weak evidence, and the watched peers may have failed together. Each
		// suspect and round therefore gets a different sample of the other peers.
		if i := slices.IndexFunc(list, func(w *peerState) bool { return now.Sub(w.seenAt) >= r.cfg.Silence/2 }); i >= 0 && i < maxWitnesses {
			shufflePeers(list[i:], l.hash+uint64(now.UnixMilli()))
		}
	}
	return list[:min(len(list), maxWitnesses)]
}

// shufflePeers puts peers into a pseudo-random order that depends only on the seed.
func shufflePeers(peers []*peerState, seed uint64) {
	rand.New(rand.NewPCG(seed, 0)).Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
}

// Hears reports whether the lifeline to an incarnation is intact, so that no probe is needed.
func (r *Roster) Hears(now time.Time, name string, instance Instance) bool {
	l := r.findPeer(name, instance)
	return l != nil && !l.Down && r.hasIntactLifeline(l, now)
}
