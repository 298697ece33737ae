package roster

import (
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// Learn merges entries that a peer sent, by gossip or directly. It reports whether any of them was
// new.
func (r *Roster) Learn(now time.Time, entries ...Entry) (isChanged bool) {
	for _, e := range entries {
		if e.Name == r.cfg.Name && e.Instance == r.cfg.Instance {
			r.refuteIfWrong(now, e)
			continue
		}
		if r.mergeEntry(now, e) {
			isChanged = true
			r.markReplacedDown(now, e.Name)
		}
	}
	if isChanged {
		r.resolveNameConflict(now)
	}
	return isChanged
}

// maxSeqAhead limits how far a received copy of this node's entry may be ahead in Seq. Only this
// node raises its Seq, so a higher value comes from a faulty or malicious peer.
const maxSeqAhead = 1 << 16

// refuteIfWrong announces this node again if a received copy of its entry is marked down or has
// loans that it never had. From and Until do not change: this node has continued to serve, and the
// new owners of its keys stop when they receive the announcement.
func (r *Roster) refuteIfWrong(now time.Time, e Entry) {
	known := e.Seq < r.self.Seq || e.Seq == r.self.Seq && !e.Down
	if known && e.Loans.Seq <= r.self.Loans.Seq || e.Seq > r.self.Seq && e.Seq-r.self.Seq > maxSeqAhead {
		return
	}
	if e.Down {
		r.counts.FalseDeaths++
		r.contact.recordAccusation(now)
	}
	r.self.Seq = max(r.self.Seq, e.Seq)
	if r.stage != Left {
		r.announceLoans(now, r.self.Loans.List)
	}
}

// mergeEntry stores e if it is newer than the known entry, and reports whether the entry has
// changed.
func (r *Roster) mergeEntry(now time.Time, e Entry) bool {
	i, known := r.findIndex(e.Name, e.Instance)
	if !known {
		if len(r.peers) >= maxPeers || len(r.listNamed(e.Name)) >= maxNamesakes || e.hasDeparted(now) && now.Sub(e.endTime()) > r.cfg.Retain {
			return false
		}
		e = r.applyTombstone(e)
		r.peers = slices.Insert(r.peers, i, &peerState{Entry: e, hash: hashName(e.Name), discoveredAt: now, seenAt: now, lastClock: e.Instance.Started()})
		r.changes++
		return true
	}
	l := r.peers[i]
	// Older builds leave some fields out, so these are merged separately.
	isExtended := l.mergeExtensions(&e) || e.Seq == l.Seq && e.Aside > l.Aside
	if e.Seq == l.Seq {
		l.Aside = max(l.Aside, e.Aside)
		e.Aside = l.Aside
	}
	if e.mergeExtensions(&l.Entry); isExtended {
		r.changes++
	}
	switch {
	case !e.supersedes(&l.Entry):
		return isExtended
	case e.Down && !l.Down && r.hasIntactLifeline(l, now):
		// The peer is reachable from here. Forward the report, so that the peer refutes it.
		r.queueAction(Action{Do: Send, Peer: l.Name, Addr: l.Addr, Entries: []Entry{e}})
		return isExtended
	case e.Down && !l.Down:
		r.recordDeath(now, l, e.DownAt.Add(storeLag))
	case l.Down && !e.Down:
		r.contact.recordRevival(now)
	}
	if e.Seq > l.Seq {
		r.markSeen(l, now) // only a live node raises its Seq
	}
	l.Entry = e
	r.changes++
	return true
}

// hasIntactLifeline reports whether the peer is watched, is not suspected and was seen recently.
func (r *Roster) hasIntactLifeline(l *peerState, now time.Time) bool {
	return !l.watchedSince.IsZero() && l.suspicion.since.IsZero() && now.Sub(l.seenAt) < r.cfg.Silence/2
}

// recordDeath records a death for metrics and for the choice of watched peers.
func (r *Roster) recordDeath(now time.Time, l *peerState, proof time.Time) {
	l.diedAt = now
	r.counts.Deaths++
	if !l.From.IsZero() && !now.Before(l.From) {
		r.deaths = append(r.deaths, Death{Name: l.Name, Instance: l.Instance, Proof: proof, Known: now})
	}
}

// markReplacedDown marks the previous incarnations of a node down if it has restarted at the same
// address, which two processes cannot share.
func (r *Roster) markReplacedDown(now time.Time, name string) {
	namesakes := r.listNamed(name)
	for _, old := range namesakes {
		hasOwnAddr := name == r.cfg.Name && old.Addr == r.cfg.Addr
		isRestarted := slices.ContainsFunc(namesakes, func(l *peerState) bool {
			return !l.Down && l.Addr == old.Addr && l.Instance > old.Instance
		})
		if !old.hasDeparted(now) && (hasOwnAddr || isRestarted) && !r.lacksProof(now, old) {
			r.markDown(now, old)
		}
	}
}

// findRival returns a live peer that has this node's name and priority over it, or nil.
func (r *Roster) findRival() *peerState {
	for _, l := range r.listNamed(r.cfg.Name) {
		if l.claimsName() && l.Addr != r.cfg.Addr && l.hasPriorityOver(&r.self) {
			return l
		}
	}
	return nil
}

// Rival returns the address of the process that keeps this node out because it
// has the same name; "" if there is none or its address is not known.
func (r *Roster) Rival() string {
	if l := r.findRival(); l != nil {
		return l.Addr
	}
	return ""
}

// resolveNameConflict withdraws this node if another process has priority for its name.
func (r *Roster) resolveNameConflict(now time.Time) {
	if r.stage != Left && r.stage != Displaced && r.findRival() != nil {
		r.yieldName(now)
	}
}

// Refused records that the gossip has rejected this node because its name is in use. The rejection
// expires unless it is repeated.
func (r *Roster) Refused(now time.Time) {
	r.rejectedAt = now
	if r.stage != Left && r.stage != Displaced {
		r.yieldName(now)
	}
}

// nameRejectionTimeout is how long a rejection prevents this node from joining.
const nameRejectionTimeout = 3 * time.Second

// isNameTaken reports whether another process has this node's name.
func (r *Roster) isNameTaken(now time.Time) bool {
	return r.findRival() != nil || !r.rejectedAt.IsZero() && now.Sub(r.rejectedAt) < nameRejectionTimeout
}

// yieldName withdraws this node in favour of another process with its name. Peers are notified
// directly, because the gossip identifies nodes by name.
func (r *Roster) yieldName(now time.Time) {
	r.stage = Displaced
	r.changes++
	r.self.From, r.self.Until, r.self.Aside = time.Time{}, time.Time{}, NoFault
	r.isReturning = false
	r.self.Seq++
	r.self.Loans = Loans{Seq: r.self.Seq}
	r.resendUnacked(now)
}

// SetForeign records whether a foreign node, which has no divvy metadata, participates.
func (r *Roster) SetForeign(now time.Time, name string, takesPart bool) {
	m, known := r.foreign[name]
	switch {
	case takesPart && (!known || !m.Until.IsZero()):
		r.foreign[name] = owner.Member{Name: name, From: truncateMillis(now), Peer: true, Foreign: true}
		r.changes++
	case !takesPart && known && m.Until.IsZero():
		m.Until = truncateMillis(now)
		r.foreign[name] = m
		r.changes++
	}
}

const expiryInterval = time.Second

// expireDeparted removes members that departed more than Config.Retain ago. It keeps them while the
// cluster is below the quorum, whose timeout starts at their departure.
func (r *Roster) expireDeparted(now time.Time) {
	if now.Sub(r.expiredAt).Abs() < expiryInterval {
		return
	}
	r.expiredAt = now
	if r.cfg.Quorum.Size > 1 {
		if _, below := r.View().Below(now); below {
			return
		}
	}
	var ended []*peerState
	r.peers = slices.DeleteFunc(r.peers, func(l *peerState) bool {
		if !l.hasDeparted(now) || now.Sub(maxTime(l.endTime(), l.seenAt)) <= r.cfg.Retain {
			return false
		}
		ended = append(ended, l)
		return true
	})
	r.addTombstones(now, ended)
	if len(ended) > 0 {
		r.changes++
	}
	for name, m := range r.foreign {
		if !m.Until.IsZero() && now.Sub(m.Until) > r.cfg.Retain {
			delete(r.foreign, name)
			r.changes++
		}
	}
}

func maxTime(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}

// minNonZeroTime returns the earlier of two times, ignoring a zero time.
func minNonZeroTime(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// truncateMillis truncates t to the precision of an Entry. It strips the monotonic reading.
func truncateMillis(t time.Time) time.Time { return time.UnixMilli(t.UnixMilli()) }
