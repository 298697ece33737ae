package roster

import "time"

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
			r.deaths.markReplacedDown(now, e.Name)
		}
	}

	// This waits for all entries, because a later one may end the rival.
	if isChanged {
		r.lifecycle.resolveNameConflict(now)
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
	self := &r.table.self
	isKnown := e.Seq < self.Seq || (e.Seq == self.Seq && !e.Down)
	isCorrect := isKnown && e.Loans.Seq <= self.Loans.Seq
	isImplausible := e.Seq > self.Seq && e.Seq-self.Seq > maxSeqAhead
	if isCorrect || isImplausible {
		return
	}

	if e.Down && r.inquiry.isOpen() {
		r.inquiry.accusation = e
		return
	}
	if e.Down {
		r.falseDeaths++
		r.contact.recordAccusation(now)
	}

	// The announcement adds one, so it supersedes the received copy on all nodes.
	self.Seq = max(self.Seq, e.Seq)
	if r.lifecycle.stage != Left {
		r.outbox.announceLoans(now, self.Loans.List)
	}
}

// mergeEntry stores e if it is newer than the known entry, and reports whether the entry has
// changed. A report of a live peer's death is doubtful if it is unconfirmed or the peer's lifeline
// is intact. Such a report is verified instead of stored.
func (r *Roster) mergeEntry(now time.Time, e Entry) bool {
	i, known := r.table.peers.findIndex(e.Name, e.Instance)
	if !known {
		return r.table.insertPeer(now, i, e)
	}
	p := r.table.peers[i]

	// This precedes the comparison: the newer entry may come from the gossip, which omits the loans.
	isExtended := mergeBothWays(&p.Entry, &e)
	if isExtended {
		r.table.changes++
	}

	isNewDeath := e.Down && !p.Down
	switch {
	case !e.supersedes(&p.Entry):
		return isExtended
	case isNewDeath && (e.IsUnconfirmed || r.watch.hasIntactLifeline(p, now)):
		// A node that was cut off reports all its peers dead when it reconnects. Accepting that would move
		// the targets of healthy nodes, which would then be scraped twice.
		r.detector.verifyDeath(now, p, e)
		return isExtended
	case isNewDeath:
		r.deaths.recordDeath(now, p, e.DownAt.Add(storeLag))
	case p.Down && !e.Down:
		r.contact.recordRevival(now)
		r.recordSlowPeer(now, p.Name)
	}

	if e.Seq > p.Seq {
		p.markSeen(now) // only a live node raises its Seq
	}
	p.Entry = e
	r.table.changes++
	return true
}

// mergeBothWays merges the extensions and the confirmation of a death into both entries of
// one incarnation. It reports whether stored has changed, apart from IsUnconfirmed.
func mergeBothWays(stored, received *Entry) (isExtended bool) {
	isExtended = stored.mergeExtensions(received)
	received.mergeExtensions(stored)

	isSameDeath := received.Seq == stored.Seq && received.Down && stored.Down
	if isSameDeath { // one confirmation is enough
		stored.IsUnconfirmed = stored.IsUnconfirmed && received.IsUnconfirmed
		received.IsUnconfirmed = stored.IsUnconfirmed
	}
	return isExtended
}
