package roster

import "time"

// Tick performs the work that has become due. Call it about four times a second.
func (r *Roster) Tick(now time.Time) {
	// This must precede recordTick, which overwrites tickedAt.
	r.transitions.countTransitions(r.table, r.ticks.tickedAt, now)
	delay := r.ticks.recordTick(now)

	r.watch.updateWatched(now)
	r.detector.suspectSilentPeers(now, delay)
	r.trackIgnoredPauses(now, delay)
	r.advanceInquiry(now)

	r.outbox.resendUnacked(now)
	r.sendHeartbeats(now)

	r.lifecycle.postponeIfNeeded(now)
	r.lifecycle.closeGap(now)

	// The inherited loans of a joining node start with its window. A missing acknowledgement
	// postpones the join instead.
	if r.lifecycle.stage != Joining {
		r.lender.cancelUnackedLoans(now)
	}
	r.lender.endVoidLoans(now)
	r.lifecycle.updateSharing(now)
	r.lifecycle.advanceStage(now)

	r.detector.checkSuspects(now)
	r.deaths.reportDeaths(now, r.IsOverloaded(now))
	r.digests.compareDigests(now, r.lifecycle.stage == Joining, r.watch.isLarge())
	r.table.updateCutOff(now)
	r.table.expireDeparted(now)

	r.lifecycle.returnIfNeeded(now)
	r.lifecycle.reclaimName(now)
	r.lifecycle.tryJoin(now)

	// Slots and effective times follow the wall clock. With a wrong one, this node would switch at another
	// instant than its peers, and miss or double slots.
	hasWindow := r.lifecycle.stage == Serving || r.lifecycle.stage == Joining
	if hasWindow && r.table.peers.isSkewed(now, r.cfg.MaxSkew) {
		r.Fence(now, now)
	}
}

// Ready records that this node can serve. It announces From: a lead from now, sooner if all serving
// nodes leave before that, or now if no other node participates.
func (r *Roster) Ready(now time.Time) { r.lifecycle.markReady(now) }

// Unready withdraws this node at once, until the next call of Ready.
func (r *Roster) Unready(now time.Time) {
	lc := &r.lifecycle
	lc.readyAt = time.Time{}
	lc.withdrawNow(now, now)

	if lc.stage == Fenced {
		lc.stage = Viewing
		lc.fencedAt = time.Time{}
	}
}

// Leave starts a graceful departure. It announces Until: a lead from now, or now if no other node
// could take over. If From is still ahead, Until equals From, or is a lead later if too little time
// remains to notify the peers. A node that is stepping aside keeps that effective time. The Depart
// action marks the end.
func (r *Roster) Leave(now time.Time) { r.lifecycle.startLeaving(now) }

// Fence withdraws this node at once: its process was frozen, or its clock is wrong, and
// peers may have taken over its targets. It joins again automatically, unless it was leaving. Its
// state is out of date, so it restarts all silence timeouts and synchronises with some peers.
//
// served is the time of the last slot that the node has served. The entry records it, so that the
// new owners resume after it. A node without peers continues to serve.
func (r *Roster) Fence(now, served time.Time) {
	// This node could receive no pulses during a pause, so the silence is no evidence against its peers.
	for _, p := range r.table.peers.listAlive(now) {
		p.markSeen(now)
	}
	r.syncWithSomePeers(now)

	// A wrong clock and its correction are not two interruptions.
	if !r.lifecycle.hasJustStepped(now) {
		r.contact.recordPause(now)
	}

	r.lifecycle.withdrawNow(now, served)
	r.closeInquiry(now)
}

func (r *Roster) syncWithSomePeers(now time.Time) {
	peers := r.selectInformants(now)
	for _, p := range peers[:min(len(peers), maxWitnesses)] {
		r.outbox.queueAction(Action{Do: Sync, Peer: p.Name, Addr: p.Addr})
	}
}

// SetConfig sets the hash of the running configuration and announces it. From and Until do not
// change.
func (r *Roster) SetConfig(now time.Time, hash uint64) {
	if r.table.self.Config == hash {
		return
	}

	r.table.self.Config = hash

	// A rollout would otherwise cost a message between all pairs of nodes.
	if r.watch.isLarge() && r.lifecycle.stage == Serving {
		r.outbox.announceToWatched(now)
		return
	}
	r.lifecycle.announceChange(now)
}

// SetForeign records whether a foreign node, which has no divvy metadata, participates.
func (r *Roster) SetForeign(now time.Time, name string, takesPart bool) {
	r.table.setForeign(now, name, takesPart)
}

// Acked records that an incarnation has acknowledged this node's entry at seq.
func (r *Roster) Acked(now time.Time, name string, instance Instance, seq uint32) {
	r.outbox.recordAck(now, name, instance, seq)
}

// Heard records a proof of life: the incarnation has responded to a ping or sent a message.
func (r *Roster) Heard(now time.Time, name string, instance Instance) {
	if p := r.table.peers.findPeer(name, instance); p != nil {
		p.markSeen(now)
	}
}

// Suspect marks an incarnation as suspect, because its lifeline broke and redialling was refused. It
// is marked down when another peer cannot reach it either, or if there is no other peer.
func (r *Roster) Suspect(now time.Time, name string, instance Instance) {
	if p := r.table.peers.findPeer(name, instance); p != nil {
		p.hasRefused = true
	}
	r.detector.suspectPeer(now, name, instance)
}

// GivenUp records that the gossip has declared an incarnation dead. The incarnation becomes suspect
// unless the lifeline to it is intact, or this node is too slow for the timeouts of the gossip.
func (r *Roster) GivenUp(now time.Time, name string, instance Instance) {
	if !r.Hears(now, name, instance) && !r.ticks.isStrained(now) {
		r.detector.suspectPeer(now, name, instance)
	}
}

// Answered records the result of a witness's probe. A suspect counts as alive while any witness
// reaches it.
func (r *Roster) Answered(now time.Time, name string, instance Instance, reachable bool) {
	r.detector.recordProbe(now, name, instance, reachable)
}
