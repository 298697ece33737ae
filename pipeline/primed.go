package pipeline

import "slices"

// Primed reports whether there is a component with that ID, and it can do its
// share of a cluster's work. A built component with partial targets always can,
// because this node's part may be empty.
func (p *Pipeline) Primed(id string) bool {
	r, built := p.runningOf(id)
	return built && (r.Primed() || p.HasPartialTargets(id))
}

// Unprimed returns the IDs of the components that cannot do their share of a
// cluster's work yet: those that are not built, because they wait for what
// they refer to, and those that say so (component.Primer). Before the first
// load there are none. A component that its defects prevent from being built
// does not count, because it must not delay the others.
func (p *Pipeline) Unprimed() []string {
	var ids []string
	for _, n := range p.currentTree().listComponents() {
		if n.inst == nil {
			continue
		}
		p.mu.Lock()
		r, built, defective := n.inst.running, n.inst.built, len(n.defects) > 0
		p.mu.Unlock()
		if !built && !defective || built && !r.Primed() && !p.HasPartialTargets(n.id) {
			ids = append(ids, n.id)
		}
	}
	slices.Sort(ids)
	return ids
}
