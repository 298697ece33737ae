package pipeline

import (
	"maps"

	"github.com/grafana/alloy/syntax/diag"
)

// sharingState describes the arguments with which a component runs.
type sharingState struct {
	sharesDiscovery   bool
	hasPartialTargets bool
}

// HasPartialTargets reports whether the running component with that ID reads a list of which each
// node of the cluster has only a part, directly or through rules and modules. It takes constant time.
func (p *Pipeline) HasPartialTargets(id string) bool { return p.store.hasPartialTargets(id) }

func (st *store) hasPartialTargets(id string) bool {
	st.mu.Lock()
	defer st.mu.Unlock()

	n := st.tree.byID(id)
	return n != nil && n.sharing.hasPartialTargets
}

// SharesDiscovery reports whether any running component divides discovery among the nodes of the
// cluster: see component.DiscoverySharer. It takes constant time.
func (p *Pipeline) SharesDiscovery() bool { return p.store.hasDiscoverySharers() }

func (st *store) hasDiscoverySharers() bool {
	st.mu.Lock()
	defer st.mu.Unlock()
	return st.tree != nil && st.tree.discoverySharers > 0
}

// setSharing updates n and the count of t. The caller must hold store.mu if t is the running tree.
func (t *tree) setSharing(n *node, s sharingState) {
	if n.sharing.sharesDiscovery {
		t.discoverySharers--
	}
	if s.sharesDiscovery {
		t.discoverySharers++
	}
	n.sharing = s
}

// recheckPartialLists traces a node of the running tree, and returns its invalid uses of partial
// lists. The caller must hold Pipeline.loadLock.
func (st *store) recheckPartialLists(n *node, args any) (t partialTrace, ds diag.Diagnostics) {
	t = tracePartialLists(n, args)
	message := ""
	if len(t.misuses) > 0 {
		ds = diag.Diagnostics{t.misuses[0].toDiagnostic(n)}
		message = ds[0].Error()
	}

	st.mu.Lock()
	defer st.mu.Unlock()
	n.misuse = message
	return t, ds
}

// applyTrace records the trace of a node that has accepted its new arguments, and reports whether
// its dependants must be checked again. The caller must hold Pipeline.loadLock.
func (st *store) applyTrace(n *node, t partialTrace) (changed bool) {
	changed = !maps.Equal(n.partial, t.provided)
	n.partial = t.provided

	if n.inst != nil && n.inst.built {
		st.mu.Lock()
		defer st.mu.Unlock()
		st.tree.setSharing(n, sharingState{sharesDiscovery(n.inst.args), t.isReader})
	}
	return changed
}

// findBoundaryMisuse returns the misuse in an argument or export block of the module n, or "".
// These blocks have no health of their own. The caller holds store.mu.
func findBoundaryMisuse(n *node) string {
	for _, f := range n.children {
		for _, plan := range f.plan.Nodes {
			if inner := f.nodes[plan]; inner.misuse != "" && !inner.isComponent() {
				return inner.misuse
			}
		}
	}
	return ""
}
