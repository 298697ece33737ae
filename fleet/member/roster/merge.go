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
	known := e.Seq < r.table.self.Seq || e.Seq == r.table.self.Seq && !e.Down
	if known && e.Loans.Seq <= r.table.self.Loans.Seq || e.Seq > r.table.self.Seq && e.Seq-r.table.self.Seq > maxSeqAhead {
		return
	}
	if e.Down {
		r.falseDeaths++
		r.contact.recordAccusation(now)
	}
	r.table.self.Seq = max(r.table.self.Seq, e.Seq)
	if r.lifecycle.stage != Left {
		r.outbox.announceLoans(now, r.table.self.Loans.List)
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
	// Older builds leave some fields out, so these are merged separately.
	isExtended := p.mergeExtensions(&e) || e.Seq == p.Seq && e.Aside > p.Aside
	if e.Seq == p.Seq {
		p.Aside = max(p.Aside, e.Aside)
		e.Aside = p.Aside
	}
	if e.Seq == p.Seq && e.Down && p.Down { // one confirmation is enough
		p.IsUnconfirmed = p.IsUnconfirmed && e.IsUnconfirmed
		e.IsUnconfirmed = p.IsUnconfirmed
	}
	if e.mergeExtensions(&p.Entry); isExtended {
		r.table.changes++
	}
	switch {
	case !e.supersedes(&p.Entry):
		return isExtended
	case e.Down && !p.Down && (e.IsUnconfirmed || r.watch.hasIntactLifeline(p, now)):
		r.detector.verifyDeath(now, p, e)
		return isExtended
	case e.Down && !p.Down:
		r.deaths.recordDeath(now, p, e.DownAt.Add(storeLag))
	case p.Down && !e.Down:
		r.contact.recordRevival(now)
	}
	if e.Seq > p.Seq {
		p.markSeen(now) // only a live node raises its Seq
	}
	p.Entry = e
	r.table.changes++
	return true
}
