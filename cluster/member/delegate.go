package member

import (
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/divvy-collector/divvy/cluster/member/alloystate"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// A delegate implements the callbacks of memberlist. Its methods do not block.
type delegate struct{ g *gossiper }

// NodeMeta returns this node's entry for the gossip.
func (d delegate) NodeMeta(limit int) []byte {
	b := *d.g.state.metadata.Load()
	if len(b) > limit {
		return nil
	}
	return b
}

// NotifyMsg handles a ckit broadcast.
func (d delegate) NotifyMsg(b []byte) {
	st, err := alloystate.Decode(b)
	if err != nil {
		d.g.counters.countEvent(eventUnknown)
		d.g.cfg.Log.Debug("cannot decode a gossip message", "err", err)
		return
	}

	d.g.counters.countEvent(eventState)
	var toForward alloystate.Statement
	var isNew bool
	d.g.state.withStates(func(s *alloystate.States) { toForward, isNew = s.Receive(st) })
	if isNew {
		d.g.broadcast(toForward)
		d.g.state.updateForeign()
	}
}

// GetBroadcasts returns the pending ckit broadcasts.
func (d delegate) GetBroadcasts(overhead, limit int) [][]byte {
	return d.g.outbox.nextBatch(overhead, limit, d.g.state.countMembers())
}

// LocalState returns the ckit states to send in a push/pull.
func (d delegate) LocalState(bool) (encoded []byte) {
	d.g.counters.countEvent(eventLocal)
	d.g.state.withStates(func(s *alloystate.States) { encoded = s.Snapshot().Encode() })
	return encoded
}

// MergeRemoteState merges the ckit states that a peer sent in a push/pull.
func (d delegate) MergeRemoteState(b []byte, _ bool) {
	d.g.counters.countEvent(eventRemote)
	snapshot, err := alloystate.DecodeSnapshot(b)
	if err != nil {
		d.g.cfg.Log.Debug("cannot decode the states of a peer", "err", err)
		return
	}

	var toForward []alloystate.Statement
	d.g.state.withStates(func(s *alloystate.States) { toForward = s.Merge(snapshot) })
	d.g.broadcast(toForward...)
	d.g.state.updateForeign()
}

// NotifyJoin records a new member.
func (d delegate) NotifyJoin(peer *memberlist.Node) {
	d.g.counters.countEvent(eventJoin)

	var ownState alloystate.Statement
	d.g.state.withStates(func(s *alloystate.States) {
		s.Join(peer.Name)
		ownState = s.Repeat()
	})
	d.g.state.recordMember(peer)
	d.g.adjustFanOut()

	// Only other software needs the state, and all nodes would gossip theirs at every join.
	if member, _ := decodeMember(peer); peer.Name != d.g.cfg.Name && member.isForeign() {
		d.g.broadcast(ownState)
	}
}

// NotifyUpdate records new metadata of a member.
func (d delegate) NotifyUpdate(peer *memberlist.Node) {
	d.g.counters.countEvent(eventUpdate)
	d.g.state.recordMember(peer)
	d.g.adjustFanOut()
}

// NotifyLeave records that a member left or was declared dead.
func (d delegate) NotifyLeave(peer *memberlist.Node) {
	d.g.counters.countEvent(eventLeave)
	d.g.state.removeMember(peer, d.g.liveness.isStalled)
	d.g.adjustFanOut()
}

// AckPayload returns this node's pulse for the response to a ping.
func (d delegate) AckPayload() []byte { return roster.EncodePulse(d.g.state.currentPulse()) }

// NotifyPingComplete records the pulse in a peer's response.
func (d delegate) NotifyPingComplete(peer *memberlist.Node, rtt time.Duration, payload []byte) {
	p, err := roster.DecodePulse(payload)
	if err != nil {
		return
	}

	d.g.state.update(func(r *roster.Roster, now time.Time) {
		// rtt ends with the arrival of the packet. A wait for the CPU since then would count as a skew.
		if r.IsStarved(now) || d.g.liveness.isStalled() {
			r.Heard(now, peer.Name, p.Instance)
		} else {
			r.Compare(now, peer.Name, p, rtt)
		}
	})
}

// NotifyMerge rejects a merge with a cluster that has a live node with a known name at another
// address. It consults the roster, which may detect a death sooner than the gossip.
func (d delegate) NotifyMerge(peers []*memberlist.Node) error {
	return d.g.state.checkNames(peers)
}

// NotifyConflict records that two addresses claim one name.
func (d delegate) NotifyConflict(existing, other *memberlist.Node) {
	d.g.counters.countEvent(eventConflict)

	a, _ := decodeMember(existing)
	b, _ := decodeMember(other)
	var isRestart bool
	d.g.state.withRoster(func(r *roster.Roster, now time.Time) {
		isRestart = r.Ended(now, existing.Name, a.instance) || r.Ended(now, other.Name, b.instance)
	})

	if !isRestart { // the gossip learns the new address of a restarted node later
		d.g.cfg.Log.Error("two nodes have one name; give each its own with --cluster.node-name",
			"name", existing.Name, "addr", a.addr, "other", b.addr)
	}
}
