package roster

import (
	"math/rand/v2"
	"slices"
	"time"
)

const (
	probeInterval = time.Second            // between two rounds of questions about a doubted life
	probeTimeout  = 600 * time.Millisecond // how long an answer may take
	maxWitnesses  = 3                      // peers that are asked in one round
	lateTick      = 750 * time.Millisecond // a Tick this late says that it is we who are slow
)

// Heard says that a life gave a proof of itself: it answered a ping or sent
// something.
func (r *Roster) Heard(now time.Time, name string, instance Instance) {
	if l := r.findPeer(name, instance); l != nil {
		r.markSeen(l, now)
	}
}

func (r *Roster) markSeen(l *peerState, now time.Time) {
	l.seenAt, l.suspicion = now, suspicion{}
}

// suspectSilentPeers doubts watched lives that have been silent for too long. If our own
// ticks are late it is us who did not listen, and they get another chance.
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

// Doubt says that a life seems dead: its lifeline broke and was refused. It is
// believed when another peer cannot reach it either, or when there is no other
// peer.
func (r *Roster) Doubt(now time.Time, name string, instance Instance) {
	l := r.findPeer(name, instance)
	if l == nil || l.hasDeparted(now) || !l.suspicion.since.IsZero() {
		return
	}
	l.suspicion.since = now
	r.checkSuspect(now, l)
}

// GivenUp says that the gossip holds a life for dead. That counts as a doubt
// unless our own lifeline knows better.
func (r *Roster) GivenUp(now time.Time, name string, instance Instance) {
	if l := r.findPeer(name, instance); l != nil && !r.hasIntactLifeline(l, now) {
		r.Doubt(now, name, instance)
	}
}

// Answered says what a peer found when it tried to reach a doubted life. While
// any peer vouches for it, it is alive.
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

// checkSuspects asks again about lives that are still doubted, and believes
// what nobody speaks against.
func (r *Roster) checkSuspects(now time.Time) {
	for _, l := range r.peers {
		if !l.suspicion.since.IsZero() && !l.hasDeparted(now) {
			r.checkSuspect(now, l)
		}
	}
}

// checkSuspect settles the doubt about l, or asks peers. With nobody to ask, the
// doubt is enough.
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
		d.isRetry = true // one lost message must not end what has lived on without us: ask again at once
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

// newPeerGracePeriod is how long after having met a life others are left to date its
// death, if they can.
const newPeerGracePeriod = 5 * time.Second

// lacksProof reports whether we have no proof of that life of our own, and just
// met it, so that somebody else can date its death better.
func (r *Roster) lacksProof(now time.Time, l *peerState) bool {
	return l.lastClock.Equal(l.Instance.Started()) && now.Sub(l.discoveredAt) < newPeerGracePeriod &&
		slices.ContainsFunc(r.peers, func(o *peerState) bool { return o.Name != l.Name && !o.hasDeparted(now) })
}

// selectWitnesses returns the peers to ask about l: living peers that are not suspected, the most
// recently heard first. After a round without a response, only peers that were heard since the
// suspicion began qualify.
func (r *Roster) selectWitnesses(now time.Time, l *peerState) []*peerState {
	list := r.listAlive(now)
	isLarge := len(list) > maxSmallPeers
	list = slices.DeleteFunc(list, func(w *peerState) bool {
		silent := !l.suspicion.probedAt.IsZero() && w.seenAt.Before(l.suspicion.since) && now.Sub(l.suspicion.since) > probeInterval+probeTimeout
		return w == l || !w.suspicion.since.IsZero() || silent
	})
	slices.SortStableFunc(list, func(a, b *peerState) int { return b.seenAt.Compare(a.seenAt) })
	if isLarge {
		// An old message says little about a peer, and the watched peers may have failed together.
		// Each suspect and round therefore gets a different sample of the other peers.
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

// Hears reports whether we have just had a proof of that life, so that we can
// vouch for it.
func (r *Roster) Hears(now time.Time, name string, instance Instance) bool {
	l := r.findPeer(name, instance)
	return l != nil && !l.Down && r.hasIntactLifeline(l, now)
}
