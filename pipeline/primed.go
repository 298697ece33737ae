package pipeline

import "slices"

// Primed reports whether the component with that ID exists and is ready for its share of the
// cluster's work. A built component with partial targets is always ready, because this node's part
// may be empty.
func (p *Pipeline) Primed(id string) bool {
	r, _, built := p.store.findRunning(id)
	if !built {
		return false
	}
	return r.Primed() || p.HasPartialTargets(id)
}

// Unprimed returns the IDs of the components that are not ready for their share of the cluster's
// work: components that wait for a dependency, and each component.Primer that returns false. The
// list is empty before the first load. It omits components that cannot be built because of defects,
// which must not delay the others.
func (p *Pipeline) Unprimed() []string {
	var ids []string
	for _, n := range p.store.currentTree().listComponents() {
		if n.inst != nil && p.store.isUnprimed(n) {
			ids = append(ids, n.id)
		}
	}

	slices.Sort(ids)
	return ids
}

// isUnprimed reports whether Unprimed lists n, which must have an instance.
func (st *store) isUnprimed(n *node) bool {
	st.mu.Lock()
	r := n.inst.running
	built := n.inst.built
	defective := len(n.defects) > 0
	st.mu.Unlock()

	if !built {
		return !defective
	}
	return !r.Primed() && !st.hasPartialTargets(n.id)
}
