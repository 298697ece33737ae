package graph

import (
	"slices"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/token"
)

// Places are where mistakes begin, by line, so that asking whether one is known
// about a block costs the lines of the block and not all mistakes.
type Places map[fileLine][]int

// A fileLine is a line of a file.
type fileLine struct {
	file string
	line int
}

// Add notes where ds begin.
func (p Places) Add(ds diag.Diagnostics) {
	for _, d := range ds {
		at := fileLine{d.StartPos.Filename, d.StartPos.Line}
		p[at] = append(p[at], d.StartPos.Offset)
	}
}

// In reports whether a mistake begins in n.
func (p Places) In(n ast.Node) bool {
	if len(p) == 0 {
		return false
	}
	from, to := resolvePosition(ast.StartPos(n)), resolvePosition(ast.EndPos(n))
	for line := from.Line; line <= to.Line; line++ {
		if slices.ContainsFunc(p[fileLine{from.Filename, line}], func(offset int) bool {
			return offset >= from.Offset && offset <= to.Offset
		}) {
			return true
		}
	}
	return false
}

// containsPosition reports whether at is in n.
func containsPosition(n ast.Node, at token.Position) bool {
	from, to := resolvePosition(ast.StartPos(n)), resolvePosition(ast.EndPos(n))
	return at.Filename == from.Filename && at.Offset >= from.Offset && at.Offset <= to.Offset
}
