package roster

import (
	"slices"
	"time"
)

// Ready records that this node can serve. It announces From: a lead from now, sooner if all serving
// nodes leave before that, or now if no other node participates.
func (r *Roster) Ready(now time.Time) {
	if r.readyAt.IsZero() && r.stage != Leaving && r.stage != Left {
		r.readyAt = now
	}
	r.tryJoin(now)
}

// tryJoin announces From if all conditions for joining are met.
func (r *Roster) tryJoin(now time.Time) {
	mayJoin := r.stage == Viewing || r.stage == Fenced || r.stage == Aside && r.isReturning
	if r.readyAt.IsZero() || !mayJoin || !r.areClocksMeasured(now) || r.isSkewed(now) || r.isOverloaded(now) {
		return
	}
	if r.isNameTaken(now) {
		r.yieldName(now)
		return
	}
	from := truncateMillis(now)
	if r.HasParticipants(now) {
		from = r.limitFrom(now, truncateMillis(now.Add(r.chooseJoinLead(now))))
	}
	if r.isReturning {
		from = r.limitReturn(now, from)
	}
	r.self.From, r.self.Until, r.self.Aside = from, time.Time{}, NoFault
	r.stage, r.isPostponed = Joining, false
	r.inheritLoans()
	r.announce(now)
	r.advanceStage(now)
}

// A node that lacks CPU time would soon withdraw again, and in a large cluster the messages about
// that can starve further nodes. So it joins only after its ticks have been on time for recoveryTime.
const (
	recoveryTime    = 2 * time.Second
	maxRecoveryWait = 30 * time.Second
)

// isOverloaded reports whether this node should delay its join. It does not if no other node serves.
func (r *Roster) isOverloaded(now time.Time) bool {
	return r.IsLarge() && now.Sub(r.lateAt).Abs() < recoveryTime && now.Sub(maxTime(r.readyAt, r.fencedAt)) < maxRecoveryWait &&
		r.findServiceEnd(now).IsZero()
}

// areClocksMeasured reports whether the skew of every peer is known, or the wait for it has timed
// out.
func (r *Roster) areClocksMeasured(now time.Time) bool {
	return now.Sub(r.readyAt) >= r.cfg.Measure || !slices.ContainsFunc(r.listAlive(now), func(l *peerState) bool { return l.measuredAt.IsZero() })
}

// Leave starts a graceful departure. It announces Until: a lead from now, or now if no other node
// could take over. If From is still ahead, Until equals From, or is a lead later if too little time
// remains to notify the peers. A node that is stepping aside keeps that effective time. The Depart
// action marks the end.
func (r *Roster) Leave(now time.Time) {
	r.readyAt = time.Time{}
	r.advanceStage(now)
	switch r.stage {
	case Left, Leaving:
		return
	case Joining:
		r.self.Until = r.self.From
		if r.self.From.Sub(now) < r.cfg.Lead*2/5 {
			r.self.Until = r.self.From.Add(r.cfg.Lead)
		}
	case Serving:
		r.self.Until = truncateMillis(now)
		if r.HasParticipants(now) {
			r.self.Until = truncateMillis(now.Add(r.cfg.Lead))
		}
	case SteppingAside:
		r.self.Until = r.self.AsideAt()
		r.reopenWindow()
	case Aside:
		r.self.Until, r.self.Aside = truncateMillis(now), NoFault
	default:
		r.stage = Left
		r.queueAction(Action{Do: Depart})
		return
	}
	r.stage, r.isPostponed = Leaving, false
	r.announce(now)
	r.advanceStage(now)
}

// Fence withdraws this node at once: its process was paused or starved, or its clock is wrong, and
// peers may have taken over its targets. It joins again automatically, unless it was leaving. Its
// state is out of date, so it restarts all silence timeouts and synchronises with some peers.
//
// served is the time of the last slot that the node has served. The entry records it, so that the
// new owners resume after it. A node without peers continues to serve.
func (r *Roster) Fence(now, served time.Time) {
	end := truncateMillis(served).Add(time.Millisecond)
	if end.After(now) {
		end = truncateMillis(now) // the clock went back; peers serve the slots after now again
	}
	peers := r.listAlive(now)
	for i, l := range peers {
		r.markSeen(l, now)
		if i < maxWitnesses {
			r.queueAction(Action{Do: Sync, Peer: l.Name, Addr: l.Addr})
		}
	}
	r.contact.recordPause(now)
	switch {
	case r.stage == SteppingAside:
		r.stage = Aside
		r.self.Former[0].Until = minNonZeroTime(r.self.AsideAt(), maxTime(end, r.self.Former[0].From))
		r.queueAction(Action{Do: Withdraw})
	case r.stage == Leaving:
		r.stage = Left
		if end.Before(r.self.Until) {
			r.self.Until = end
		}
		r.queueAction(Action{Do: Terminate})
		r.queueAction(Action{Do: Depart})
	case (r.stage == Joining || r.stage == Serving) && len(peers)+len(r.foreign) > 0:
		r.stage, r.isReturning = Fenced, false
		r.self.closeWindow(end)
		if r.fencedAt.IsZero() {
			r.fencedAt = now
		}
		r.queueAction(Action{Do: Withdraw})
	default:
		return
	}
	r.announce(now)
}

// announce increments this node's Seq and distributes its entry: by gossip, and directly to every
// live peer.
func (r *Roster) announce(now time.Time) {
	r.self.Seq++
	r.changes++
	r.queueAction(Action{Do: Announce})
	for _, l := range r.listAlive(now) {
		r.sendSelf(l, now)
	}
}

// sendSelf sends this node's entry to a peer.
func (r *Roster) sendSelf(l *peerState, now time.Time) {
	l.sentAt = now
	r.queueAction(Action{Do: Send, Peer: l.Name, Addr: l.Addr, Entries: []Entry{r.self}})
}

// Acked records that an incarnation has acknowledged this node's entry at seq.
func (r *Roster) Acked(now time.Time, name string, instance Instance, seq uint32) {
	if l := r.findPeer(name, instance); l != nil {
		r.markSeen(l, now)
		l.ackedSeq = max(l.ackedSeq, seq)
	}
}

// Tick performs the work that has become due. Call it about four times a second.
func (r *Roster) Tick(now time.Time) {
	r.countTransitions(now)
	r.updateWatched(now)
	r.suspectSilentPeers(now)
	r.resendUnacked(now)
	r.sendHeartbeats(now)
	r.postponeIfNeeded(now)
	r.closeGap(now)
	r.cancelUnackedLoans(now)
	r.endVoidLoans(now)
	r.updateSharing(now)
	r.advanceStage(now)
	r.checkSuspects(now)
	r.reportDeaths(now)
	r.compareDigests(now)
	r.expireDeparted(now)
	r.returnIfNeeded(now)
	if r.stage == Displaced && !r.isNameTaken(now) {
		r.stage = Viewing
		r.changes++
	}
	r.tryJoin(now)
	if (r.stage == Serving || r.stage == Joining) && r.isSkewed(now) {
		r.Fence(now, now)
	}
}

// countTransitions counts the effective times that have passed since the last Tick.
func (r *Roster) countTransitions(now time.Time) {
	if r.counted.isValid(r.changes, now) {
		return
	}
	r.counted = validity{changes: r.changes}
	visit := func(effective time.Time) {
		switch {
		case effective.After(now):
			r.counted.until = minNonZeroTime(r.counted.until, effective)
		case !r.tickedAt.IsZero() && effective.After(r.tickedAt):
			r.counts.Transitions++
		}
	}
	visit(r.self.From)
	visit(r.self.Until)
	visit(r.self.AsideAt())
	for _, l := range r.peers {
		if !l.Down {
			visit(l.From)
			visit(l.Until)
			visit(l.AsideAt())
		}
	}
}

// A validity describes how long a result that was derived from the entries remains correct.
type validity struct {
	changes int       // the change count at which the result was computed
	until   time.Time // when the result expires; zero: never
}

// isValid reports whether the entries are unchanged and the result has not expired.
func (d *validity) isValid(changes int, now time.Time) bool {
	return d.changes == changes && (d.until.IsZero() || now.Before(d.until))
}

// resendUnacked sends this node's entry again to the peers that have not acknowledged it.
func (r *Roster) resendUnacked(now time.Time) {
	for _, l := range r.peers {
		if l.ackedSeq < r.self.Seq && now.Sub(l.sentAt) >= r.cfg.Resend && !l.hasDeparted(now) {
			r.sendSelf(l, now)
		}
	}
}

// postponeIfNeeded postpones an imminent change by a lead, once, if a live peer has not
// acknowledged it, or if a peer's digest differs before a join. The rest of the lead is needed to
// distribute the new time. The change is not postponed if too little of it remains, or for a newly
// discovered peer.
//
// From never moves past the end of the last serving node, and does not move for a returning node
// that the quorum needs, because slots would have no owner.
func (r *Roster) postponeIfNeeded(now time.Time) {
	effective := r.pendingTime()
	if effective == nil || r.isPostponed || !r.isImminent(*effective, now) {
		return
	}
	late := slices.ContainsFunc(r.peers, func(l *peerState) bool {
		last := effective.Sub(now) <= r.cfg.Lead/5
		differs := r.stage == Joining && !l.watchedSince.IsZero() && !l.differsSince.IsZero() && (last || now.Sub(l.differsSince) > maxDigestMismatch)
		return (r.isAckOverdue(l, r.self.Seq, now) || differs) && l.suspicion.since.IsZero() && !l.hasDeparted(now)
	})
	if !late {
		return
	}
	next := effective.Add(r.cfg.Lead)
	if r.stage == Joining {
		isNeeded := r.isReturning && r.View().Size(*effective) <= r.cfg.Quorum.Size
		if next = minNonZeroTime(next, r.findServiceEnd(now)); !next.After(*effective) || isNeeded {
			return
		}
		r.self.closeWindow(*effective)
	}
	r.isPostponed = true
	r.counts.Postponed++
	*effective = next
	r.announce(now)
}

// isImminent reports whether an effective time is close enough to check the acknowledgements, but
// far enough to announce another time.
func (r *Roster) isImminent(effective, now time.Time) bool {
	left := effective.Sub(now)
	return left <= r.cfg.Lead*2/5 && left >= r.cfg.Lead/10
}

// isAckOverdue reports whether a live peer has had time to acknowledge seq and has not done so. A
// node that stands aside because it is unreachable polls instead.
func (r *Roster) isAckOverdue(l *peerState, seq uint32, now time.Time) bool {
	return l.ackedSeq < seq && now.Sub(l.discoveredAt) > 2*r.cfg.Resend && !l.hasDeparted(now) && l.Aside != UnreachableNode
}

// pendingTime returns the field with the effective time of this node's pending change, or nil.
func (r *Roster) pendingTime() *time.Time {
	switch {
	case r.stage == Joining:
		return &r.self.From
	case r.stage == Leaving && r.self.Until.After(r.self.From):
		return &r.self.Until
	case r.stage == SteppingAside:
		return &r.self.Former[0].Until
	}
	return nil
}

// advanceStage enters the next stage if its effective time has been reached.
func (r *Roster) advanceStage(now time.Time) {
	switch {
	case r.stage == Joining && !now.Before(r.self.From):
		r.stage, r.isReturning, r.contact.hasServed = Serving, false, true
		if !r.fencedAt.IsZero() {
			r.counts.Fenced += now.Sub(r.fencedAt)
			r.fencedAt = time.Time{}
		}
		r.queueAction(Action{Do: Participate})
	case r.stage == SteppingAside && !now.Before(r.self.AsideAt()):
		r.stage = Aside
		r.queueAction(Action{Do: Withdraw})
	case r.stage == Leaving && !now.Before(r.self.Until):
		r.stage = Left
		r.queueAction(Action{Do: Terminate})
		r.queueAction(Action{Do: Depart})
	}
}
