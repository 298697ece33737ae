package member

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
	"github.com/divvy-collector/divvy/cluster/owner"
)

// SetLocation sets the zone and the host of this node, or reports that it is too late; see
// roster.Roster.SetLocation.
func (n *Node) SetLocation(zone, host string) (ok bool) {
	n.state.update(func(r *roster.Roster, now time.Time) { ok = r.SetLocation(now, zone, host) })
	return ok
}

// SetTopology sets the zones of hosts in the View.
func (n *Node) SetTopology(t owner.Topology) {
	n.state.update(func(r *roster.Roster, _ time.Time) { r.SetTopology(t) })
}

// SetSharing sets whether the configuration shares discovery. A change is sent to the peers at the
// next tick.
func (n *Node) SetSharing(shares bool) {
	n.state.withRoster(func(r *roster.Roster, now time.Time) { r.SetSharing(now, shares) })
}

// Preview returns the View from which this node chooses the pods to watch; see
// roster.Roster.Preview. It reports false until the node has searched for peers.
func (n *Node) Preview() (owner.View, bool) { return n.state.previewView() }
