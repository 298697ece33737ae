package pipeline

import (
	"fmt"
	"maps"
	"slices"

	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// An invalid item of a foreach fails alone. Its failed nodes and their dependants stay in the tree, with
// an itemError. Those that already run keep their arguments, and the others are not built. Only a load
// evaluates them again.

// An invalidItem is the result of staging a template with errors.
type invalidItem struct {
	frame  *frame
	nodes  []*node // including those of nested modules
	errors diag.Diagnostics
}

// stageItem stages f, and returns its errors instead of reporting them. All items share the positions of the
// template, so a reported error would count as an error of the following items too.
func (s *stage) stageItem(f *frame) invalidItem {
	ds, reported := s.ds, s.reported
	first := len(s.tree.nodes)
	s.ds, s.reported = nil, maps.Clone(reported)

	s.stageNodes(f)

	result := invalidItem{frame: f, nodes: s.tree.nodes[first:], errors: s.ds}
	s.ds, s.reported = ds, reported
	return result
}

// reportItems fails the load. It reports the first item for each position.
func (s *stage) reportItems(invalid []invalidItem) {
	for _, item := range invalid {
		for _, d := range item.errors {
			if !slices.ContainsFunc(s.ds, func(other diag.Diagnostic) bool { return other.StartPos == d.StartPos }) {
				d.Message = item.frame.item.Description + ": " + d.Message
				s.reportErrors(diag.Diagnostics{d})
			}
		}
	}
}

// isolateItems lets the load succeed without the invalid items of the foreach block n, which becomes unhealthy.
func (s *stage) isolateItems(n *node, invalid []invalidItem) {
	for i, item := range invalid {
		message := fmt.Sprintf("%s is invalid: %v", item.frame.item.Description, item.errors[0])
		if i == 0 {
			n.loop.problem = message
		}

		for _, inner := range item.nodes {
			isBlocked := slices.ContainsFunc(inner.dependencies, func(r *node) bool { return s.failed[r] })
			if s.failed[inner] || isBlocked {
				s.isolateNode(inner, message)
			}
		}
	}

	n.loop.invalid = len(invalid)
	if len(invalid) > 1 {
		n.loop.problem = fmt.Sprintf("%d items are invalid; %s", len(invalid), n.loop.problem)
	}
}

// isolateNode marks n as part of an invalid item.
func (s *stage) isolateNode(n *node, message string) {
	old := s.store.currentTree().byID(n.id)
	if s.failed[n] && (old == nil || old.itemError != message) {
		s.log.Error("cannot run a component for an item of foreach", "component", n.id, "err", message)
	}

	s.markFailed(n)
	n.itemError = message
	n.defects = nil

	needsInstance := n.Role == graph.Component || n.Role == graph.Import
	if needsInstance && n.inst == nil {
		n.inst = s.host.newInstance(n)
	}
}

// tryIsolateRejection isolates a component that has rejected its new arguments, if they come from a
// discovered item.
func (s *stage) tryIsolateRejection(n *node, err error) bool {
	for f := n.frame; f.caller != nil; f = f.caller.frame {
		if f.isDiscovered {
			s.markFailed(n)
			s.isolateNode(n, fmt.Sprintf("%s is invalid: %v", f.item.Description, err))
			return true
		}
	}
	return false
}
