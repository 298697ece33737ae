package graph

import (
	"slices"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"
)

// Reported reports whether one of the diagnostics starts inside n.
//
// Deprecated: use [Places.Add] and [Places.In].
func Reported(n ast.Node, ds diag.Diagnostics) bool {
	return slices.ContainsFunc(ds, func(d diag.Diagnostic) bool { return containsPosition(n, d.StartPos) })
}

// Unsettled reports whether the argument or block that d refers to reads an
// environment variable that is not set.
//
// Deprecated: use [Node.Blame], which also adds the variable to the message.
func (n *Node) Unsettled(d diag.Diagnostic) bool {
	return len(findUnsetVariables(findInnermost(n.Block, d))) > 0
}
