package pipeline

import (
	"reflect"
	"strings"

	"github.com/grafana/alloy/syntax"
	"github.com/grafana/alloy/syntax/diag"

	"github.com/divvy-collector/divvy/pipeline/graph"
)

// reportErrors adds errors that fail the load.
func (s *stage) reportErrors(ds diag.Diagnostics) {
	s.ds.Merge(ds)
	s.reported.Add(ds)
}

// reportOrWait reports ds, unless missing exports may be the cause. In that case n waits for them,
// and only the errors that they cannot fix are reported.
func (s *stage) reportOrWait(n *node, ds diag.Diagnostics) {
	if len(ds) == 0 {
		return
	}

	isIndependentOfExports := s.dryRun && n.Kind.Check != nil && refersOnlyToHandles(n)
	if n.pending == "" && !isIndependentOfExports {
		n.pending = s.store.findMissingExport(n, s.dryRun)
		if n.pending != "" {
			n.evalError = ds[0].Message
		}
	}

	for _, d := range ds {
		blamed := !rejectsAnyString(d) && n.Blame(&d)
		switch {
		case n.pending != "" && mayAwaitExport(n, d):
		case s.dryRun && blamed && !n.Kind.IsMissing:
			s.addWarning(d)
		default:
			s.reportErrors(diag.Diagnostics{d})
		}
	}
}

// mayAwaitExport reports whether a later export may fix d, an error of n. For an error of the whole
// block that takes a reference to a value.
func mayAwaitExport(n *node, d diag.Diagnostic) bool {
	if graph.IsTypeError(d) || !n.Depends(d) {
		return false
	}

	isOfWholeBlock := d.StartPos == n.Block.NamePos.Position()
	return !isOfWholeBlock || !refersOnlyToHandles(n)
}

// refersOnlyToHandles reports whether n refers only to inputs and handlers. Kind.Check does not
// inspect these, so its errors do not depend on exports.
func refersOnlyToHandles(n *node) bool {
	for _, ref := range n.Refs {
		to := n.frame.findNode(ref.To)
		if to.Role != graph.Component || to.Kind.Exports == nil {
			return false
		}

		for f := range to.Kind.Exports.Fields() {
			if !isHandle(f.Type) {
				return false
			}
		}
	}
	return true
}

// isHandle reports whether values of t refer to a running component, as a receiver does.
func isHandle(t reflect.Type) bool {
	return t.Implements(reflect.TypeFor[syntax.Capsule]()) &&
		!t.Implements(reflect.TypeFor[syntax.ConvertibleIntoCapsule]())
}

// addWarning records a diagnostic that does not fail validation.
func (s *stage) addWarning(d diag.Diagnostic) {
	d.Severity = diag.SeverityLevelWarn
	s.warnings.Add(d)
}

// rejectsAnyString reports whether d is a type error that no string value can fix. A string may
// still convert to a number or a boolean.
func rejectsAnyString(d diag.Diagnostic) bool {
	_, expected, _ := strings.Cut(d.Message, "should be ")
	return expected != "" && !strings.HasPrefix(expected, "a number") && !strings.HasPrefix(expected, "true or false")
}
