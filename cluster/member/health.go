package member

import (
	"cmp"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/base/condition"
	"github.com/divvy-collector/divvy/cluster/member/alloystate"
	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// A Peer is a node of the cluster as this one sees it.
type Peer struct {
	Name  string
	Addr  string       // host:port
	State string       // viewer, participant or terminating
	Self  bool         // it is this node
	Entry roster.Entry // its latest announcement; Instance is 0 for a foreign node

	Skew  time.Duration // its clock minus the local clock, if Timed
	Timed bool          // Skew is known
}

// Peers returns the live nodes sorted by name, including this node and foreign nodes.
func (n *Node) Peers() []Peer { return n.state.listPeers() }

// PeerNames returns the sorted names of the other live nodes, including foreign nodes.
func (n *Node) PeerNames() []string { return n.state.listPeerNames() }

// Health returns the problems that prevent this node from participating, or nil: a name conflict,
// clock skew, missing peers, a withdrawal, too few members, or a secret that cannot be applied.
func (n *Node) Health() error { return errors.Join(n.state.listFaults()...) }

// Conditions returns the problems of [Node.Health] as values, a shortage of CPU time, and the peers that this
// node keeps rejecting.
func (n *Node) Conditions() (list []condition.Condition) {
	for _, err := range n.state.listFaults() {
		list = append(list, condition.FromError(err))
	}

	n.state.withRoster(func(r *roster.Roster, now time.Time) {
		if r.IsStarved(now) {
			list = append(list, condition.Condition{Code: condition.CPUShortage, Detail: starvedText})
		}
	})
	return append(list, n.server.rejections.list(time.Now())...)
}

const starvedText = "short of CPU time, so scrapes are late and may be doubled: " +
	"raise the CPU request or limit, or move other work off the host"

// listPeers implements [Node.Peers].
func (s *clusterState) listPeers() []Peer {
	now := time.Now().Round(0)
	s.mu.Lock()
	defer s.mu.Unlock()

	self := s.roster.Self()
	skews := s.roster.Skews(now)
	living := s.roster.Living(now)
	list := make([]Peer, 0, len(living)+1)
	list = append(list, Peer{
		Name:  self.Name,
		Addr:  self.Addr,
		State: stateOf(self, now).String(),
		Self:  true,
		Entry: self,
	})

	for _, e := range living {
		skew, timed := skews[e.Name]
		list = append(list, Peer{
			Name:  e.Name,
			Addr:  e.Addr,
			State: stateOf(e, now).String(),
			Entry: e,
			Skew:  skew,
			Timed: timed,
		})
	}

	for name, member := range s.members {
		if member.instance == 0 {
			list = append(list, Peer{Name: name, Addr: member.addr, State: s.states.Of(name).String()})
		}
	}

	slices.SortStableFunc(list, func(a, b Peer) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// listPeerNames implements [Node.PeerNames].
func (s *clusterState) listPeerNames() []string {
	s.mu.Lock()
	defer s.mu.Unlock()

	names := s.roster.LivingNames(time.Now().Round(0))
	for name, member := range s.members {
		if member.instance == 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// listFaults returns the errors of [Node.Health], each of which carries a condition.
func (s *clusterState) listFaults() []error {
	now := time.Now().Round(0)
	s.mu.Lock()
	defer s.mu.Unlock()

	var errs []error
	skew := s.roster.Skew(now)
	switch s.roster.Stage() {
	case roster.Displaced:
		errs = append(errs, condition.Errorf(condition.NameConflict,
			"another node has the name %q: give each its own with --cluster.node-name (%s)",
			s.cfg.Name, cmp.Or(s.roster.Rival(), "address not known")))
	case roster.Fenced:
		if skew.Abs() <= skewWarning {
			errs = append(errs, condition.Errorf(condition.NodeWithdrawn, "withdrawn after a pause; joining again"))
		}
	}

	if a, b, found := s.roster.FindTwins(now); found && a.Name != s.cfg.Name {
		errs = append(errs, condition.Errorf(condition.NameConflict,
			"two nodes have the name %q: give each its own with --cluster.node-name (%s and %s)",
			a.Name, a.Addr, b.Addr))
	}

	errs = append(errs, listLoopbackPeers(s.cfg.Advertise, s.roster.Living(now))...)
	if skew.Abs() > skewWarning {
		errs = append(errs, errWrongClock(skew))
	}
	if s.isMissingPeersLocked(now) {
		errs = append(errs, condition.Errorf(condition.PeersMissing, "peers were expected and none was found: %s", s.joinError))
	}
	if since, below := s.view.Load().Below(now); below {
		shortfall := fmt.Sprintf("fewer than %d members", s.cfg.Quorum.Size)
		err := fmt.Errorf("%s since %s", shortfall, since.Format(time.RFC3339))
		errs = append(errs, condition.Wrap(err, condition.Condition{Code: condition.ClusterTooSmall, Since: since, Detail: shortfall}))
	}
	if s.secretError != nil {
		errs = append(errs, condition.Errorf(condition.SecretFailing, "%w", s.secretError))
	}
	return errs
}

// listLoopbackPeers returns an error for each peer that advertises this node's own port on loopback.
func listLoopbackPeers(own netip.AddrPort, peers []roster.Entry) (errs []error) {
	if own.Addr().IsLoopback() {
		return nil
	}

	for i := range peers {
		addr, _ := netip.ParseAddrPort(peers[i].Addr)
		if addr.Addr().IsLoopback() && addr.Port() == own.Port() {
			errs = append(errs, condition.Errorf(condition.AddressUnreachable,
				"node %s advertises the loopback address %s: correct its --server.http.listen-addr or --cluster.advertise-address",
				peers[i].Name, addr))
		}
	}
	return errs
}

// recordSecretProblem sets or, with nil, clears a problem of [Node.Health].
func (s *clusterState) recordSecretProblem(err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.secretError = err
}

// errWrongClock describes the size and direction of skew, which is the peers' median clock minus
// the local clock.
func errWrongClock(skew time.Duration) error {
	way := "behind"
	if skew < 0 {
		way = "ahead of"
	}
	return condition.Errorf(condition.ClockSkew, "clock is %s %s the median of the peers'", skew.Abs().Round(time.Millisecond), way)
}

// stateOf returns the ckit state that corresponds to an entry.
func stateOf(e roster.Entry, now time.Time) alloystate.State {
	switch {
	case !e.Until.IsZero() && !now.Before(e.Until):
		return alloystate.Terminating
	case now.Before(e.AsideAt()):
		return alloystate.Participant
	case e.From.IsZero() || now.Before(e.From):
		return alloystate.Viewer
	}
	return alloystate.Participant
}

// maxReportedSkews is the number of peers up to which a node reports the clocks of all. A cluster of
// 1,000 nodes would otherwise have a million series, and as many values in its status.
const maxReportedSkews = 50

// listReportedSkews implements [Node.Skews]. Each node has watchers, so each clock is reported.
func listReportedSkews(r *roster.Roster, now time.Time) map[string]time.Duration {
	all := r.Skews(now)
	if len(all) <= maxReportedSkews {
		return all
	}

	watched := map[string]time.Duration{}
	for _, e := range r.Watched() {
		if skew, isMeasured := all[e.Name]; isMeasured {
			watched[e.Name] = skew
		}
	}
	return watched
}
