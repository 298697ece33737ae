package accounting

// A Role is the position of a component on the way of an item through the fleet. Each component
// type declares one.
type Role string

// The roles.
const (
	RoleSource    Role = "source"    // accepts items from outside, and keeps or returns those that it cannot forward
	RoleSampler   Role = "sampler"   // is a source that loses the items that it cannot forward
	RoleProcessor Role = "processor" // passes items or targets from one component to another
	RoleConverter Role = "converter" // is a processor whose output has another signal or format than its input
	RoleWriter    Role = "writer"    // delivers items to a receiver
	RoleDiscovery Role = "discovery" // finds targets
	RoleExporter  Role = "exporter"  // serves samples, which enter the fleet when they are scraped
	RoleAuxiliary Role = "auxiliary" // handles neither items nor targets

	roleRelay Role = "relay" // is a writer whose arguments make it send to a source of the same cluster
)

// IsSource reports whether items enter the fleet at a component with role r. Targets are not items.
func (r Role) IsSource() bool { return r == RoleSource || r == RoleSampler }

// computeThroughput returns the part that a component with role r has in the throughput of a signal.
func computeThroughput[N int64 | float64](r Role, a Amounts[N]) Throughput[N] {
	// A returned item is still with its sender, which may try again.
	t := Throughput[N]{Dropped: a.Dropped, Lost: a.Lost()}

	switch r {
	case RoleSource:
		t.In = a.In() - a.Returned + a.Refused // the component that refuses an item counts it as lost
	case RoleSampler:
		t.In = a.In()
		t.Lost = a.Failed
	case RoleWriter:
		t.Delivered = a.Out
	case roleRelay:
		t.In = -a.Out // the source that receives them counts them again
	}
	return t
}

// PassesItems reports whether a component with role r can be on the way of items.
func (r Role) PassesItems() bool {
	return r != RoleDiscovery && r != RoleExporter && r != RoleAuxiliary
}
