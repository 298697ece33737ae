package member

import "time"

// PublishChecksum sets a value that this node's pulses carry to its watchers. They use it to check
// whether a cached response is still valid.
func (n *Node) PublishChecksum(sum uint64) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.roster.SetChecksum(sum)
}

// LookUpChecksum returns the value that a peer has published. It returns 0 if the peer is not
// watched, is silent, or has published none.
func (n *Node) LookUpChecksum(node string) uint64 {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.roster.LookUpChecksum(time.Now().Round(0), node)
}
