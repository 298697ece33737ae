package member

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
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
func (n *Node) Peers() []Peer {
	now := time.Now().Round(0)
	n.mu.Lock()
	defer n.mu.Unlock()
	self := n.roster.Self()
	skews, living := n.roster.Skews(now), n.roster.Living(now)
	list := append(make([]Peer, 0, len(living)+1), Peer{Name: self.Name, Addr: self.Addr, State: stateOf(self, now).String(), Self: true, Entry: self})
	for _, e := range living {
		skew, timed := skews[e.Name]
		list = append(list, Peer{Name: e.Name, Addr: e.Addr, State: stateOf(e, now).String(), Entry: e, Skew: skew, Timed: timed})
	}
	for name, member := range n.members {
		if member.instance == 0 {
			list = append(list, Peer{Name: name, Addr: member.addr, State: n.states.Of(name).String()})
		}
	}
	slices.SortStableFunc(list, func(a, b Peer) int { return cmp.Compare(a.Name, b.Name) })
	return list
}

// PeerNames returns the sorted names of the other live nodes, including foreign nodes.
func (n *Node) PeerNames() []string {
	n.mu.Lock()
	defer n.mu.Unlock()
	names := n.roster.LivingNames(time.Now().Round(0))
	for name, member := range n.members {
		if member.instance == 0 {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

// Self returns the entry of this node.
func (n *Node) Self() roster.Entry {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.roster.Self()
}

// Health returns the problems that prevent this node from participating, or nil: a name conflict,
// clock skew, missing peers, a withdrawal, or too few members.
func (n *Node) Health() error {
	now := time.Now().Round(0)
	n.mu.Lock()
	defer n.mu.Unlock()
	var errs []error
	switch n.roster.Stage() {
	case roster.Displaced:
		errs = append(errs, fmt.Errorf("another node has the name %q: give each its own with --cluster.node-name (%s)", n.cfg.Name, cmp.Or(n.roster.Rival(), "address not known")))
	case roster.Fenced:
		errs = append(errs, errors.New("withdrawn after a pause; joining again"))
	}
	if skew := n.roster.Skew(now); skew.Abs() > skewWarning {
		errs = append(errs, errWrongClock(skew))
	}
	if n.joinError != "" {
		errs = append(errs, fmt.Errorf("peers were expected and none was found: %s", n.joinError))
	}
	if since, below := n.view.Load().Below(now); below {
		errs = append(errs, fmt.Errorf("fewer than %d members since %s", n.cfg.Quorum.Size, since.Format(time.RFC3339)))
	}
	return errors.Join(errs...)
}

// errWrongClock describes the size and direction of skew, which is the peers' median clock minus
// the local clock.
func errWrongClock(skew time.Duration) error {
	way := "behind"
	if skew < 0 {
		way = "ahead of"
	}
	return fmt.Errorf("clock is %s %s the median of the peers'", skew.Abs().Round(time.Millisecond), way)
}
