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

// Examine evaluates the body of b part by part, as a value of struct type t, and
// returns everything that is wrong with it: first each argument by itself, then
// each nested block as a whole, then b. A part in which something is wrong is
// not judged as a whole, since that would only repeat it. What known is about
// counts as wrong, and is not evaluated again.
//
// With t nil, b takes any arguments, and each is a plain value.
func Examine(b *ast.BlockStmt, t reflect.Type, vars Vars, known Places) diag.Diagnostics {
	x := examiner{vars: vars, known: known}
	x.examineBody(b, t)
	return x.found
}

// Examine returns what is wrong with n's block beyond what known says. Of a
// foreach, the template is not looked at.
func (n *Node) Examine(vars Vars, known Places) diag.Diagnostics {
	if n.Role == Foreach {
		return Examine(Without(n.Block, "template"), reflect.TypeFor[ForeachArguments](), vars, known)
	}
	return Examine(n.Block, typeOf(n), vars, known)
}

// Depends reports whether what d is about, an argument or a nested block of n,
// refers to another node: then a value that is still to come may mend it.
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

// Unset reports whether n's block reads a variable of the environment that is
// not set here.
func (n *Node) Unset() bool { return len(findUnsetVariables(n.Block)) > 0 }

var addressArgument = regexp.MustCompile(`(^|_)(url|uris?|server|host|address|addr|endpoint|connection_string|data_source_names?)$`)

// HasUnsetAddress reports whether an argument with the address of a server reads a variable of
// the environment that is not set here.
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

// Blame names the variables of the environment that are not set here, and that
// cause d, a mistake in n, as far as one can tell. It reports whether there are any.
func (n *Node) Blame(d *diag.Diagnostic) bool {
	names := findUnsetVariables(findInnermost(n.Block, *d))
	switch {
	case len(names) == 0:
		return false
	case names[0] == "": // whatever its name will be
	case len(names) == 1:
		d.Message = fmt.Sprintf("environment variable %s is not set: %s", names[0], d.Message)
	default:
		d.Message = fmt.Sprintf("environment variables %s are not set: %s", strings.Join(names, ", "), d.Message)
	}
	return true
}

// findInnermost returns the argument or block in b that d is about, or b.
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

// An examiner collects what is wrong with one block.
type examiner struct {
	vars  Vars
	known Places
	found diag.Diagnostics
}

// examineBody examines b. Only if every part of it is good, its validation is asked.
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
	if len(x.found) > before || t == nil || t.Kind() != reflect.Struct || x.known.In(b) {
		return
	}
	for _, err := range flattenErrors(evaluateInto(b.Body, reflect.New(t).Interface(), x.vars)) {
		start, end := guessErrorRange(b, err.Error())
		x.found.Merge(toDiagnostics(err, start, end))
	}
}

// examineAttribute examines one argument; of a block with plain values if plain is true.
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

// flattenErrors returns the errors that err joins, or err itself; none for nil.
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

// Locate returns a defect in the arguments of n with its place.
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
		b, d.Path = same[index].(*ast.BlockStmt), d.Path[1:]
	}
	start, end := locateError(b, d.Mistake)
	return diag.Diagnostic{Severity: diag.SeverityLevelError, StartPos: start.Position(), EndPos: end.Position(), Message: d.Text}
}

// locateError returns the text in b that err is about: where a component.Mistake says, as far
// as that is written; then what offender finds there.
func locateError(b *ast.BlockStmt, err error) (start, end token.Pos) {
	var m component.Mistake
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

// guessErrorRange returns the text in b that message, of a validation, is about: the
// argument, or else the nested block, whose name is in the message; or else a
// text that is quoted in it; or else the header of b. Of several, it is the one
// that fits best, then the one that is nested least, then the first.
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

// A candidate is the text that fits a message best of those seen so far.
type candidate struct {
	start, end token.Pos
	score      int
}

// How well a text fits a message. An argument that refers to something comes
// first of those that are named: if a message speaks of two, the constant one
// is not what is to blame for a value that is still to come.
const (
	quotedOnly = iota + 1
	namedBlock
	namedArgument
	namedAndQuoted
	namedAndReferring
)

// considerStatement takes stmt instead, if that fits better.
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
		c.score, c.start, c.end = score, start, end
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
