package pipeline

import (
	"slices"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// links are the references from and to a node within its module, as local IDs
// in order, each once. They are read by many and never written again.
type links struct {
	referencesTo []string // what the node refers to
	referencedBy []string // what refers to the node
	dataFlowTo   []string // what the node passes data to
}

// computeLinks returns the links of every node of t. The structure of a tree does
// not change, so they are found once, when they are asked for first.
func computeLinks(t *tree) map[*node]*links {
	all := make(map[*node]*links, len(t.nodes))
	for _, n := range t.nodes {
		all[n] = &links{}
	}
	for _, n := range t.nodes {
		id := n.Node.ID()
		for _, ref := range listRefs(n.Node) {
			to := n.frame.nodes[ref.To]
			from, other := all[n], all[to]
			from.referencesTo = append(from.referencesTo, ref.To.ID())
			flows := n.frame.flowsTo(ref)
			if flows {
				from.dataFlowTo = append(from.dataFlowTo, ref.To.ID())
			}
			if other == nil || to == n {
				continue // it is in a module further out, or n itself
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

// listRefs returns what n refers to. A foreach also refers to what its template
// takes from around it.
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

// flowsTo reports whether data flows to what is referred to: who takes a
// receiver, or the input of a component of otelcol, sends to it, and who takes any other export is sent it. A module may
// export a receiver under any name.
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
