package roster

import (
	"maps"
	"slices"
	"time"
)

// A node that was paused does not know whether its peers have taken over its work. If it simply withdrew,
// a shortage of CPU time on all nodes would leave none that serves. So it asks them:
//
//	pause ─► exchange entries ─┬─ it was found dead, and a peer has served meanwhile ─► withdraw, and join again
//	                           ├─ otherwise, if all peers respond ─► continue, late
//	                           └─ otherwise ─► continue, and ignore short pauses for a while
const (
	// inquiryTimeout delays the slots further, so it allows for only a few attempts.
	inquiryTimeout = time.Second

	// maxIgnoredPause is below the 12 s after which the successor of an aggregate starts counting.
	maxIgnoredPause = 10 * time.Second

	// After maxPause a node withdraws without asking. Peers may have forgotten its death, after
	// Config.Retain, and Alloy's nodes cannot be asked.
	maxPause = 30 * time.Second
)

// An inquiry finds out whether this node was found dead during a pause. The zero value is none.
type inquiry struct {
	since      time.Time
	served     time.Time // the last slot before the pause
	isRepeated bool
	askedAt    time.Time
	silent     map[string]string // the addresses of the peers that have not responded, by name

	// The node asks itself too. The timeout starts with that response: before it, the node is too slow to
	// read those of its peers, and would repeat the slots that they have taken over.
	awaitsSelf bool
	slowAt     time.Time // the latest tick without it

	accusation   Entry // a report of this node's death, which it has not refuted yet
	hasSuccessor bool  // a peer that has served throughout the pause has responded
}

func (q *inquiry) isOpen() bool { return !q.since.IsZero() }

// Resume records that the process runs again after a pause. served is the time of its last slot. It
// reports whether the node has withdrawn at once, as with Fence. Otherwise see Permit.
func (r *Roster) Resume(now, served time.Time) (isFenced bool) {
	// A node that is giving up its work has successors, which catch up from its last slot.
	if r.lifecycle.isYielding() || now.Sub(served) > maxPause || r.lifecycle.hasJustStepped(now) {
		r.Fence(now, served)
		return true
	}

	r.contact.recordPause(now)

	// A pause during the inquiry starts it again, but only once, or the node might never serve.
	previous := r.inquiry
	if previous.isRepeated {
		return false
	}

	r.inquiry = inquiry{
		since:      now,
		served:     served,
		isRepeated: previous.isOpen(),
		silent:     map[string]string{},
		awaitsSelf: !r.contact.awaitsRequest(), // its own request would pass for that of a peer
		slowAt:     now,
		accusation: previous.accusation,
	}
	for _, p := range r.selectInformants(now) {
		r.inquiry.silent[p.Name] = p.Addr
	}
	return false
}

// selectInformants returns the peers that update this node after a pause. In a small cluster, they are all
// that may find it dead. A large one has a sample of those to which a connection is open.
func (r *Roster) selectInformants(now time.Time) []*peerState {
	if r.watch.isLarge() {
		return r.watch.successors[:maxWitnesses]
	}
	return r.table.peers.listAlive(now)
}

// RecordSync records the response to a Sync action that was sent at the given time. Call it after Learn.
func (r *Roster) RecordSync(name string, sent time.Time) {
	q := &r.inquiry
	if !q.isOpen() || sent.Before(q.since) {
		return
	}

	if name == r.cfg.Name {
		q.awaitsSelf = false
		return
	}

	hasServed := func(p *peerState) bool { return !p.Down && !p.From.IsZero() && !p.From.After(q.served) }
	q.hasSuccessor = q.hasSuccessor || slices.ContainsFunc(r.table.peers.listNamed(name), hasServed)
	delete(q.silent, name)
}

// advanceInquiry ends the inquiry, or asks the peers that have not responded.
func (r *Roster) advanceInquiry(now time.Time) {
	q := &r.inquiry
	elapsed := now.Sub(q.since).Abs()

	// The watchers that are not asked may still finish a round of probes.
	mayBeProbed := r.watch.isLarge() && elapsed < probeTimeout

	if q.awaitsSelf {
		q.slowAt = now
	}
	isOverdue := now.Sub(q.slowAt).Abs() >= inquiryTimeout || elapsed >= starvedTimeout*inquiryTimeout

	switch {
	case !q.isOpen():
	case q.accusation.Down && q.hasSuccessor:
		r.lifecycle.withdrawNow(now, q.served)
		r.closeInquiry(now)
	case len(q.silent) == 0 && !mayBeProbed:
		r.closeInquiry(now)
	case isOverdue:
		r.slowPeerAt = now
		r.closeInquiry(now)
	case now.Sub(q.askedAt) >= r.cfg.Resend/2:
		q.askedAt = now
		for _, name := range slices.Sorted(maps.Keys(q.silent)) {
			r.outbox.queueAction(Action{Do: Sync, Peer: name, Addr: q.silent[name]})
		}
		if q.awaitsSelf {
			r.outbox.queueAction(Action{Do: Sync, Peer: r.cfg.Name, Addr: r.cfg.Addr})
		}
	}
}

// closeInquiry ends the inquiry. It refutes this node's death, unless a withdrawal has superseded the report.
func (r *Roster) closeInquiry(now time.Time) {
	accusation := r.inquiry.accusation
	r.inquiry = inquiry{}
	r.refuteIfWrong(now, accusation)
}

// trackIgnoredPauses keeps this node ignoring pauses while both it and a peer have them. delay is the result
// of recordTick.
func (r *Roster) trackIgnoredPauses(now time.Time, delay time.Duration) {
	if !r.arePeersSlow(now) || r.inquiry.isOpen() {
		return
	}

	// After a delay, the pulses may still wait in this node's sockets.
	isPaused := func(p *peerState) bool { return now.Add(p.estimateSkew()).Sub(p.lastClock) > slowPulseGap }

	switch {
	case delay > lateTick:
		r.contact.recordPause(now)
	case delay == 0 && r.ticks.hasLateTicks(now) && slices.ContainsFunc(r.watch.watched, isPaused):
		r.slowPeerAt = now
	}
}

func (r *Roster) arePeersSlow(now time.Time) bool {
	return now.Sub(r.slowPeerAt).Abs() < starvationPeriod
}

// Permit reports whether the node may act on its View, which it may not while it asks its peers after a
// pause. Resume need not be called for pauses up to the returned length, which is 0 unless the peers are
// short of CPU time too.
func (r *Roster) Permit(now time.Time) (mayServe bool, ignoredPause time.Duration) {
	if !r.lifecycle.isYielding() && r.arePeersSlow(now) {
		ignoredPause = maxIgnoredPause
	}
	return !r.inquiry.isOpen(), ignoredPause
}
