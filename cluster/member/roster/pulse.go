package roster

import "time"

// maxDigestMismatch is how long a digest may differ before entries are exchanged. Digests differ briefly after
// every change, so it leaves time for a repeated message and the next pulse.
const maxDigestMismatch = time.Second

// A Pulse is the status that a node sends on its lifelines and in every response.
type Pulse struct {
	Instance Instance
	Clock    time.Time // its wall clock
	Digest   uint64
	Checksum uint64 // see Roster.SetChecksum; 0: none

	IsStarved bool // see Roster.IsStarved
}

// Pulse returns the current pulse of this node.
func (r *Roster) Pulse(now time.Time) Pulse {
	p := Pulse{Instance: r.cfg.Instance, Clock: now, Digest: r.table.currentDigest(now), IsStarved: r.IsStarved(now)}
	if !r.contact.awaitsRequest() { // otherwise the watchers must poll, which shows that they reach this node
		p.Checksum = r.checksum
	}
	return p
}

// SetChecksum sets a value for this node's pulses, which the roster does not interpret.
func (r *Roster) SetChecksum(sum uint64) { r.checksum = sum }

// LookUpChecksum returns the checksum in the last pulse of a peer's lifeline, or 0 unless that is intact.
func (r *Roster) LookUpChecksum(now time.Time, name string) uint64 {
	for _, p := range r.table.peers.listNamed(name) {
		if !p.hasDeparted(now) && r.watch.hasIntactLifeline(p, now) && now.Sub(p.pulsedAt) < r.cfg.Silence {
			return p.checksum
		}
	}
	return 0
}

// Compare records a peer's pulse. rtt is the round-trip time of the request, or negative for a
// pulse on a lifeline, which is not used to measure skew.
func (r *Roster) Compare(now time.Time, name string, p Pulse, rtt time.Duration) {
	peer := r.table.peers.findPeer(name, p.Instance)
	if peer == nil {
		return
	}

	// Each watcher sees such a pause, also if it is too short for a verdict.
	wasWatched := !peer.watchedSince.IsZero() && peer.pulsedAt.After(peer.watchedSince)
	hasGap := p.Clock.Sub(peer.lastClock) > slowPulseGap
	if rtt < 0 && wasWatched && hasGap {
		r.recordSlowPeer(now, name)
	}

	peer.markSeen(now)
	peer.isStarved = p.IsStarved
	peer.lastClock = maxTime(peer.lastClock, p.Clock)
	if rtt < 0 {
		peer.checksum = p.Checksum
		peer.pulsedAt = now
	} else {
		hasStepped := peer.recordSkew(now, p.Clock, rtt, r.cfg.MaxSkew)
		if hasStepped {
			// After a step back, the maximum would date a later death in the peer's future.
			peer.lastClock = p.Clock
		}
	}

	switch {
	case p.Digest == r.table.currentDigest(now):
		peer.differsSince = time.Time{}
	case peer.differsSince.IsZero():
		peer.differsSince = now
	}
}

// Disagreed returns how long the digest of some peer has differed from this node's, or 0 if none
// differs.
func (r *Roster) Disagreed(now time.Time) time.Duration {
	if r.digests.agreedAt.IsZero() || !r.ticks.tickedAt.After(r.digests.agreedAt) {
		return 0
	}
	return now.Sub(r.digests.agreedAt)
}

// Digest returns a hash of the state that determines ownership. Nodes with equal digests agree on
// every owner from now on.
func (r *Roster) Digest(now time.Time) uint64 { return r.table.currentDigest(now) }
