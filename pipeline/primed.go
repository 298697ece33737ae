package pipeline

import (
	"slices"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// Primed reports whether the component with that ID exists and is ready for its share of the
// cluster's work. A built component with partial targets is always ready, because this node's part
// may be empty.
func (p *Pipeline) Primed(id string) bool {
	if n := p.store.currentTree().byID(id); n != nil && n.loadsModules() {
		return len(n.children) > 0
	}

	r, _, built := p.store.findRunning(id)
	if !built {
		return false
	}
	return r.Primed() || p.HasPartialTargets(id)
}

// Unprimed returns the IDs of the components that are not ready for their share of the cluster's
// work: components that wait for a dependency, each component.Primer that returns false, and each import or
// foreach that waits for its content. The list is empty before the first load. It omits components that
// cannot be built because of defects, which must not delay the others.
func (p *Pipeline) Unprimed() []string {
	var ids []string
	for _, n := range p.store.currentTree().listComponents() {
		isUnprimed := n.inst != nil && p.store.isUnprimed(n)
		if isUnprimed || p.store.awaitsContent(n) {
			ids = append(ids, n.id)
		}
	}

	slices.Sort(ids)
	return ids
}

// AwaitsContent reports whether id is an import or a foreach whose components are not known yet.
func (p *Pipeline) AwaitsContent(id string) bool {
	n := p.store.currentTree().byID(id)
	return n != nil && p.store.awaitsContent(n)
}

func (n *node) loadsModules() bool { return n.Role == graph.Import || n.Role == graph.Foreach }

func (st *store) awaitsContent(n *node) bool {
	if !n.loadsModules() || len(n.children) > 0 {
		return false
	}

	st.mu.Lock()
	isPending := n.pending != ""
	st.mu.Unlock()

	return isPending || st.awaitsDiscovery(n, map[*node]bool{})
}

// awaitsDiscovery reports whether n depends on a discovery that has not found all its targets yet.
func (st *store) awaitsDiscovery(n *node, visited map[*node]bool) bool {
	if visited[n] {
		return false
	}
	visited[n] = true

	if r, _, isBuilt := st.findRunning(n.id); isBuilt {
		if d, ok := r.As[interface{ HasFoundAll() bool }](); ok && !d.HasFoundAll() {
			return true
		}
	}
	return slices.ContainsFunc(n.dependencies, func(d *node) bool { return st.awaitsDiscovery(d, visited) })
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
