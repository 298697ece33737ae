package roster

import (
	"slices"
	"time"
)

// A Stage is the state of this node's participation in the cluster.
type Stage uint8

// Stages of a node.
const (
	Viewing       Stage = iota // follows the cluster without serving
	Joining                    // has announced From, which is still ahead
	Serving                    // between From and Until
	Leaving                    // has announced Until, which is still ahead
	Left                       // Until has passed
	Fenced                     // withdrew at once; joins again when it may
	Displaced                  // another process has this node's name; waits for its end
	SteppingAside              // has announced the end of its window, which is still ahead
	Aside                      // does not serve because of a Fault, but stays a member
)

// String returns the name of the stage.
func (s Stage) String() string {
	return [...]string{
		"viewing", "joining", "serving", "leaving", "left", "fenced", "displaced", "stepping-aside", "aside",
	}[s]
}

// MarshalText returns the name: JSON would show the number.
func (s Stage) MarshalText() ([]byte, error) { return []byte(s.String()), nil }

// A lifecycle is the state machine of this node's participation. It chooses and announces the
// effective times in the node's entry, and enters the next Stage when they are reached.
//
// Invariant: table.isDisplaced is set if and only if stage is Displaced.
type lifecycle struct {
	cfg     *Config
	table   *table
	outbox  *outbox
	contact *contactLog

	stage        Stage
	readyAt      time.Time // since when the node can serve; zero: it cannot, or is leaving
	steppedAt    time.Time // when the local clock last stepped
	rejectedAt   time.Time // when the gossip last rejected the node's name
	fencedAt     time.Time // when the node was fenced; zero once it serves again
	isPostponed  bool      // the pending change has been postponed
	isReturning  bool      // the node joins, or is about to, after standing aside
	wantsSharing bool      // the configuration shares discovery

	postponements int
	fencedFor     time.Duration // in total, without the time since fencedAt
}

// markReady implements [Roster.Ready].
func (lc *lifecycle) markReady(now time.Time) {
	if lc.readyAt.IsZero() && lc.stage != Leaving && lc.stage != Left {
		lc.readyAt = now
	}
	lc.tryJoin(now)
}

// tryJoin announces From if all conditions for joining are met.
func (lc *lifecycle) tryJoin(now time.Time) {
	isReturning := lc.stage == Aside && lc.isReturning
	mayJoin := lc.stage == Viewing || lc.stage == Fenced || isReturning
	if lc.readyAt.IsZero() || !mayJoin {
		return
	}

	// The clocks are compared first, because a node with a wrong one would be fenced right after its join.
	if !lc.areClocksMeasured(now) || lc.table.peers.isSkewed(now, lc.cfg.MaxSkew) {
		return
	}
	if lc.isNameTaken(now) {
		lc.yieldName(now)
		return
	}

	// The lead lets the current owners learn when to stop. Without any, its slots would be missed.
	from := truncateMillis(now)
	if lc.table.hasParticipants(now) {
		from = lc.table.limitFrom(now, truncateMillis(now.Add(lc.chooseJoinLead(now))))
	}

	lc.table.self.From = from
	lc.table.self.Until = time.Time{}
	lc.table.self.Aside = NoFault

	// The inherited loans start at From, and must be part of the announcement below.
	lc.table.inheritLoans()

	lc.stage = Joining
	lc.isPostponed = false
	lc.outbox.announce(now)
	lc.advanceStage(now)
}

// isYielding reports whether this node has announced the end of its window, and still serves.
func (lc *lifecycle) isYielding() bool { return lc.stage == Leaving || lc.stage == SteppingAside }

// areClocksMeasured reports whether the skew of every peer is known, or the wait for it has timed
// out.
func (lc *lifecycle) areClocksMeasured(now time.Time) bool {
	hasTimedOut := now.Sub(lc.readyAt).Abs() >= lc.cfg.Measure && !lc.hasJustStepped(now)
	isUnmeasured := func(p *peerState) bool { return p.measuredAt.IsZero() }
	return hasTimedOut || !slices.ContainsFunc(lc.table.peers.listAlive(now), isUnmeasured)
}

// hasJustStepped reports whether the local clock has stepped too recently to have been compared.
func (lc *lifecycle) hasJustStepped(now time.Time) bool {
	return !lc.steppedAt.IsZero() && now.Sub(lc.steppedAt) < lc.cfg.Measure
}

// startLeaving implements [Roster.Leave].
func (lc *lifecycle) startLeaving(now time.Time) {
	lc.readyAt = time.Time{}

	// From may have passed since the last tick. The peers then count on this node, so it needs a lead.
	lc.advanceStage(now)

	switch lc.stage {
	case Left, Leaving:
		return
	case Joining:
		// An empty window cancels the join. A peer that learned of that only after From would leave slots to
		// this node, so shortly before From the node serves for one lead instead.
		lc.table.self.Until = lc.table.self.From
		if lc.table.self.From.Sub(now) < lc.cfg.Lead*2/5 {
			lc.table.self.Until = lc.table.self.From.Add(lc.cfg.Lead)
		}
	case Serving:
		lc.table.self.Until = truncateMillis(now)
		if lc.table.hasParticipants(now) {
			lc.table.self.Until = truncateMillis(now.Add(lc.cfg.Lead))
		}
	case SteppingAside:
		// The peers already take over at this time. It must be read before reopenWindow clears it.
		lc.table.self.Until = lc.table.self.AsideAt()
		lc.table.self.reopenWindow()
	case Aside:
		lc.table.self.Until = truncateMillis(now)
		lc.table.self.Aside = NoFault
	default:
		lc.stage = Left
		lc.table.isDisplaced = false
		lc.outbox.queueAction(Action{Do: Depart})
		return
	}

	lc.stage = Leaving
	lc.isPostponed = false
	lc.outbox.announce(now)
	lc.advanceStage(now)
}

// withdrawNow ends this node's window after the slot at served, without a lead. See [Roster.Fence].
func (lc *lifecycle) withdrawNow(now, served time.Time) {
	// The end of a window is exclusive, and entries have a precision of one millisecond.
	end := truncateMillis(served).Add(time.Millisecond)
	if end.After(now) {
		end = truncateMillis(now) // the clock went back; peers serve the slots after now again
	}

	hasWindow := lc.stage == Joining || lc.stage == Serving
	hasPeers := len(lc.table.peers.listAlive(now))+len(lc.table.foreign) > 0
	switch {
	case lc.stage == SteppingAside:
		lc.stage = Aside
		window := &lc.table.self.Former[0]
		window.Until = minNonZeroTime(lc.table.self.AsideAt(), maxTime(end, window.From))
		lc.outbox.queueAction(Action{Do: Withdraw})
	case lc.stage == Leaving:
		lc.stage = Left
		if end.Before(lc.table.self.Until) {
			lc.table.self.Until = end
		}
		lc.outbox.queueAction(Action{Do: Terminate})
		lc.outbox.queueAction(Action{Do: Depart})
	case hasWindow && hasPeers:
		lc.stage = Fenced
		lc.isReturning = false
		lc.table.self.closeWindow(end)
		if lc.fencedAt.IsZero() {
			lc.fencedAt = now
		}
		lc.outbox.queueAction(Action{Do: Withdraw})
	default:
		return
	}

	lc.outbox.announce(now)
}

// announceChange announces a change that does not affect the window.
func (lc *lifecycle) announceChange(now time.Time) {
	switch lc.stage {
	case Left:
	case Displaced:
		// This is not gossiped: the gossip identifies nodes by name, and another process has this name.
		lc.table.self.Seq++
		lc.table.changes++
		lc.outbox.resendUnacked(now)
	default:
		lc.outbox.announce(now)
	}
}

// postponeIfNeeded postpones an imminent change by a lead, once, if a live peer has not
// acknowledged it, or if a peer's digest differs before a join. The rest of the lead is needed to
// distribute the new time. The change is not postponed if too little of it remains, or for a newly
// discovered peer.
//
// From never moves past the end of the last serving node, and does not move for a returning node
// that the quorum needs, because slots would have no owner.
func (lc *lifecycle) postponeIfNeeded(now time.Time) {
	effective := lc.pendingTime()
	if effective == nil || lc.isPostponed || !lc.outbox.isImminent(*effective, now) {
		return
	}
	isLagging := func(p *peerState) bool { return lc.isLagging(now, *effective, p) }
	if !slices.ContainsFunc(lc.table.peers, isLagging) {
		return
	}

	next := effective.Add(lc.cfg.Lead)
	if lc.stage == Joining {
		isNeeded := lc.isReturning && lc.table.currentView().Size(*effective) <= lc.cfg.Quorum.Size
		next = minNonZeroTime(next, lc.table.findServiceEnd(now))
		if !next.After(*effective) || isNeeded {
			return
		}

		// A peer may receive the new time only after the old one. The empty window shows it that this node
		// has not served the slots in between, so that it can catch up.
		lc.table.self.closeWindow(*effective)
	}

	// There is only one postponement, or a peer that never acknowledges would block the change for ever.
	lc.isPostponed = true
	lc.postponements++
	*effective = next
	lc.outbox.announce(now)
}

// isLagging reports whether p is a reason to postpone the change at the effective time.
func (lc *lifecycle) isLagging(now, effective time.Time, p *peerState) bool {
	// A suspect is probably dead, and would not acknowledge a later time either.
	if !p.suspicion.since.IsZero() || p.hasDeparted(now) {
		return false
	}
	if lc.outbox.isAckOverdue(p, lc.table.self.Seq, now) {
		return true
	}

	digestDiffers := !p.watchedSince.IsZero() && !p.differsSince.IsZero()
	if lc.stage != Joining || !digestDiffers {
		return false
	}

	// Digests differ briefly after every change, and an exchange of entries usually repairs the rest. So a
	// new difference counts only when the period of isImminent is about to end.
	isLastChance := effective.Sub(now) <= lc.cfg.Lead/5
	return isLastChance || now.Sub(p.differsSince) > maxDigestMismatch
}

// pendingTime returns the field with the effective time of this node's pending change, or nil.
func (lc *lifecycle) pendingTime() *time.Time {
	switch {
	case lc.stage == Joining:
		return &lc.table.self.From
	case lc.stage == Leaving && lc.table.self.Until.After(lc.table.self.From):
		return &lc.table.self.Until
	case lc.stage == SteppingAside:
		return &lc.table.self.Former[0].Until
	}
	return nil
}

// advanceStage enters the next stage if its effective time has been reached.
func (lc *lifecycle) advanceStage(now time.Time) {
	switch {
	case lc.stage == Joining && !now.Before(lc.table.self.From):
		lc.stage = Serving
		lc.isReturning = false
		lc.contact.hasServed = true
		if !lc.fencedAt.IsZero() {
			lc.fencedFor += now.Sub(lc.fencedAt)
			lc.fencedAt = time.Time{}
		}
		lc.outbox.queueAction(Action{Do: Participate})
	case lc.stage == SteppingAside && !now.Before(lc.table.self.AsideAt()):
		lc.stage = Aside
		lc.outbox.queueAction(Action{Do: Withdraw})
	case lc.stage == Leaving && !now.Before(lc.table.self.Until):
		lc.stage = Left
		lc.outbox.queueAction(Action{Do: Terminate})
		lc.outbox.queueAction(Action{Do: Depart})
	}
}

// totalFenced returns the time that this node has spent between being fenced and serving again.
func (lc *lifecycle) totalFenced(now time.Time) time.Duration {
	if lc.fencedAt.IsZero() {
		return lc.fencedFor
	}
	return lc.fencedFor + max(now.Sub(lc.fencedAt), 0)
}
