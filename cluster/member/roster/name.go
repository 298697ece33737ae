package roster

import "time"

// nameRejectionTimeout is how long a rejection prevents this node from joining. The node tries again every
// second, so the rejection is renewed in time while the name stays taken.
const nameRejectionTimeout = 3 * time.Second

// Rival returns the address of the process that keeps this node out because it
// has the same name; "" if there is none or its address is not known.
func (r *Roster) Rival() string {
	if p := r.table.findRival(); p != nil {
		return p.Addr
	}
	return ""
}

// Refused records that the gossip has rejected this node because its name is in use. The rejection
// expires unless it is repeated.
func (r *Roster) Refused(now time.Time) { r.lifecycle.recordRejection(now) }

// recordRejection implements [Roster.Refused].
func (lc *lifecycle) recordRejection(now time.Time) {
	lc.rejectedAt = now
	if lc.stage != Left && lc.stage != Displaced {
		lc.yieldName(now)
	}
}

// resolveNameConflict withdraws this node if another process has priority for its name.
func (lc *lifecycle) resolveNameConflict(now time.Time) {
	if lc.stage != Left && lc.stage != Displaced && lc.table.findRival() != nil {
		lc.yieldName(now)
	}
}

// isNameTaken reports whether another process has this node's name.
func (lc *lifecycle) isNameTaken(now time.Time) bool {
	isRejected := !lc.rejectedAt.IsZero() && now.Sub(lc.rejectedAt) < nameRejectionTimeout
	return lc.table.findRival() != nil || isRejected
}

// yieldName withdraws this node in favour of another process with its name. Peers are notified
// directly, because the gossip identifies nodes by name.
func (lc *lifecycle) yieldName(now time.Time) {
	wasLeaving := lc.stage == Leaving
	lc.stage = Displaced
	lc.isReturning = false
	lc.table.isDisplaced = true
	lc.table.changes++

	self := &lc.table.self
	self.From = time.Time{}
	self.Until = time.Time{}
	self.Aside = NoFault
	self.Seq++
	self.Loans = Loans{Seq: self.Seq}

	lc.outbox.resendUnacked(now)

	// The departure waited for Until, which is now cleared.
	if wasLeaving {
		lc.startLeaving(now)
	}
}

// reclaimName ends the Displaced stage once the name is free.
func (lc *lifecycle) reclaimName(now time.Time) {
	if lc.stage == Displaced && !lc.isNameTaken(now) {
		lc.stage = Viewing
		lc.table.isDisplaced = false
		lc.table.changes++
	}
}

// twinProofTime is how long two processes with one name must both have lived to be twins. After a
// crash, the old process counts as alive for a few seconds.
const twinProofTime = 3 * time.Second

// FindTwins returns two peers that run under one name.
func (r *Roster) FindTwins(now time.Time) (a, b Entry, found bool) {
	alive := r.table.peers.listAlive(now)
	for i := 1; i < len(alive); i++ {
		p, q := alive[i-1], alive[i]
		if p.Name != q.Name || p.Addr == q.Addr {
			continue
		}

		bothKnown := maxTime(p.discoveredAt, q.discoveredAt).Add(twinProofTime)
		areBothAlive := p.seenAt.After(bothKnown) && q.seenAt.After(bothKnown)
		if areBothAlive && p.Until.IsZero() && q.Until.IsZero() {
			return p.Entry, q.Entry, true
		}
	}
	return Entry{}, Entry{}, false
}
