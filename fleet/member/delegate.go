package member

import (
	"fmt"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/divvy-collector/divvy/fleet/member/ckit"
	"github.com/divvy-collector/divvy/fleet/member/roster"
)

// A delegate implements the callbacks of memberlist. Its methods do not block.
type delegate struct{ n *Node }

// A gossipMember is a copy of the relevant fields of a memberlist.Node, which must not be read
// outside the callbacks.
type gossipMember struct {
	addr     string
	instance roster.Instance // 0 for a foreign node
}

// isForeign reports whether the member runs other software than divvy.
func (member gossipMember) isForeign() bool { return member.instance == 0 }

// decodeMember decodes the metadata of a member.
func decodeMember(m *memberlist.Node) (gossipMember, roster.Entry) {
	e, err := roster.DecodeMetadata(m.Meta, m.Name, m.Address())
	if err != nil {
		e.Instance = 0
	}
	return gossipMember{addr: m.Address(), instance: e.Instance}, e
}

// NodeMeta returns this node's entry for the gossip.
func (d delegate) NodeMeta(limit int) []byte {
	b := *d.n.metadata.Load()
	if len(b) > limit {
		return nil
	}
	return b
}

// NotifyMsg handles a ckit broadcast.
func (d delegate) NotifyMsg(b []byte) {
	st, err := ckit.Decode(b)
	if err != nil {
		d.n.meters.countEvent(eventUnknown)
		d.n.log.Debug("cannot decode a gossip message", "err", err)
		return
	}
	d.n.meters.countEvent(eventState)
	d.n.mu.Lock()
	toForward, isNew := d.n.states.Hear(st)
	d.n.mu.Unlock()
	if isNew {
		d.n.broadcast(toForward)
		d.n.update(d.n.updateForeignLocked)
	}
}

// GetBroadcasts returns the pending ckit broadcasts.
func (d delegate) GetBroadcasts(overhead, limit int) [][]byte {
	d.n.mu.Lock()
	nodes := len(d.n.members) + 1
	d.n.mu.Unlock()
	return d.n.outbox.nextBatch(overhead, limit, nodes)
}

// LocalState returns the ckit states to send in a push/pull.
func (d delegate) LocalState(bool) []byte {
	d.n.meters.countEvent(eventLocal)
	d.n.mu.Lock()
	defer d.n.mu.Unlock()
	return d.n.states.Snapshot().Encode()
}

// MergeRemoteState merges the ckit states that a peer sent in a push/pull.
func (d delegate) MergeRemoteState(b []byte, _ bool) {
	d.n.meters.countEvent(eventRemote)
	snapshot, err := ckit.DecodeSnapshot(b)
	if err != nil {
		d.n.log.Debug("cannot decode the states of a peer", "err", err)
		return
	}
	d.n.mu.Lock()
	toForward := d.n.states.Merge(snapshot)
	d.n.mu.Unlock()
	for _, st := range toForward {
		d.n.broadcast(st)
	}
	d.n.update(d.n.updateForeignLocked)
}

// NotifyJoin records a new member.
func (d delegate) NotifyJoin(peer *memberlist.Node) {
	d.n.meters.countEvent(eventJoin)
	d.n.mu.Lock()
	d.n.states.Join(peer.Name)
	ownState := d.n.states.Repeat()
	d.n.mu.Unlock()
	d.recordMember(peer)
	// Only other software needs the state, and all nodes would gossip theirs at every join.
	if member, _ := decodeMember(peer); peer.Name != d.n.cfg.Name && member.isForeign() {
		d.n.broadcast(ownState)
	}
}

// NotifyUpdate records new metadata of a member.
func (d delegate) NotifyUpdate(peer *memberlist.Node) {
	d.n.meters.countEvent(eventUpdate)
	d.recordMember(peer)
}

func (d delegate) recordMember(peer *memberlist.Node) {
	if peer.Name == d.n.cfg.Name {
		d.n.mu.Lock()
		d.n.gossiped = string(peer.Meta)
		d.n.mu.Unlock()
		return
	}
	member, e := decodeMember(peer)
	d.n.update(func(now time.Time) {
		d.n.members[peer.Name] = member
		if member.instance != 0 {
			d.n.roster.Learn(now, e)
		}
		d.n.updateForeignLocked(now)
	})
}

// NotifyLeave records that a member left or was declared dead.
func (d delegate) NotifyLeave(peer *memberlist.Node) {
	d.n.meters.countEvent(eventLeave)
	if peer.Name == d.n.cfg.Name {
		return
	}
	name, left := peer.Name, peer.State == memberlist.StateLeft
	member, _ := decodeMember(peer)
	d.n.update(func(now time.Time) {
		delete(d.n.members, name)
		d.n.states.Leave(name)
		if member.instance != 0 && !left && !d.n.isStalled() {
			d.n.roster.GivenUp(now, name, member.instance)
		}
		d.n.roster.SetForeign(now, name, false)
	})
}

// updateForeignLocked records in the roster which foreign nodes participate. The caller must hold
// mu.
func (n *Node) updateForeignLocked(now time.Time) {
	for name, member := range n.members {
		n.roster.SetForeign(now, name, member.instance == 0 && n.states.Of(name) == ckit.Participant)
	}
}

// AckPayload returns this node's pulse for the response to a ping.
func (d delegate) AckPayload() []byte { return roster.EncodePulse(d.n.currentPulse()) }

// NotifyPingComplete records the pulse in a peer's response.
func (d delegate) NotifyPingComplete(peer *memberlist.Node, rtt time.Duration, payload []byte) {
	if p, err := roster.DecodePulse(payload); err == nil {
		d.n.update(func(now time.Time) { d.n.roster.Compare(now, peer.Name, p, rtt) })
	}
}

// NotifyMerge rejects a merge with a cluster that has a live node with a known name at another
// address. It consults the roster, which may detect a death sooner than the gossip.
func (d delegate) NotifyMerge(peers []*memberlist.Node) error {
	n, now := d.n, time.Now().Round(0)
	n.mu.Lock()
	defer n.mu.Unlock()
	hasEnded := func(name string, member gossipMember) bool {
		return member.instance != 0 && n.roster.Ended(now, name, member.instance)
	}
	for _, p := range peers {
		theirs, _ := decodeMember(p)
		if p.State != memberlist.StateAlive || hasEnded(p.Name, theirs) {
			continue
		}
		if p.Name == n.cfg.Name && theirs.addr != n.cfg.Advertise.String() {
			n.roster.Refused(now)
			n.meters.countEvent(eventConflict)
			return fmt.Errorf("node name %q is taken by %s", p.Name, theirs.addr)
		}
		if ours, ok := n.members[p.Name]; ok && ours.addr != theirs.addr && !hasEnded(p.Name, ours) {
			n.meters.countEvent(eventConflict)
			return fmt.Errorf("node name %q is taken by %s; %s must have another one", p.Name, ours.addr, theirs.addr)
		}
	}
	return nil
}

// NotifyConflict records that two addresses claim one name.
func (d delegate) NotifyConflict(existing, other *memberlist.Node) {
	d.n.meters.countEvent(eventConflict)
	a, _ := decodeMember(existing)
	b, _ := decodeMember(other)
	now := time.Now().Round(0)
	d.n.mu.Lock()
	isRestart := d.n.roster.Ended(now, existing.Name, a.instance) || d.n.roster.Ended(now, other.Name, b.instance)
	d.n.mu.Unlock()
	if !isRestart { // the gossip learns the new address of a restarted node later
		d.n.log.Error("two nodes have one name; give each its own with --cluster.node-name",
			"name", existing.Name, "addr", a.addr, "other", b.addr)
	}
}
