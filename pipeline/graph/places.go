package graph

import (
	"slices"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/token"
)

// Places indexes the start offsets of diagnostics by line, so that the cost of a lookup depends on
// the length of a block and not on the number of diagnostics.
type Places map[fileLine][]int

type fileLine struct {
	file string
	line int
}

// Add records the start positions of ds.
func (p Places) Add(ds diag.Diagnostics) {
	for _, d := range ds {
		at := fileLine{d.StartPos.Filename, d.StartPos.Line}
		p[at] = append(p[at], d.StartPos.Offset)
	}
}

// In reports whether a diagnostic starts in n.
func (p Places) In(n ast.Node) bool {
	if len(p) == 0 {
		return false
	}

	from, to := resolvePosition(ast.StartPos(n)), resolvePosition(ast.EndPos(n))
	isInside := func(offset int) bool { return offset >= from.Offset && offset <= to.Offset }
	for line := from.Line; line <= to.Line; line++ {
		if slices.ContainsFunc(p[fileLine{from.Filename, line}], isInside) {
			return true
		}
	}
	return false
}

func containsPosition(n ast.Node, at token.Position) bool {
	from, to := resolvePosition(ast.StartPos(n)), resolvePosition(ast.EndPos(n))
	return at.Filename == from.Filename && at.Offset >= from.Offset && at.Offset <= to.Offset
}
