package member

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// PublishChecksum sets a value that this node's pulses carry to its watchers. They use it to check
// whether a cached response is still valid.
func (n *Node) PublishChecksum(sum uint64) {
	n.state.withRoster(func(r *roster.Roster, _ time.Time) { r.SetChecksum(sum) })
}

// LookUpChecksum returns the value that a peer has published. It returns 0 if the peer is not
// watched, is silent, or has published none.
func (n *Node) LookUpChecksum(node string) (sum uint64) {
	n.state.withRoster(func(r *roster.Roster, now time.Time) { sum = r.LookUpChecksum(now, node) })
	return sum
}
