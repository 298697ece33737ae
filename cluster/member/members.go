package member

import (
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/memberlist"

	"github.com/divvy-collector/divvy/cluster/member/alloystate"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// A gossipMember is a copy of the relevant fields of a memberlist.Node, which must not be read
// outside the callbacks.
type gossipMember struct {
	addr     string
	instance roster.Instance // 0 for a foreign node
}

// isForeign reports whether the member runs other software than divvy.
func (m gossipMember) isForeign() bool { return m.instance == 0 }

// decodeMember decodes the metadata of a member.
func decodeMember(m *memberlist.Node) (gossipMember, roster.Entry) {
	e, err := roster.DecodeMetadata(m.Meta, m.Name, m.Address())
	if err != nil {
		e.Instance = 0
	}
	return gossipMember{addr: m.Address(), instance: e.Instance}, e
}

// recordMember stores the address and metadata of a member of the gossip.
//
// Anyone can write to an open gossip, and components send data to the addresses in the roster. Such a
// member therefore enters the roster only by an exchange of entries, which needs the secret.
func (s *clusterState) recordMember(peer *memberlist.Node) {
	if peer.Name == s.cfg.Name {
		s.mu.Lock()
		s.gossiped = string(peer.Meta)
		s.mu.Unlock()
		return
	}

	member, e := decodeMember(peer)
	s.update(func(r *roster.Roster, now time.Time) {
		s.members[peer.Name] = member
		if member.instance != 0 && !s.isGossipOpen {
			r.Learn(now, e)
		}
		s.updateForeignLocked(now, peer.Name)
	})
}

// removeMember removes a member that left the gossip or was declared dead. A dead member becomes
// suspect unless this node is stalled.
func (s *clusterState) removeMember(peer *memberlist.Node, isStalled func() bool) {
	if peer.Name == s.cfg.Name {
		return
	}

	name := peer.Name
	left := peer.State == memberlist.StateLeft
	member, _ := decodeMember(peer)
	s.update(func(r *roster.Roster, now time.Time) {
		delete(s.members, name)
		s.states.Leave(name)
		if member.instance != 0 && !left && !isStalled() {
			r.GivenUp(now, name, member.instance)
		}
		r.SetForeign(now, name, false)
	})
}

// checkNames returns an error if a live node among peers has a known name at another address.
func (s *clusterState) checkNames(peers []*memberlist.Node) error {
	now := time.Now().Round(0)
	s.mu.Lock()
	defer s.mu.Unlock()

	hasEnded := func(name string, member gossipMember) bool {
		return member.instance != 0 && s.roster.Ended(now, name, member.instance)
	}

	for _, p := range peers {
		theirs, _ := decodeMember(p)
		if p.State != memberlist.StateAlive || hasEnded(p.Name, theirs) {
			continue
		}

		if p.Name == s.cfg.Name && theirs.addr != s.cfg.Advertise.String() {
			s.roster.Refused(now)
			s.counters.countEvent(eventConflict)
			return fmt.Errorf("node name %q is taken by %s", p.Name, theirs.addr)
		}
		if ours, ok := s.members[p.Name]; ok && ours.addr != theirs.addr && !hasEnded(p.Name, ours) {
			s.counters.countEvent(eventConflict)
			return fmt.Errorf("node name %q is taken by %s; %s must have another one", p.Name, ours.addr, theirs.addr)
		}
	}
	return nil
}

// countMembers returns the number of members of the gossip, including this node.
func (s *clusterState) countMembers() int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.members) + 1
}

// isMetadataGossiped reports whether memberlist has accepted this node's latest metadata.
func (s *clusterState) isMetadataGossiped() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.gossiped == string(*s.metadata.Load())
}

// listJoinedAddrs returns the addresses that need no join: this node's own and, while it serves,
// the addresses of the live peers in the gossip.
func (s *clusterState) listJoinedAddrs() map[string]bool {
	joined := map[string]bool{s.cfg.Advertise.String(): true}

	s.mu.Lock()
	defer s.mu.Unlock()
	if s.roster.Stage() == roster.Serving {
		for _, e := range s.roster.Living(time.Now().Round(0)) {
			if s.members[e.Name] == (gossipMember{e.Addr, e.Instance}) {
				joined[e.Addr] = true
			}
		}
	}
	return joined
}

// pickUngossiped returns the address of a live peer that is not in the gossip at that address, a
// different one each round, or "".
func (s *clusterState) pickUngossiped(living []roster.Entry, round int) string {
	s.mu.Lock()
	defer s.mu.Unlock()

	var list []string
	for _, e := range living {
		if s.members[e.Name].addr != e.Addr && e.Name != s.cfg.Name {
			list = append(list, e.Addr)
		}
	}
	return pickRoundRobin(list, round)
}

// listUnconfirmed returns the addresses of the divvy nodes that only an open gossip knows.
func (s *clusterState) listUnconfirmed() (addrs []string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for name, member := range s.members {
		isSame := func(e roster.Entry) bool { return e.Instance == member.instance }
		if s.isGossipOpen && !member.isForeign() && !slices.ContainsFunc(s.roster.Named(name), isSame) {
			addrs = append(addrs, member.addr)
		}
	}
	return addrs
}

// withStates calls f with mu held.
func (s *clusterState) withStates(f func(*alloystate.States)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f(s.states)
}

// updateForeign passes a change of the ckit states on to the roster.
func (s *clusterState) updateForeign() {
	s.update(func(_ *roster.Roster, now time.Time) {
		for name := range s.members {
			s.updateForeignLocked(now, name)
		}
	})
}

// updateForeignLocked records in the roster whether a member is a foreign node that participates.
// The caller must hold mu.
func (s *clusterState) updateForeignLocked(now time.Time, name string) {
	takesPart := s.members[name].isForeign() && s.states.Of(name) == alloystate.Participant
	s.roster.SetForeign(now, name, takesPart)
}

// needsStatements returns false in a large cluster without nodes of other software. When one joins,
// each node repeats its state.
func (s *clusterState) needsStatements() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return !s.roster.IsLarge() || s.hasForeignLocked()
}

// hasForeignLocked reports whether the gossip has a node of other software. The caller must hold mu.
func (s *clusterState) hasForeignLocked() bool {
	for _, member := range s.members {
		if member.isForeign() {
			return true
		}
	}
	return false
}
