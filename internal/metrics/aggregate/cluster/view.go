package cluster

import (
	"math"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/owner"
)

// A peer is one window of another node. A node that restarts is a new peer.
type peer struct {
	member owner.Member

	lacks    bool // it does not have the component
	wasAsked bool // a request to it has ended
	isOld    bool // it runs release 0.4.0

	// Parts wait until an empty request has succeeded: at first, after a failure, and before a Final.
	// So the peer's release is known, and a Final does not become uncertain because it has exited.
	isReady bool

	probeAt int64
	retryAt int64

	isBusy  bool // a request is in flight
	hasMore bool // more parts are ready

	request *Request // that is being built
}

// followView updates the peers and the owners.
func (n *Node) followView() {
	now := time.UnixMilli(n.now)
	isOutdated := n.now >= n.viewUntil
	if isOutdated {
		n.updatePeers(now)
	}

	// The outputs end before their shards can move to a node that lacks the component.
	wasComplete := len(n.lacking) == 0
	n.lacking = n.listLacking(now)
	if wasComplete && len(n.lacking) > 0 {
		n.endShards()
	}

	if isOutdated {
		n.updateOwners(now)
	}
	n.wake(n.viewUntil)
}

// updatePeers lists the other members that serve now or later.
func (n *Node) updatePeers(now time.Time) {
	var peers []*peer
	for _, m := range n.view.Members() {
		hasEnded := !m.Until.IsZero() && !m.Until.After(now)
		if hasEnded || n.isSelf(m) {
			continue
		}

		p := n.findPeer(m)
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
	n.peers = peers
}

func (n *Node) isSelf(m owner.Member) bool { return m.Name == n.cfg.Self && !m.Peer && !m.Foreign }

func (n *Node) findPeer(m owner.Member) *peer {
	for _, p := range n.peers {
		if p.member.Name == m.Name && p.member.From.Equal(m.From) && p.member.Foreign == m.Foreign {
			return p
		}
	}
	return nil
}

func (n *Node) updateOwners(now time.Time) {
	n.ownsAll = true
	for i := range n.shards {
		s := &n.shards[i]
		m, hasOwner := n.view.Owner(s.key, now)
		switch {
		case !hasOwner:
			n.setOwner(s, false, nil)
		case n.isSelf(m):
			n.setOwner(s, !n.isStopping, nil)
		default:
			n.setOwner(s, false, n.findPeer(m))
		}

		n.ownsAll = n.ownsAll && s.isOwned
		s.successor = nil
		if s.isOwned {
			if successor, ok := n.view.Heir(s.key, now); ok {
				s.successor = n.findPeer(successor)
			}
		}
	}

	n.viewUntil = math.MaxInt64
	if changes := n.view.Dates(now, now.AddDate(1, 0, 0)); len(changes) > 0 {
		n.viewUntil = max(changes[0].UnixMilli(), n.now+1)
	}
}

func (n *Node) listLacking(now time.Time) (names []string) {
	for _, p := range n.peers {
		if p.lacks && p.member.Serves(now) {
			names = append(names, p.member.Name)
		}
	}
	return names
}

// Lacking returns the serving nodes that lack the component, as of the last Advance. The caller
// must not modify the result.
func (n *Node) Lacking() []string { return n.lacking }

// HasAskedAll reports whether each peer has responded to a request, or failed to.
func (n *Node) HasAskedAll() bool {
	return !slices.ContainsFunc(n.peers, func(p *peer) bool { return !p.wasAsked && !p.lacks })
}
