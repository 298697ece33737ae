package member

import (
	"time"

	"github.com/divvy-collector/divvy/fleet/member/roster"
)

// StepAside announces that this node gives up its shared work, or returns why it may not.
func (n *Node) StepAside(fault roster.Fault) (err error) {
	n.update(func(now time.Time) { err = n.roster.StepAside(now, fault) })
	return err
}

// Return makes a node that stands aside join again.
func (n *Node) Return() { n.update(n.roster.Return) }

// IsReady reports whether this node serves, stands aside, or returns from there.
func (n *Node) IsReady() bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.roster.IsReady()
}

// Contact returns the quality of this node's connection to the cluster.
func (n *Node) Contact() roster.Contact {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.roster.Contact(time.Now().Round(0))
}

// recordRequest records that a peer has connected to this node.
func (n *Node) recordRequest() {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.roster.RecordRequest(time.Now().Round(0))
}
