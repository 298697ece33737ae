package graph

import (
	"reflect"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/scanner"
)

// A checker statically checks bodies against the types that they will be decoded to. It reports
// unknown, missing and duplicate names, and invalid constant arguments. Constants are evaluated one
// by one, so that each gets its own diagnostic.
type checker struct {
	*reporter
	module *Module
}

// checkBody checks the arguments and nested blocks of b against type t.
func (c checker) checkBody(b *ast.BlockStmt, t reflect.Type) {
	s, known := schemaOf(t)
	if !known {
		return
	}

	seen := map[string]bool{}
	for _, stmt := range b.Body {
		switch stmt := stmt.(type) {
		case *ast.AttributeStmt:
			c.checkAttribute(s, stmt, seen)
		case *ast.BlockStmt:
			c.checkBlock(s, stmt, seen)
		}
	}

	c.reportMissing(b, s, seen)
}

func (c checker) checkAttribute(s schema, a *ast.AttributeStmt, seen map[string]bool) {
	name := a.Name.Name
	e, known := s.attrs[name]
	_, isBlock := s.blocks[name]

	switch {
	case !known && isBlock:
		c.errorAtNode(a.Name, `%q is a block; write %s { … } without "="`, name, name)
	case !known:
		c.errorAtNode(a.Name, "unknown argument %q%s", name, suggestArgument(name, s.names()))
		seen[findNearest(name, s.names())] = true // not missing, but misspelt
	case seen[name]:
		c.errorAtNode(a.Name, "argument %q is given twice; remove one", name)
	case c.module.isConstant(a.Value) && len(findUnsetVariables(a.Value)) == 0:
		c.list.Merge(checkExpression(a.Value, e.typ, nil))
	}
	seen[name] = true
}

// checkBlock checks one nested block.
func (c checker) checkBlock(s schema, b *ast.BlockStmt, seen map[string]bool) {
	name := b.GetBlockName()
	e, known := s.blocks[name]
	_, isAttr := s.attrs[name]

	switch {
	case !known && isAttr:
		c.errorAtHeader(b, "%q is an argument; write %s = …", name, name)
	case !known:
		c.errorAtHeader(b, "unknown block %q%s", name, suggestArgument(name, s.names()))
		seen[findNearest(name, s.names())] = true // not missing, but misspelt
	case seen[name] && !e.repeatable:
		c.errorAtHeader(b, "block %q is given twice; remove one", name)
	default:
		c.checkNestedLabel(b, e)
		c.checkBody(b, e.typ)
	}
	seen[name] = true
}

// checkNestedLabel reports a missing or unexpected label on a nested block.
func (c checker) checkNestedLabel(b *ast.BlockStmt, e schemaEntry) {
	s, known := schemaOf(e.typ)
	switch {
	case !known:
	case s.hasLabel && b.Label == "":
		c.errorAtHeader(b, `block %q needs a label; write %s "…" { … }`, b.GetBlockName(), b.GetBlockName())
	case !s.hasLabel && b.Label != "":
		c.errorAtHeader(b, "block %q takes no label; remove %q", b.GetBlockName(), b.Label)
	}
}

// reportMissing reports required arguments and blocks that are not in seen.
func (c checker) reportMissing(b *ast.BlockStmt, s schema, seen map[string]bool) {
	for _, name := range s.requiredAttrs {
		if !seen[name] {
			c.errorAtHeader(b, "%s needs the argument %q; add %s = …", formatTitle(b), name, name)
		}
	}
	for _, name := range s.requiredBlocks {
		if !seen[name] {
			c.errorAtHeader(b, "%s needs the block %q; add %s { … }", formatTitle(b), name, name)
		}
	}
}

// formatTitle returns the name and quoted label of a block, for use in messages.
func formatTitle(b *ast.BlockStmt) string {
	if b.Label == "" {
		return b.GetBlockName()
	}
	return b.GetBlockName() + " " + `"` + b.Label + `"`
}

// validateLabel reports whether the label of b is a valid identifier, and adds a diagnostic if not.
func (c checker) validateLabel(b *ast.BlockStmt) bool {
	name := b.GetBlockName()
	switch {
	case b.Label == "":
		c.errorAtHeader(b, `%s needs a label; write %s "default" { … }`, name, name)
		return false
	case !scanner.IsValidIdentifier(b.Label):
		c.errorAtHeader(b,
			"label %q is not valid; use letters, digits and underscores, and do not start with a digit", b.Label)
		return false
	}
	return true
}
