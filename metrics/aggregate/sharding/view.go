package sharding

import (
	"math"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/cluster/owner"
	"github.com/divvy-collector/divvy/metrics/aggregate/wire"
)

// A peer is one window of another node. A node that restarts is a new peer.
type peer struct {
	member owner.Member

	lacks    bool // it does not have the component
	wasAsked bool // a request to it has ended

	// Parts wait until an empty request has succeeded: at first, after a failure, and before a Final.
	// So the peer has accepted the hello, and a Final does not become uncertain because it has exited.
	isReady bool

	probeAt int64
	retryAt int64

	isBusy  bool // a request is in flight
	hasMore bool // more parts are ready

	request *Request // that is being built
}

// A membership derives the peers and the owners from the View, and releases the shards that move away.
type membership struct {
	clock *clock
	table *shardTable
	plan  *Plan

	view       owner.View
	viewUntil  int64 // when owners may change next; 0: they are out of date
	peers      []*peer
	lacking    []string
	ownsAll    bool
	isStopping bool

	tickets, confirmed int // see Plan.Ticket
}

// SetView replaces the View.
func (ms *membership) SetView(view owner.View) {
	ms.view = view
	ms.viewUntil = 0
	ms.clock.wakeNow()
}

// Stop gives up all shards, whatever the View says. The caller continues until IsDone, and then
// saves ListHandover.
func (ms *membership) Stop() {
	ms.isStopping = true
	ms.viewUntil = 0
	ms.clock.wakeNow()
}

// ConfirmOrder releases the shards of a ticket and of all earlier ones.
func (ms *membership) ConfirmOrder(ticket int) {
	ms.confirmed = max(ms.confirmed, ticket)
	ms.clock.wakeNow()
}

// updatePeers lists the other members that serve now or later.
func (ms *membership) updatePeers(now time.Time) {
	var peers []*peer
	for _, m := range ms.view.Members() {
		hasEnded := !m.Until.IsZero() && !m.Until.After(now)
		if hasEnded || ms.isSelf(m) {
			continue
		}

		p := ms.findPeer(m)
		if p == nil {
			p = &peer{}
		}
		if m.Config != p.member.Config { // it may have gained or lost the component
			p.probeAt = 0
		}

		p.member = m
		p.lacks = p.lacks || m.Foreign
		peers = append(peers, p)
	}
	ms.peers = peers
}

func (ms *membership) isSelf(m owner.Member) bool {
	return m.Name == ms.table.cfg.Self && !m.Peer && !m.Foreign
}

func (ms *membership) findPeer(m owner.Member) *peer {
	for _, p := range ms.peers {
		if p.member.Name == m.Name && p.member.From.Equal(m.From) && p.member.Foreign == m.Foreign {
			return p
		}
	}
	return nil
}

func (ms *membership) updateOwners(now time.Time) {
	ms.ownsAll = true
	for i := range ms.table.shards {
		s := &ms.table.shards[i]
		m, hasOwner := ms.view.Owner(s.key, now)
		switch {
		case !hasOwner:
			ms.setOwner(s, false, nil)
		case ms.isSelf(m):
			ms.setOwner(s, !ms.isStopping, nil)
		default:
			ms.setOwner(s, false, ms.findPeer(m))
		}

		ms.ownsAll = ms.ownsAll && s.isOwned
		s.successor = nil
		if s.isOwned {
			if successor, ok := ms.view.Successor(s.key, now); ok {
				s.successor = ms.findPeer(successor)
			}
		}
	}

	ms.viewUntil = math.MaxInt64
	if changes := ms.view.EffectiveTimes(now, now.AddDate(1, 0, 0)); len(changes) > 0 {
		ms.viewUntil = max(changes[0].UnixMilli(), ms.clock.now+1)
	}
}

// setOwner applies a result of the View.
func (ms *membership) setOwner(s *localShard, isOwned bool, remote *peer) {
	if isOwned == s.isOwned && remote == s.owner {
		return
	}

	wasOwned := s.isOwned
	s.isOwned = isOwned
	s.owner = remote

	// The new owner may never have received the descriptors.
	ms.table.repeatDescriptors(s, ms.clock.now)
	s.blockedSince = 0

	switch {
	case isOwned:
		s.ownedSince = ms.clock.now
		s.pausedFor = 0
		if s.standby != nil {
			s.standby = s.standby.as(wire.Released)
		}
		return
	case wasOwned:
		ms.release(s)
	case s.transfer == nil && s.standby != nil: // the former owner may have died
		s.transfer = &transfer{state: s.standby}
	}

	// A checkpoint stays the latest state for as long as no node writes.
	if remote == nil && s.transfer != nil && s.transfer.kind == wire.Checkpoint {
		s.transfer.state = s.transfer.as(wire.Released)
	}
}

// release prepares the handover of a shard that this node has owned.
func (ms *membership) release(s *localShard) {
	// Only sealed segments are sent, and the samples must precede the state.
	s.queue.Seal()
	if s.shard == nil {
		if s.transfer == nil && s.standby != nil {
			s.transfer = &transfer{state: s.standby}
			s.standby = nil
		}
		return
	}

	// The Final waits for a ticket. Otherwise the new owner's points could overtake the last ones of this
	// node, which the receiver would then reject.
	if ms.plan.Ticket == 0 {
		ms.tickets++
		ms.plan.Ticket = ms.tickets
	}
	s.transfer = &transfer{state: s.transfer.as(wire.Final), ticket: ms.plan.Ticket}
	s.stopRunning(ms.plan)
	if s.owner != nil {
		// An empty request first checks that the owner is still running: see peer.isReady.
		s.owner.isReady = false
	}
}

func (ms *membership) listLacking(now time.Time) (names []string) {
	for _, p := range ms.peers {
		if p.lacks && p.member.Serves(now) {
			names = append(names, p.member.Name)
		}
	}
	return names
}

// Lacking returns the serving nodes that lack the component, as of the last Advance. The caller
// must not modify the result.
func (ms *membership) Lacking() []string { return ms.lacking }

// HasAskedAll reports whether each peer has responded to a request, or failed to.
func (ms *membership) HasAskedAll() bool {
	return !slices.ContainsFunc(ms.peers, func(p *peer) bool { return !p.wasAsked && !p.lacks })
}
