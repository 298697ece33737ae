package roster

import (
	"slices"
	"time"
)

// An outbox queues actions for the caller of the roster, and delivers this node's entry to each
// peer until the peer acknowledges it.
type outbox struct {
	cfg   *Config
	table *table

	actions []Action
}

func (o *outbox) queueAction(a Action) { o.actions = append(o.actions, a) }

// drainActions implements [Roster.Take].
func (o *outbox) drainActions() []Action {
	list := o.actions
	o.actions = nil
	return list
}

// sendEntries sends entries to a peer once. Several actions may share the slice.
func (o *outbox) sendEntries(to *peerState, entries []Entry) {
	o.queueAction(Action{Do: Send, Peer: to.Name, Addr: to.Addr, Entries: entries})
}

// sendSelf sends this node's entry to a peer.
func (o *outbox) sendSelf(p *peerState, now time.Time) {
	p.sentAt = now
	o.queueAction(Action{Do: Send, Peer: p.Name, Addr: p.Addr, Entries: []Entry{o.table.self}})
}

// announce increments this node's Seq and distributes its entry: by gossip, and directly to every
// live peer.
func (o *outbox) announce(now time.Time) {
	o.table.self.Seq++
	o.table.changes++

	// The new entry supersedes the one in earlier actions.
	o.actions = slices.DeleteFunc(o.actions, func(a Action) bool {
		return a.Do == Send && a.Entries[0].Name == o.cfg.Name && a.Entries[0].Instance == o.cfg.Instance
	})

	o.queueAction(Action{Do: Announce})
	for _, p := range o.table.peers.listAlive(now) {
		o.sendSelf(p, now)
	}
}

// announceToWatched is like announce for a change that moves no key. The other peers get it through the
// comparison of digests, unless they still have to acknowledge an earlier change.
func (o *outbox) announceToWatched(now time.Time) {
	for _, p := range o.table.peers {
		if p.watchedSince.IsZero() && p.ackedSeq == o.table.self.Seq {
			p.ackedSeq++
		}
	}

	o.table.self.Seq++
	o.table.changes++
	o.resendUnacked(now)
}

// announceLoans replaces this node's loans and announces them.
func (o *outbox) announceLoans(now time.Time, list []Loan) {
	// announce raises the entry to this Seq.
	o.table.self.Loans = Loans{Seq: o.table.self.Seq + 1, List: list}
	o.announce(now)
}

// recordAck implements [Roster.Acked].
func (o *outbox) recordAck(now time.Time, name string, instance Instance, seq uint32) {
	if p := o.table.peers.findPeer(name, instance); p != nil {
		p.markSeen(now)

		// Responses may arrive out of order.
		p.ackedSeq = max(p.ackedSeq, seq)
	}
}

// resendUnacked sends this node's entry again to the peers that have not acknowledged it.
func (o *outbox) resendUnacked(now time.Time) {
	for _, p := range o.table.peers {
		if p.ackedSeq < o.table.self.Seq && now.Sub(p.sentAt) >= o.cfg.Resend && !p.hasDeparted(now) {
			o.sendSelf(p, now)
		}
	}
}

// isImminent reports whether an effective time is close enough to check the acknowledgements, but
// far enough to announce another time.
func (o *outbox) isImminent(effective, now time.Time) bool {
	left := effective.Sub(now)

	// With the defaults, this is from 2 s to 500 ms before the effective time. By then a
	// change has been sent about six times. A later correction might not reach every peer, and
	// those peers would switch at the old time.
	return left <= o.cfg.Lead*2/5 && left >= o.cfg.Lead/10
}

// isAckOverdue reports whether a live peer has had time to acknowledge seq and has not done so. A
// node that stands aside because it is unreachable polls instead.
func (o *outbox) isAckOverdue(p *peerState, seq uint32, now time.Time) bool {
	// A peer that was just discovered gets the time for one message and one retry.
	hasHadTime := now.Sub(p.discoveredAt) > 2*o.cfg.Resend
	isExempt := p.hasDeparted(now) || p.Aside == UnreachableNode
	return p.ackedSeq < seq && hasHadTime && !isExempt
}
