package roster

import (
	"cmp"
	"slices"
	"time"
)

// A peerState is the entry of another incarnation, with this node's own observations of it.
type peerState struct {
	Entry
	hash         uint64    // of Name; the position in the watch order
	diedAt       time.Time // when its latest death became known here; zero: never
	discoveredAt time.Time // when its entry first arrived
	seenAt       time.Time // the last proof of life, by the local clock
	lastClock    time.Time // the same by its own clock; it has processed the slots until then
	watchedSince time.Time // zero: this node keeps no lifeline to it
	ackedSeq     uint32    // the latest Seq of this node that it has acknowledged
	sentAt       time.Time // when this node's entry was last sent to it

	isProbed   bool // the current wide watch has added it
	isStarved  bool // by its latest pulse
	hasRefused bool // a connection since seenAt, so its host is reachable and its process has ended

	pulsedAt time.Time // of the last pulse on its lifeline
	checksum uint64    // in that pulse

	suspicion suspicion
	clockOffset
	differsSince time.Time // since when its digest differs from the local one; zero: they are equal
	syncedAt     time.Time // when a differing digest last caused an exchange of entries
}

// A suspicion tracks the indirect probes of a peer that may be dead.
type suspicion struct {
	since     time.Time // zero: the peer is not suspected
	probedAt  time.Time // the start of the latest round; zero: none yet
	reachedAt time.Time // when a witness last reached the peer
	witnesses int       // in this round
	failures  int       // witnesses in this round that did not reach the peer
	isRetry   bool      // the previous round failed after a long series of successes

	reportedAt time.Time // when the first doubtful report of its death arrived; zero: never
}

// markSeen records a proof of life, which ends any suspicion.
func (p *peerState) markSeen(now time.Time) {
	p.seenAt = now
	p.hasRefused = false
	p.suspicion = suspicion{}
}

// A peerList holds incarnations sorted by name, then by instance.
type peerList []*peerState

// findIndex returns the index at which an incarnation is or would be inserted, and whether it is
// there.
func (ps peerList) findIndex(name string, instance Instance) (int, bool) {
	return slices.BinarySearchFunc(ps, instance, func(p *peerState, instance Instance) int {
		return cmp.Or(cmp.Compare(p.Name, name), cmp.Compare(p.Instance, instance))
	})
}

// findPeer returns the state of an incarnation, or nil.
func (ps peerList) findPeer(name string, instance Instance) *peerState {
	if i, ok := ps.findIndex(name, instance); ok {
		return ps[i]
	}
	return nil
}

// listNamed returns the incarnations with a name, the oldest first.
func (ps peerList) listNamed(name string) []*peerState {
	from, _ := ps.findIndex(name, 0)
	to := from
	for to < len(ps) && ps[to].Name == name {
		to++
	}
	return ps[from:to]
}

// hasNamesake reports whether another incarnation has the name of the one at index i.
func (ps peerList) hasNamesake(i int) bool {
	hasEarlier := i > 0 && ps[i-1].Name == ps[i].Name
	hasLater := i+1 < len(ps) && ps[i+1].Name == ps[i].Name
	return hasEarlier || hasLater
}

// listAlive returns a new list of the peers that have not departed.
func (ps peerList) listAlive(now time.Time) []*peerState {
	list := make([]*peerState, 0, len(ps))
	for _, p := range ps {
		if !p.hasDeparted(now) {
			list = append(list, p)
		}
	}
	return list
}

// hasSuspects reports whether a live peer is suspected. Other nodes would have to relay a change to
// it, which takes as long as a lead.
func (ps peerList) hasSuspects(now time.Time) bool {
	return slices.ContainsFunc(ps.listAlive(now), func(p *peerState) bool { return !p.suspicion.since.IsZero() })
}

// newPeerGracePeriod is how long this node leaves it to others to declare a newly discovered peer
// dead. It exceeds Config.Silence plus a round of probes, which those nodes need.
const newPeerGracePeriod = 5 * time.Second

// lacksProof reports whether a peer was just discovered and has sent this node no pulse, so that
// another node can determine its time of death more accurately.
func (ps peerList) lacksProof(now time.Time, p *peerState) bool {
	return p.lastClock.Equal(p.Instance.Started()) && now.Sub(p.discoveredAt) < newPeerGracePeriod &&
		slices.ContainsFunc(ps, func(o *peerState) bool { return o.Name != p.Name && !o.hasDeparted(now) })
}
