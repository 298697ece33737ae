package roster

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/cespare/xxhash/v2"
)

const (
	maxDigestMismatch = time.Second      // how long a digest may differ before entries are exchanged
	skewMaxAge        = 30 * time.Second // age at which a less precise measurement may replace a skew
)

// A Pulse is the status that a node sends on its lifelines and in every response.
type Pulse struct {
	Instance Instance
	Clock    time.Time // its wall clock
	Digest   uint64
	Checksum uint64 // see Roster.SetChecksum; 0: none
}

// Pulse returns the current pulse of this node.
func (r *Roster) Pulse(now time.Time) Pulse {
	p := Pulse{Instance: r.cfg.Instance, Clock: now, Digest: r.Digest(now)}
	if !r.contact.awaitsRequest() { // otherwise the watchers must poll, which shows that they reach this node
		p.Checksum = r.checksum
	}
	return p
}

// SetChecksum sets a value for this node's pulses, which the roster does not interpret.
func (r *Roster) SetChecksum(sum uint64) { r.checksum = sum }

// LookUpChecksum returns the checksum in the last pulse of a peer's lifeline, or 0 unless that is intact.
func (r *Roster) LookUpChecksum(now time.Time, name string) uint64 {
	for _, l := range r.listNamed(name) {
		if !l.hasDeparted(now) && r.hasIntactLifeline(l, now) && now.Sub(l.pulsedAt) < r.cfg.Silence {
			return l.checksum
		}
	}
	return 0
}

// Compare records a peer's pulse. rtt is the round-trip time of the request, or negative for a
// pulse on a lifeline, which is not used to measure skew.
func (r *Roster) Compare(now time.Time, name string, p Pulse, rtt time.Duration) {
	l := r.findPeer(name, p.Instance)
	if l == nil {
		return
	}
	r.markSeen(l, now)
	l.lastClock = maxTime(l.lastClock, p.Clock)
	if rtt < 0 {
		l.checksum, l.pulsedAt = p.Checksum, now
	}
	if rtt >= 0 && (l.measuredAt.IsZero() || rtt <= l.rtt || now.Sub(l.measuredAt) > skewMaxAge) {
		l.skew, l.rtt, l.measuredAt = p.Clock.Sub(now.Add(-rtt/2)), rtt, now
	}
	switch {
	case p.Digest == r.Digest(now):
		l.differsSince = time.Time{}
	case l.differsSince.IsZero():
		l.differsSince = now
	}
}

// compareDigests exchanges entries with watched peers whose digest has differed for too long. A
// joining node waits only half as long. The digest of another peer comes from a single response,
// and would cause an exchange between all pairs of nodes after a batch of changes.
//
// In a large cluster, a node starts one exchange in each such period, and the peers take turns.
// Digests differ all the time while many nodes change, and more exchanges would only slow them down.
func (r *Roster) compareDigests(now time.Time) {
	timeout, allAgree := maxDigestMismatch, true
	if r.stage == Joining {
		timeout /= 2
	}
	var due []*peerState
	var lastSync time.Time
	for _, l := range r.peers {
		lastSync = maxTime(lastSync, l.syncedAt)
		if l.watchedSince.IsZero() {
			l.differsSince = time.Time{}
		}
		if l.differsSince.IsZero() || l.hasDeparted(now) {
			continue
		}
		if allAgree = false; now.Sub(maxTime(l.differsSince, l.syncedAt)) > timeout {
			due = append(due, l)
		}
	}
	if allAgree || r.agreedAt.IsZero() {
		r.agreedAt = now
	}
	if r.IsLarge() && len(due) > 0 {
		if now.Sub(lastSync) < timeout {
			return
		}
		due = []*peerState{slices.MinFunc(due, func(a, b *peerState) int { return a.syncedAt.Compare(b.syncedAt) })}
	}
	for _, l := range due {
		l.syncedAt = now
		r.counts.Disagreement++
		r.queueAction(Action{Do: Sync, Peer: l.Name, Addr: l.Addr})
	}
}

// Disagreed returns how long the digest of some peer has differed from this node's, or 0 if none
// differs.
func (r *Roster) Disagreed(now time.Time) time.Duration {
	if r.agreedAt.IsZero() || !r.tickedAt.After(r.agreedAt) {
		return 0
	}
	return now.Sub(r.agreedAt)
}

// A cachedDigest is a digest with the limits of its validity.
type cachedDigest struct {
	sum     uint64
	changes int       // the change count at which sum was computed
	until   time.Time // when the next entry departs; zero: none will
}

// Digest returns a hash of the state that determines ownership. Nodes with equal digests agree on
// every owner from now on.
func (r *Roster) Digest(now time.Time) uint64 {
	d := &r.digest
	if d.sum == 0 || d.changes != r.changes || !d.until.IsZero() && !now.Before(d.until) {
		*d = r.makeDigest(now)
	}
	return d.sum
}

func (r *Roster) makeDigest(now time.Time) cachedDigest {
	d := cachedDigest{changes: r.changes}
	var sum xxhash.Digest
	sum.Reset()
	// Older builds hash Seq alone, so this node does the same while one is alive.
	hasOlderBuild := slices.ContainsFunc(r.peers, func(l *peerState) bool { return !l.supportsLoans() && !l.hasDeparted(now) })
	var buf [64]byte
	add := func(e *Entry) {
		if e.hasDeparted(now) {
			return
		}
		if !e.Until.IsZero() && (d.until.IsZero() || e.Until.Before(d.until)) {
			d.until = e.Until
		}
		b := append(buf[:0], e.Name...)
		b = append(b, 0xFF)
		b = binary.BigEndian.AppendUint64(b, uint64(e.Instance))
		b = binary.BigEndian.AppendUint32(b, e.Seq)
		if !hasOlderBuild {
			b = binary.BigEndian.AppendUint32(b, e.Loans.Seq)
		}
		sum.Write(b)
	}
	at, _ := r.findIndex(r.cfg.Name, r.cfg.Instance)
	for _, l := range r.peers[:at] {
		add(&l.Entry)
	}
	add(&r.self)
	for _, l := range r.peers[at:] {
		add(&l.Entry)
	}
	d.sum = sum.Sum64() | 1 // never 0, which means none
	return d
}

// Skew returns the offset of the median clock of all nodes, including this one, from the local
// clock. It is positive if the peers are ahead.
func (r *Roster) Skew(now time.Time) time.Duration {
	return r.medianSkew(now, func(l *peerState) time.Duration { return l.skew })
}

// isSkewed reports whether the local clock is too far off to serve, however asymmetric the round
// trips were.
func (r *Roster) isSkewed(now time.Time) bool {
	lowerBound := func(l *peerState) time.Duration {
		if l.skew < 0 {
			return min(l.skew+l.rtt/2, 0)
		}
		return max(l.skew-l.rtt/2, 0)
	}
	isFar := func(l *peerState) bool { return l.skew.Abs() > r.cfg.MaxSkew } // avoids the median in most ticks
	return slices.ContainsFunc(r.peers, isFar) && r.medianSkew(now, lowerBound).Abs() > r.cfg.MaxSkew
}

func (r *Roster) medianSkew(now time.Time, skew func(*peerState) time.Duration) time.Duration {
	list := []time.Duration{0}
	for _, l := range r.peers {
		if !l.measuredAt.IsZero() && !l.hasDeparted(now) {
			list = append(list, skew(l))
		}
	}
	slices.Sort(list)
	return list[(len(list)-1)/2]
}

// Skews returns each peer's clock minus the local clock, by name, where it has been measured.
func (r *Roster) Skews(now time.Time) map[string]time.Duration {
	skews := map[string]time.Duration{}
	for _, l := range r.peers {
		if !l.measuredAt.IsZero() && !l.hasDeparted(now) {
			skews[l.Name] = l.skew
		}
	}
	return skews
}
