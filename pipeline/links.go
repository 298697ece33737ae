package pipeline

import (
	"slices"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// links holds the edges of a node within its module, as sorted, unique local IDs. The slices are
// shared and immutable.
type links struct {
	referencesTo []string // dependencies
	referencedBy []string // dependants
	dataFlowTo   []string // nodes that receive its data
}

// computeLinks returns the links of every node of t. The structure of a tree is immutable, so it is
// called once, on first use.
func computeLinks(t *tree) map[*node]*links {
	all := make(map[*node]*links, len(t.nodes))
	for _, n := range t.nodes {
		all[n] = &links{}
	}

	for _, n := range t.nodes {
		id := n.Node.ID()
		for _, ref := range listRefs(n.Node) {
			to := n.frame.nodes[ref.To]
			from := all[n]
			from.referencesTo = append(from.referencesTo, ref.To.ID())
			flows := n.frame.flowsTo(ref)
			if flows {
				from.dataFlowTo = append(from.dataFlowTo, ref.To.ID())
			}

			other := all[to]
			if other == nil || to == n {
				continue // the target is in an enclosing module, or is n itself
			}
			other.referencedBy = append(other.referencedBy, id)
			if !flows {
				other.dataFlowTo = append(other.dataFlowTo, id)
			}
		}
	}

	for _, l := range all {
		for _, list := range []*[]string{&l.referencesTo, &l.referencedBy, &l.dataFlowTo} {
			slices.Sort(*list)
			*list = slices.Clip(slices.Compact(*list))
		}
	}
	return all
}

// listRefs returns the references of n. For a foreach, they include the references from its
// template to enclosing modules.
func listRefs(n *graph.Node) []graph.Ref {
	if n.Template == nil {
		return n.Refs
	}

	list := slices.Clone(n.Refs)
	for _, inner := range n.Template.Nodes {
		for _, ref := range listRefs(inner) {
			if ref.To.Module != n.Template {
				list = append(list, ref)
			}
		}
	}
	return list
}

// flowsTo reports whether data flows towards the referenced node. That is true for a receiver or an
// otelcol input; for any other export, data flows the other way. A module may export a receiver
// under any name.
func (f *frame) flowsTo(r graph.Ref) bool {
	if len(r.Path) == 0 {
		return false
	}

	if to := f.findNode(r.To); to != nil && to.Role == graph.Custom {
		export := to.exportNodes()[r.Path[0]]
		return export != nil && slices.ContainsFunc(export.Refs, export.frame.flowsTo)
	}
	return r.Path[0] == "receiver" || r.Path[0] == "input"
}
