package member

import "time"

// Skews returns each live peer's clock minus the local clock, by name, where it has been measured.
func (n *Node) Skews() map[string]time.Duration {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.roster.Skews(time.Now().Round(0))
}
