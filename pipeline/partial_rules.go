package pipeline

import (
	"cmp"
	"maps"
	"slices"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// A component that shares discovery exports a partial list: each node of the cluster has only a
// part of the targets. Such a list may take only these paths, with parentheses and concatenation:
//
//	DiscoverySharer ──► (TargetMapper | module argument | module export)* ──► TargetSharer
//
// Each node records which of its values are partial, so a check needs only the nodes that it reads.

// Names that the interfaces in package component prescribe.
const (
	targetsName    = "targets"
	excludeName    = "exclude"
	clusteringName = "clustering"
)

// A partialSource is the origin of a partial list. The zero value stands for a complete list.
type partialSource struct {
	id      string // of the discovery component
	awaited string // the missing input of its clustering block; "" if there is none
}

// partialLists are the partial values that a node provides, by name: the exports of a component,
// the arguments of a module, or the "value" of an argument or export block.
type partialLists map[string]partialSource

// A partialMisuse is a reference to a partial list in a place that needs all targets.
type partialMisuse struct {
	use    graph.Use
	source partialSource

	needsClustering bool // the use would be valid if the component had clustering enabled
}

// A partialTrace is the result of following the partial lists through one node.
type partialTrace struct {
	provided partialLists
	isReader bool // the node has a valid use of a partial list
	misuses  []partialMisuse
}

// tracePartialLists follows the partial lists through n. args are its arguments if it is a
// component, and nil otherwise.
func tracePartialLists(n *node, args any) partialTrace {
	var t partialTrace
	if sharesDiscovery(args) {
		t.markPartial(targetsName, partialSource{id: n.id})
	}

	if !slices.ContainsFunc(n.dependencies, func(r *node) bool { return len(r.partial) > 0 }) {
		return t
	}

	if n.Role == graph.Argument && n.frame.caller.HasStatement(n.Label) { // the default is not used
		t.markPartial("value", n.frame.caller.partial[n.Label])
		return t
	}

	for _, use := range n.ListUses() {
		if source := findPartialSource(n.frame, use.Ref); source.id != "" {
			t.addUse(n, args, use, source)
		}
	}

	// A node has the same hosts in all partial lists, so a mapper may subtract one from another.
	if t.isReader {
		t.misuses = slices.DeleteFunc(t.misuses, func(m partialMisuse) bool {
			return m.use.IsDirect && m.use.Statement == excludeName
		})
	}
	return t
}

func sharesDiscovery(args any) bool {
	sharer, ok := args.(component.DiscoverySharer)
	return ok && sharer.SharesDiscovery()
}

// addUse classifies a reference of n to a partial list.
func (t *partialTrace) addUse(n *node, args any, use graph.Use, source partialSource) {
	mapper, isMapper := args.(component.TargetMapper)
	sharer, isSharer := args.(component.TargetSharer)
	isList := use.IsDirect && len(use.Path) == 1 // neither all exports nor a field of the list
	isTargets := isList && use.Statement == targetsName
	isDefault := n.Role == graph.Argument && use.Statement == "default"
	isValue := n.Role == graph.Export || isDefault

	switch {
	case isList && n.Role == graph.Custom:
		t.markPartial(use.Statement, source)
	case isList && isValue:
		t.markPartial("value", source)
	case isTargets && isMapper:
		t.markPartial(mapper.MappedExport(), source)
		t.isReader = true
	case isTargets && isSharer && sharer.SharesTargets():
		t.isReader = true
	default:
		t.misuses = append(t.misuses, partialMisuse{use, source, isTargets && isSharer})
	}
}

// markPartial marks a value as partial. Of several sources it keeps the first that is certain.
func (t *partialTrace) markPartial(name string, source partialSource) {
	known, ok := t.provided[name]
	hasCertainSource := ok && known.awaited == ""
	if source.id == "" || hasCertainSource {
		return
	}

	if t.provided == nil {
		t.provided = partialLists{}
	}
	t.provided[name] = source
}

// findPartialSource returns the origin of a partial list that the referenced value is or contains.
func findPartialSource(f *frame, ref graph.Ref) partialSource {
	to := f.findNode(ref.To)
	var source partialSource
	switch {
	case to.Role == graph.Custom:
		for _, export := range selectExports(to, ref.Path) {
			source = cmp.Or(source, export.partial["value"])
		}
	case len(ref.Path) > 0:
		source = to.partial[ref.Path[0]]
	default:
		for _, name := range slices.Sorted(maps.Keys(to.partial)) {
			source = cmp.Or(source, to.partial[name])
		}
	}
	return source
}

// selectExports returns the export blocks of a module that a reference with that path reads.
func selectExports(module *node, path []string) []*node {
	exports := module.exportNodes()
	if len(path) == 0 {
		return slices.SortedFunc(maps.Values(exports), func(a, b *node) int { return a.order - b.order })
	}

	if export := exports[path[0]]; export != nil {
		return []*node{export}
	}
	return nil
}

// toDiagnostic returns the diagnostic for a misuse in n.
func (m partialMisuse) toDiagnostic(n *node) diag.Diagnostic {
	remedy := "pass it directly or through array.concat as the targets of a component with clustering { enabled = true }"
	if m.needsClustering {
		remedy = "add clustering { enabled = true } to " + n.id
	}

	return m.use.Errorf("%s has only a part of the targets on each node, because %s has clustering enabled; "+
		"%s, or use a second discovery component without clustering", m.use, m.source.id, remedy)
}
