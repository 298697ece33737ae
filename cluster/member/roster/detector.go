package roster

import (
	"math/rand/v2"
	"slices"
	"time"
)

const (
	// probeTimeout exceeds the 500 ms for which a witness probes, so that its failure arrives within the
	// round. probeInterval exceeds probeTimeout, so that rounds do not overlap.
	probeInterval = time.Second            // between two rounds of indirect probes of a suspect
	probeTimeout  = 600 * time.Millisecond // for the response of a witness

	// A single witness may share the fault of this node. Each further one costs two requests in a round.
	maxWitnesses = 3 // peers that probe a suspect in one round
)

// A detector is the failure detector. It suspects silent peers, and has witnesses probe each
// suspect before it is marked down.
type detector struct {
	cfg     *Config
	table   *table
	outbox  *outbox
	watch   *watchList
	deaths  *deathLog
	contact *contactLog
	ticks   *tickLog
}

// suspectSilentPeers suspects watched peers that have been silent for too long. This node receives no
// pulses during a delay of its own, so that time does not count.
func (d *detector) suspectSilentPeers(now time.Time, delay time.Duration) {
	for _, p := range d.watch.watched {
		switch {
		case p.hasDeparted(now):
			continue
		case delay > 0 && d.ticks.hasLateTicks(now):
			// If each delay restarted the timeout, a dead peer would keep its targets for ever.
			p.seenAt = minNonZeroTime(p.seenAt.Add(delay), now)
		case delay > 0:
			p.seenAt = maxTime(p.seenAt, now)
		}

		if p.suspicion.since.IsZero() && d.watch.isSilent(now, p) {
			p.suspicion.since = now
		}
	}

	d.watch.detectSilence(now)
}

// departureMargin allows for a leaving peer whose clock is ahead. If its end counted as a crash, its last
// slots would be repeated.
const departureMargin = 250 * time.Millisecond

// suspectPeer implements [Roster.Suspect].
func (d *detector) suspectPeer(now time.Time, name string, instance Instance) {
	p := d.table.peers.findPeer(name, instance)
	if p == nil || p.hasDeparted(now.Add(departureMargin)) || !p.suspicion.since.IsZero() {
		return
	}

	p.suspicion.since = now
	d.checkSuspect(now, p)
}

// verifyDeath forwards a doubtful report of a peer's death to that peer, so that it can refute it.
// The peer becomes suspect if the report is repeated after Config.Silence without a proof of life.
func (d *detector) verifyDeath(now time.Time, p *peerState, report Entry) {
	d.outbox.sendEntries(p, []Entry{report})

	switch {
	case p.suspicion.reportedAt.IsZero():
		p.suspicion.reportedAt = now
	case now.Sub(p.suspicion.reportedAt) > d.ticks.stretch(now, d.cfg.Silence):
		// This node may have no lifeline to the peer. With its own older proof, the new owners would repeat
		// slots that the peer has served.
		p.lastClock = maxTime(p.lastClock, report.DownAt.Add(storeLag))
		d.suspectPeer(now, p.Name, p.Instance)
	}
}

// recordProbe implements [Roster.Answered].
func (d *detector) recordProbe(now time.Time, name string, instance Instance, reachable bool) {
	p := d.table.peers.findPeer(name, instance)
	if p == nil || p.Down || p.suspicion.since.IsZero() {
		return
	}

	if reachable {
		p.suspicion.reachedAt = now
		p.suspicion.isRetry = false
		if p.watchedSince.IsZero() && len(d.table.peers.listAlive(now)) > maxSmallPeers {
			p.suspicion = suspicion{} // no pulse will end the suspicion, and the peer has other watchers
		}
		return
	}

	p.suspicion.failures++
	d.checkSuspect(now, p)
}

// checkSuspects calls checkSuspect for each suspect.
func (d *detector) checkSuspects(now time.Time) {
	for _, p := range d.table.peers {
		if !p.suspicion.since.IsZero() && !p.hasDeparted(now) {
			d.checkSuspect(now, p)
		}
	}
}

// checkSuspect marks a suspect down or starts another round of probes, if either is due. Without
// witnesses, it marks the suspect down as unconfirmed, and records that this node may be isolated.
func (d *detector) checkSuspect(now time.Time, p *peerState) {
	s := &p.suspicion

	// One witness that reaches the suspect outweighs all failures, so a failure counts only at the end of its
	// round. A silent witness is no evidence: the fault may be in this node's network.
	isReached := !s.reachedAt.IsZero() && !s.reachedAt.Before(s.probedAt)
	isRoundOver := s.failures >= s.witnesses || now.Sub(s.probedAt) >= probeTimeout
	isFailed := !isReached && s.failures > 0 && isRoundOver

	// A success after the first round means that the peer lives, and only this node cannot reach it.
	isPartitioned := s.reachedAt.Sub(s.since) > probeInterval+probeTimeout

	switch {
	case s.probedAt.IsZero():
	case isFailed && d.table.peers.lacksProof(now, p):
		// This node would date the death at the start of the process, and served slots would be repeated.
		return
	case isFailed && isPartitioned && !s.isRetry:
		s.isRetry = true // earlier probes succeeded, so the failure may be one lost message: retry at once
	case isFailed:
		d.deaths.markDown(now, p)
		return
	case now.Sub(s.probedAt) < probeInterval:
		return
	}

	witnesses := d.selectWitnesses(now, p)
	if len(witnesses) == 0 {
		// The last survivor must take over, so the death applies here. A node that is cut off sees the same,
		// so other nodes verify the report before they accept it.
		d.contact.isolatedAt = now
		p.IsUnconfirmed = true
		d.deaths.markDown(now, p)
		return
	}

	s.probedAt = now
	s.witnesses = len(witnesses)
	s.failures = 0
	for _, w := range witnesses {
		d.outbox.queueAction(Action{Do: Ask, Peer: w.Name, Addr: w.Addr, Suspect: p.Name, Instance: p.Instance})
	}
}

// selectWitnesses returns the peers that are to probe a suspect: live peers that are not suspected,
// the most recently seen first. From the third round on, only peers that were seen since the
// suspicion began qualify.
func (d *detector) selectWitnesses(now time.Time, p *peerState) []*peerState {
	list := d.table.peers.listAlive(now)
	isLarge := len(list) > maxSmallPeers

	// Without this limit, a node that is cut off would keep choosing unwatched peers, which it
	// never suspects.
	isThirdRound := !p.suspicion.probedAt.IsZero() && now.Sub(p.suspicion.since) > probeInterval+probeTimeout
	list = slices.DeleteFunc(list, func(w *peerState) bool {
		isSilent := isThirdRound && w.seenAt.Before(p.suspicion.since)
		return w == p || !w.suspicion.since.IsZero() || isSilent
	})
	slices.SortStableFunc(list, func(a, b *peerState) int { return b.seenAt.Compare(a.seenAt) })

	if isLarge {
		// An old message is weak evidence, and the watched peers may have failed together. Each
		// suspect and round therefore gets a different sample of the other peers.
		firstOld := slices.IndexFunc(list, func(w *peerState) bool { return now.Sub(w.seenAt) >= d.cfg.Silence/2 })
		if firstOld >= 0 && firstOld < maxWitnesses {
			shufflePeers(list[firstOld:], p.hash+uint64(now.UnixMilli()))
		}
	}
	return list[:min(len(list), maxWitnesses)]
}

// shufflePeers puts peers into a pseudo-random order that depends only on the seed.
func shufflePeers(peers []*peerState, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 0))
	random.Shuffle(len(peers), func(i, j int) { peers[i], peers[j] = peers[j], peers[i] })
}
