package pipeline

import (
	"cmp"
	"reflect"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// checkPartialLists records the partial lists that n provides, and reports its invalid uses of
// others. args is nil if n is not a component, or if its arguments cannot be evaluated.
func (s *stage) checkPartialLists(n *node, args any) {
	isClusteringUnknown := false
	if args == nil && n.Role == graph.Component {
		args = reflect.Zero(n.Kind.Arguments()).Interface()
		isClusteringUnknown = n.HasStatement(clusteringName)
	}

	t := tracePartialLists(n, args)
	if sharesDiscovery(args) {
		t.provided[targetsName] = partialSource{n.id, s.findAwaitedInput(n, clusteringName, visitedSet{})}
	}
	n.partial = t.provided
	n.sharing = sharingState{sharesDiscovery: sharesDiscovery(args), hasPartialTargets: t.isReader}

	for _, m := range t.misuses {
		if !m.needsClustering || !isClusteringUnknown {
			s.reportMisuse(n, m)
		}
	}
}

// reportMisuse fails the load, unless a clustering block depends on an input that is still
// missing. In that case n waits for the input, and a dry run warns.
func (s *stage) reportMisuse(n *node, m partialMisuse) {
	d := m.toDiagnostic(n)
	awaited := m.source.awaited
	if awaited == "" && m.needsClustering {
		awaited = s.findAwaitedInput(n, clusteringName, visitedSet{})
	}

	switch {
	case awaited == "":
		s.reportErrors(diag.Diagnostics{d})
		s.markFailed(n)
	case s.dryRun:
		d.Message = "depending on " + awaited + ", " + d.Message
		s.addWarning(d)
	default:
		n.pending = cmp.Or(n.pending, awaited)
		n.evalError = d.Message
	}
}

// visitedSet is a set of argument and export blocks.
type visitedSet map[*node]bool

// findAwaitedInput names a missing input of one top-level statement of n, or returns "". Unlike
// store.findMissingExport, it follows each argument of a module separately.
func (s *stage) findAwaitedInput(n *node, statement string, seen visitedSet) string {
	if s.dryRun && n.HasUnsetVariable(statement) {
		return "the environment"
	}

	for _, use := range n.ListUses() {
		if use.Statement != statement {
			continue
		}

		to := n.frame.findNode(use.To)
		inputs := []*node{to}
		if to.exportNodes() != nil {
			inputs = selectExports(to, use.Path)
		}

		for _, input := range inputs {
			if awaited := s.findAwaitedValue(input, seen); awaited != "" {
				return awaited
			}
		}
	}
	return ""
}

// findAwaitedValue is like findAwaitedInput for the value that n provides.
func (s *stage) findAwaitedValue(n *node, seen visitedSet) string {
	if seen[n] {
		return ""
	}
	seen[n] = true

	switch {
	case n.Role == graph.Argument && n.frame.caller.HasStatement(n.Label):
		return s.findAwaitedInput(n.frame.caller, n.Label, seen)
	case n.Role == graph.Argument:
		return s.findAwaitedInput(n, "default", seen)
	case n.Role == graph.Export:
		return s.findAwaitedInput(n, "value", seen)
	case n.inst == nil || !s.store.hasExported(n.inst):
		return n.id
	}
	return ""
}

// recordSharing makes n.sharing describe the arguments with which n will run after the commit.
// A component that waits keeps its old arguments, and so its exports stay partial if they were.
func (s *stage) recordSharing(n *node) {
	next := n.sharing
	n.sharing = sharingState{}
	if n.inst == nil || !n.inst.built {
		return
	}

	old := s.store.currentTree().byID(n.id)
	keepsArguments := n.pending != "" && old != nil && old.inst == n.inst
	if keepsArguments {
		next = old.sharing
		t := partialTrace{provided: n.partial}
		for name, source := range old.partial {
			t.markPartial(name, partialSource{source.id, n.pending})
		}
		n.partial = t.provided
	}

	s.tree.setSharing(n, next)
}
