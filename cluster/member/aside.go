package member

import (
	"time"

	"github.com/divvy-collector/divvy/cluster/member/roster"
)

// StepAside announces that this node gives up its shared work, or returns why it may not.
func (n *Node) StepAside(fault roster.Fault) (err error) {
	n.state.update(func(r *roster.Roster, now time.Time) { err = r.StepAside(now, fault) })
	return err
}

// Return makes a node that stands aside join again.
func (n *Node) Return() { n.state.update((*roster.Roster).Return) }

// IsReady reports whether this node serves, stands aside, or returns from there.
func (n *Node) IsReady() (isReady bool) {
	n.state.withRoster(func(r *roster.Roster, _ time.Time) { isReady = r.IsReady() })
	return isReady
}

// Contact returns the quality of this node's connection to the cluster.
func (n *Node) Contact() (contact roster.Contact) {
	n.state.withRoster(func(r *roster.Roster, now time.Time) { contact = r.Contact(now) })
	return contact
}
