package graph

import (
	"os"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/token"
	"github.com/grafana/alloy/syntax/vm"
)

// A selector is an identifier followed by field accesses: a.b.c.
type selector struct {
	names      []string
	start, end token.Pos
}

func (s selector) String() string { return strings.Join(s.names, ".") }

// stdlib is the scope that contains only the standard library.
var stdlib = (*vm.Scope)(nil)

// isStdlib reports whether s is a name of the standard library.
func (s selector) isStdlib() bool { return stdlib.IsStdlibIdentifiers(s.names[0]) }

// findSelectors returns the selectors in n, in source order. For a.b[c.d].e it returns a.b and c.d.
func findSelectors(n ast.Node) []selector {
	var found selectorFinder
	ast.Walk(&found, n)
	return found.list
}

type selectorFinder struct{ list []selector }

// Visit records n if it is a selector, and otherwise descends into it.
func (f *selectorFinder) Visit(n ast.Node) ast.Visitor {
	expr, ok := n.(ast.Expr)
	if !ok {
		return f
	}
	names, ok := splitSelector(expr)
	if !ok {
		return f
	}

	f.list = append(f.list, selector{names: names, start: ast.StartPos(expr), end: ast.EndPos(expr)})
	return nil
}

// splitSelector returns the names of an expression a.b.c, or false for any other.
func splitSelector(expr ast.Expr) ([]string, bool) {
	var names []string
	for {
		switch e := expr.(type) {
		case *ast.IdentifierExpr:
			names = append(names, e.Ident.Name)
			slices.Reverse(names)
			return names, true
		case *ast.AccessExpr:
			names = append(names, e.Name.Name)
			expr = e.Value
		default:
			return nil, false
		}
	}
}

// isConstant reports whether expr refers only to the standard library.
func isConstant(expr ast.Expr) bool {
	for _, c := range findSelectors(expr) {
		if !c.isStdlib() {
			return false
		}
	}
	return true
}

// isConstant reports whether expr refers only to functions and constants that exist, and that no variable or
// block hides in m.
func (m *Module) isConstant(expr ast.Expr) bool {
	for _, c := range findSelectors(expr) {
		isHidden := slices.Contains(m.vars, c.names[0]) || m.findBlockID(c) != ""
		if isHidden || !c.isStdlib() || c.findNamespaceWithout() != nil {
			return false
		}
	}
	return true
}

// findNamespaceWithout returns the namespace of the standard library that s selects, if that lacks the
// selected member.
func (s selector) findNamespaceWithout() map[string]any {
	value, _ := stdlib.Lookup(s.names[0])
	namespace, _ := value.(map[string]any)
	if len(s.names) == 1 || namespace[s.names[1]] != nil {
		return nil
	}
	return namespace
}

// findStringLiterals returns the string literals in n, in source order.
func findStringLiterals(n ast.Node) []*ast.LiteralExpr {
	var found literalFinder
	ast.Walk(&found, n)
	return found.list
}

type literalFinder struct{ list []*ast.LiteralExpr }

// Visit records each string literal.
func (f *literalFinder) Visit(n ast.Node) ast.Visitor {
	if lit, ok := n.(*ast.LiteralExpr); ok && lit.Kind == token.STRING {
		f.list = append(f.list, lit)
	}
	return f
}

// findUnsetVariables returns the unset environment variables that n reads, without duplicates. ""
// represents a variable whose name is not a constant.
func findUnsetVariables(n ast.Node) []string {
	var found unsetFinder
	ast.Walk(&found, n)
	return found.names
}

type unsetFinder struct{ names []string }

// Visit checks calls of sys.env.
func (f *unsetFinder) Visit(n ast.Node) ast.Visitor {
	call, ok := n.(*ast.CallExpr)
	if !ok {
		return f
	}
	names, _ := splitSelector(call.Value)
	if name := strings.Join(names, "."); name != "sys.env" && name != "env" {
		return f
	}

	for _, arg := range call.Args {
		name, _ := Value(arg, nil)
		text, _ := name.(string)
		if _, set := os.LookupEnv(text); !set && !slices.Contains(f.names, text) {
			f.names = append(f.names, text)
		}
	}
	return f
}
