package pipeline

import "slices"

// Primed reports whether the component with that ID exists and is ready for its share of the
// cluster's work. A built component with partial targets is always ready, because this node's part
// may be empty.
func (p *Pipeline) Primed(id string) bool {
	r, built := p.runningOf(id)
	return built && (r.Primed() || p.HasPartialTargets(id))
}

// Unprimed returns the IDs of the components that are not ready for their share of the cluster's
// work: components that wait for a dependency, and each component.Primer that returns false. The
// list is empty before the first load. It omits components that cannot be built because of defects,
// which must not delay the others.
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
