package arch

import (
	"go/ast"
	"go/parser"
	"go/token"
	"slices"
	"strings"
	"testing"
)

// findDenseForm returns the remedy if n does too much on one line, and otherwise "".
func findDenseForm(n ast.Node) string {
	switch n := n.(type) {
	case *ast.BinaryExpr:
		if n.Op == token.LOR && (isConjunction(n.X) || isConjunction(n.Y)) {
			return "&& and || are mixed: name the terms, or add parentheses"
		}
	case *ast.AssignStmt:
		if len(n.Rhs) > 2 {
			return "three or more values are assigned at once: write one assignment on a line"
		}
	case *ast.IfStmt:
		if isAction(n.Init) {
			return "an action is hidden in an if: put it on the line before"
		}
	case *ast.SwitchStmt:
		if isAction(n.Init) {
			return "an action is hidden in a switch: put it on the line before"
		}
	}
	return ""
}

func isConjunction(e ast.Expr) bool {
	binary, ok := e.(*ast.BinaryExpr)
	return ok && binary.Op == token.LAND
}

// isAction reports whether the first clause of a statement does more than to obtain a value for it.
func isAction(clause ast.Stmt) bool {
	assign, ok := clause.(*ast.AssignStmt)
	if !ok {
		return clause != nil
	}
	if assign.Tok != token.ASSIGN {
		return assign.Tok != token.DEFINE
	}

	hasValueAndError := len(assign.Lhs) > len(assign.Rhs)
	changesState := slices.ContainsFunc(assign.Lhs, func(e ast.Expr) bool {
		variable, ok := e.(*ast.Ident)
		return !ok || usesVariable(assign.Rhs[0], variable.Name)
	})
	return changesState && !hasValueAndError
}

func usesVariable(e ast.Expr, name string) bool {
	for n := range ast.Preorder(e) {
		if variable, ok := n.(*ast.Ident); ok && variable.Name == name {
			return true
		}
	}
	return false
}

func TestOneLineDoesOneThing(t *testing.T) {
	for _, f := range parseSources(t) {
		if f.generated {
			continue
		}

		for n := range ast.Preorder(f.file) {
			if remedy := findDenseForm(n); remedy != "" {
				t.Errorf("%s:%d: %s", f.name, f.fset.Position(n.Pos()).Line, remedy)
			}
		}
	}
}

func TestDenseFormsAreFound(t *testing.T) {
	f := func(statement, want string) {
		t.Helper()
		function, err := parser.ParseExpr("func() {" + statement + "}")
		if err != nil {
			t.Fatal(err)
		}

		got := ""
		for n := range ast.Preorder(function) {
			got += findDenseForm(n)
		}
		if !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: got %q, want %q", statement, got, want)
		}
	}

	f("_ = a || b && c", "mixed")
	f("_ = a && b || c", "mixed")
	f("_ = a || (b && c)", "")

	f("a, b, c = 1, 2, 3", "three")
	f("a, b = b, a", "")
	f("a, b, c := f()", "")

	f("if f(); a {}", "hidden")
	f("if n++; n > 1 {}", "hidden")
	f("if n += 2; n > 1 {}", "hidden")
	f("if s.n = 2; a {}", "hidden")
	f("if list = append(list, 1); a {}", "hidden")
	f("switch f(); {}", "hidden")
	f("if n := f(); n > 1 {}", "")
	f("if s.n, err = f(); err != nil {}", "")
}
