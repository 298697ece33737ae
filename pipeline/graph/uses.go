package graph

import (
	"strings"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"
)

// A Use is one occurrence of a reference in the block of a node.
type Use struct {
	Ref

	// Statement is the name of the top-level argument or block that contains the reference.
	Statement string

	// IsDirect is true if the reference is the value of a top-level argument, apart from
	// parentheses and concatenation with other lists.
	IsDirect bool

	text selector
}

// String returns the reference as it is written.
func (u Use) String() string { return u.text.String() }

// Errorf returns a diagnostic at the position of the reference.
func (u Use) Errorf(format string, args ...any) diag.Diagnostic {
	var p reporter
	p.errorAt(u.text.start, u.text.end, format, args...)
	return p.list[0]
}

// ListUses returns the occurrences of n.Refs in the order of the text. The template of a foreach
// is not included, because its blocks are nodes themselves.
func (n *Node) ListUses() []Use {
	f := useFinder{refs: make(map[string]Ref, len(n.Refs))}
	for _, ref := range n.Refs {
		f.refs[strings.Join(append([]string{ref.To.ID()}, ref.Path...), ".")] = ref
	}

	for _, stmt := range n.Block.Body {
		name := statementName(stmt)
		if a, ok := stmt.(*ast.AttributeStmt); ok {
			f.addOperands(name, a.Value)
		} else if n.Role != Foreach || name != "template" {
			f.addAll(name, stmt, false)
		}
	}
	return f.uses
}

type useFinder struct {
	refs map[string]Ref // by their text
	uses []Use
}

// addOperands adds the references in an expression whose list becomes a part of an argument.
func (f *useFinder) addOperands(statement string, expr ast.Expr) {
	if paren, ok := expr.(*ast.ParenExpr); ok {
		f.addOperands(statement, paren.Inner)
		return
	}

	if call, ok := expr.(*ast.CallExpr); ok && isConcat(call) {
		for _, arg := range call.Args {
			f.addOperands(statement, arg)
		}
		return
	}

	_, isDirect := splitSelector(expr)
	f.addAll(statement, expr, isDirect)
}

func (f *useFinder) addAll(statement string, n ast.Node, isDirect bool) {
	for _, c := range findSelectors(n) {
		if ref, ok := f.refs[c.String()]; ok {
			f.uses = append(f.uses, Use{Ref: ref, Statement: statement, IsDirect: isDirect, text: c})
		}
	}
}

func isConcat(call *ast.CallExpr) bool {
	names, _ := splitSelector(call.Value)
	name := strings.Join(names, ".")
	return name == "array.concat" || name == "concat"
}

// HasStatement reports whether the block of n has a top-level argument or block with that name.
func (n *Node) HasStatement(name string) bool { return n.findStatement(name) != nil }

// HasUnsetVariable reports whether the top-level argument or block with that name reads an
// environment variable that is not set.
func (n *Node) HasUnsetVariable(name string) bool {
	stmt := n.findStatement(name)
	return stmt != nil && len(findUnsetVariables(stmt)) > 0
}

func (n *Node) findStatement(name string) ast.Stmt {
	for _, stmt := range n.Block.Body {
		if statementName(stmt) == name {
			return stmt
		}
	}
	return nil
}

func statementName(stmt ast.Stmt) string {
	switch stmt := stmt.(type) {
	case *ast.AttributeStmt:
		return stmt.Name.Name
	case *ast.BlockStmt:
		return stmt.GetBlockName()
	}
	return ""
}
