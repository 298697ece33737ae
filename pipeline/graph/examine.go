package graph

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"sort"
	"strings"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/token"

	"github.com/divvy-collector/divvy/pipeline/component"
)

// Examine evaluates the body of b as struct type t and returns all errors. It checks each argument,
// then each nested block, then b. A block that contains an error is not validated as a whole,
// because that would repeat the error. Statements with a position in known count as invalid and are
// not evaluated again.
//
// If t is nil, b accepts any arguments, and each is a plain value.
func Examine(b *ast.BlockStmt, t reflect.Type, vars Vars, known Places) diag.Diagnostics {
	x := examiner{vars: vars, known: known}
	x.examineBody(b, t)
	return x.found
}

// Examine returns the errors in n's block that are not in known. It skips the template of a
// foreach.
func (n *Node) Examine(vars Vars, known Places) diag.Diagnostics {
	if n.Role == Foreach {
		return Examine(Without(n.Block, "template"), reflect.TypeFor[ForeachArguments](), vars, known)
	}
	return Examine(n.Block, typeOf(n), vars, known)
}

// Depends reports whether the argument or nested block of n at d refers to another node. If so, a
// later export may fix the error.
func (n *Node) Depends(d diag.Diagnostic) bool {
	if len(n.Refs) == 0 {
		return false
	}

	inner := findInnermost(n.Block, d)
	return slices.ContainsFunc(findSelectors(inner), func(c selector) bool {
		return slices.ContainsFunc(n.Refs, func(r Ref) bool {
			return c.String() == strings.Join(append([]string{r.To.ID()}, r.Path...), ".")
		})
	})
}

// Unset reports whether n's block reads an environment variable that is not set.
func (n *Node) Unset() bool { return len(findUnsetVariables(n.Block)) > 0 }

var addressArgument = regexp.MustCompile(
	`(^|_)(url|uris?|server|host|address|addr|endpoint|connection_string|data_source_names?)$`)

// HasUnsetAddress reports whether a server address argument reads an environment variable that is
// not set.
func (n *Node) HasUnsetAddress() bool { return hasUnsetAddress(n.Block.Body) }

func hasUnsetAddress(body ast.Body) bool {
	return slices.ContainsFunc(body, func(stmt ast.Stmt) bool {
		if block, ok := stmt.(*ast.BlockStmt); ok {
			return hasUnsetAddress(block.Body)
		}
		a, ok := stmt.(*ast.AttributeStmt)
		return ok && addressArgument.MatchString(a.Name.Name) && len(findUnsetVariables(a)) > 0
	})
}

// Blame adds to d, an error in n, the names of the unset environment variables that probably cause
// it. It reports whether there are any.
func (n *Node) Blame(d *diag.Diagnostic) bool {
	names := findUnsetVariables(findInnermost(n.Block, *d))
	switch {
	case len(names) == 0:
		return false
	case names[0] == "": // the name is not a constant
	case len(names) == 1:
		d.Message = fmt.Sprintf("environment variable %s is not set: %s", names[0], d.Message)
	default:
		d.Message = fmt.Sprintf("environment variables %s are not set: %s", strings.Join(names, ", "), d.Message)
	}
	return true
}

// findInnermost returns the innermost argument or block body in b that contains d.
func findInnermost(b *ast.BlockStmt, d diag.Diagnostic) ast.Node {
	i := sort.Search(len(b.Body), func(i int) bool { // the first that does not end before d
		return resolvePosition(ast.EndPos(b.Body[i])).Offset >= d.StartPos.Offset
	})
	if i == len(b.Body) || !containsPosition(b.Body[i], d.StartPos) {
		return b.Body
	}

	if inner, ok := b.Body[i].(*ast.BlockStmt); ok {
		return findInnermost(inner, d)
	}
	return b.Body[i]
}

// An examiner collects the errors of one block.
type examiner struct {
	vars  Vars
	known Places
	found diag.Diagnostics
}

// examineBody examines the statements of b, and validates b as a whole only if they are all valid.
func (x *examiner) examineBody(b *ast.BlockStmt, t reflect.Type) {
	before := len(x.found)
	s, _ := schemaOf(t)
	for _, stmt := range b.Body {
		switch stmt := stmt.(type) {
		case *ast.AttributeStmt:
			x.examineAttribute(s, stmt, t == nil)
		case *ast.BlockStmt:
			if e, ok := s.blocks[stmt.GetBlockName()]; ok {
				x.examineBody(stmt, e.typ)
			}
		}
	}

	t = derefType(t)
	hasErrors := len(x.found) > before
	isStruct := t != nil && t.Kind() == reflect.Struct
	if hasErrors || !isStruct || x.known.In(b) {
		return
	}

	for _, err := range flattenErrors(evaluateInto(b.Body, reflect.New(t).Interface(), x.vars)) {
		start, end := guessErrorRange(b, err.Error())
		x.found.Merge(toDiagnostics(err, start, end))
	}
}

// examineAttribute evaluates one argument, as an untyped value if plain is true.
func (x *examiner) examineAttribute(s schema, a *ast.AttributeStmt, plain bool) {
	e, ok := s.attrs[a.Name.Name]
	switch {
	case x.known.In(a):
	case plain:
		_, ds := Value(a.Value, x.vars)
		x.found.Merge(ds)
	case ok:
		x.found.Merge(checkExpression(a.Value, e.typ, x.vars))
	}
}

// flattenErrors recursively splits a joined error. It returns nil for nil.
func flattenErrors(err error) []error {
	joined, ok := err.(interface{ Unwrap() []error })
	switch {
	case err == nil:
		return nil
	case !ok:
		return []error{err}
	}

	var all []error
	for _, e := range joined.Unwrap() {
		all = append(all, flattenErrors(e)...)
	}
	return all
}

// Locate converts a defect in the arguments of n to a diagnostic with a position.
func (n *Node) Locate(d component.Defect) diag.Diagnostic {
	b := n.Block
	for _, index := range d.Blocks {
		same := slices.DeleteFunc(slices.Clone(b.Body), func(stmt ast.Stmt) bool {
			inner, ok := stmt.(*ast.BlockStmt)
			return !ok || inner.GetBlockName() != d.Path[0]
		})
		if index >= len(same) {
			break
		}
		b = same[index].(*ast.BlockStmt)
		d.Path = d.Path[1:]
	}

	start, end := locateError(b, d.ArgumentError)
	return diag.Diagnostic{
		Severity: diag.SeverityLevelError,
		StartPos: start.Position(),
		EndPos:   end.Position(),
		Message:  d.Text,
	}
}

// locateError returns the range in b that err refers to. It follows the path of a component.ArgumentError
// as far as b contains it, and then falls back to guessErrorRange.
func locateError(b *ast.BlockStmt, err error) (start, end token.Pos) {
	var m component.ArgumentError
	errors.As(err, &m)

	for _, name := range m.Path {
		for _, stmt := range b.Body {
			switch stmt := stmt.(type) {
			case *ast.BlockStmt:
				if stmt.GetBlockName() == name {
					b = stmt
				}
			case *ast.AttributeStmt:
				if stmt.Name.Name == name {
					return ast.StartPos(stmt.Value), ast.EndPos(stmt.Value)
				}
			}
		}
	}
	return guessErrorRange(b, err.Error())
}

// guessErrorRange returns the range in b that a validation message refers to. In order of
// preference, this is an argument that the message names, a nested block that it names, a literal
// that it quotes, or the header of b. Among equal matches, the least nested wins, then the first.
func guessErrorRange(b *ast.BlockStmt, message string) (start, end token.Pos) {
	c := candidate{start: b.NamePos, end: headerEnd(b)}
	words := strings.FieldsFunc(message, func(r rune) bool { return strings.ContainsRune(" \t\n\"'`,:;().=>", r) })

	for level := []*ast.BlockStmt{b}; len(level) > 0; {
		var next []*ast.BlockStmt
		for _, outer := range level {
			for _, stmt := range outer.Body {
				c.considerStatement(stmt, words, message)
				if inner, ok := stmt.(*ast.BlockStmt); ok {
					next = append(next, inner)
				}
			}
		}
		level = next
	}
	return c.start, c.end
}

// A candidate is the range that best matches a message so far.
type candidate struct {
	start, end token.Pos
	score      int
}

// Match scores, from worst to best. A named argument with a reference ranks highest: if a message
// names two arguments, the constant one must not be blamed for a pending export.
const (
	quotedOnly = iota + 1
	namedBlock
	namedArgument
	namedAndQuoted
	namedAndReferring
)

// considerStatement makes stmt the candidate if it matches the message better.
func (c *candidate) considerStatement(stmt ast.Stmt, words []string, message string) {
	switch stmt := stmt.(type) {
	case *ast.BlockStmt:
		if slices.Contains(words, stmt.GetBlockName()) {
			c.keepIfBetter(namedBlock, stmt.NamePos, headerEnd(stmt))
		}
	case *ast.AttributeStmt:
		named := slices.Contains(words, stmt.Name.Name)
		quoted := findQuotedLiteral(stmt.Value, message)
		start, end := ast.StartPos(stmt.Value), ast.EndPos(stmt.Value)

		switch {
		case named && !isConstant(stmt.Value):
			c.keepIfBetter(namedAndReferring, start, end)
		case named && quoted != nil:
			c.keepIfBetter(namedAndQuoted, ast.StartPos(quoted), ast.EndPos(quoted))
		case named:
			c.keepIfBetter(namedArgument, start, end)
		case quoted != nil:
			c.keepIfBetter(quotedOnly, ast.StartPos(quoted), ast.EndPos(quoted))
		}
	}
}

// keepIfBetter makes the text from start to end the candidate if its score is higher.
func (c *candidate) keepIfBetter(score int, start, end token.Pos) {
	if score > c.score {
		*c = candidate{start: start, end: end, score: score}
	}
}

// findQuotedLiteral returns the first string literal in expr that message quotes,
// or nil.
func findQuotedLiteral(expr ast.Expr, message string) ast.Node {
	for _, lit := range findStringLiterals(expr) {
		if len(lit.Value) <= 2 {
			continue
		}

		text := lit.Value[1 : len(lit.Value)-1]
		if strings.Contains(message, `"`+text+`"`) || strings.Contains(message, "`"+text+"`") {
			return lit
		}
	}
	return nil
}

// A BlockIndex selects one of the nested blocks whose names begin with Name, such as the second stage.
type BlockIndex struct {
	Name  string
	Index int
}

// LocateBlock returns the file and line of a block in n. It skips the elements of path that do not exist.
func (n *Node) LocateBlock(path ...BlockIndex) string {
	b := n.Block
	for _, step := range path {
		same := slices.DeleteFunc(slices.Clone(b.Body), func(stmt ast.Stmt) bool {
			inner, ok := stmt.(*ast.BlockStmt)
			return !ok || inner.Name[0] != step.Name
		})
		if step.Index < len(same) {
			b = same[step.Index].(*ast.BlockStmt)
		}
	}

	position := ast.StartPos(b).Position()
	return fmt.Sprintf("%s:%d", position.Filename, position.Line)
}
