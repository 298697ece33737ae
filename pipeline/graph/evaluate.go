package graph

import (
	"fmt"
	"math"
	"reflect"
	"strings"
	"time"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/token"
	"github.com/grafana/alloy/syntax/vm"
)

// Vars holds the names that expressions may use in addition to the standard library.
type Vars map[string]any

// Decode evaluates the body of b to a new value of struct type t, applying its defaults and
// validation. It reports all errors with their positions.
//
// The library stops at the first error, and has no position for errors from Validate methods. After
// a failure, Decode therefore examines each statement separately.
func Decode(b *ast.BlockStmt, t reflect.Type, vars Vars) (any, diag.Diagnostics) {
	v := reflect.New(derefType(t))
	err := evaluateInto(b.Body, v.Interface(), vars)
	if err == nil {
		if t.Kind() == reflect.Pointer {
			return v.Interface(), nil
		}
		return v.Elem().Interface(), nil
	}

	if ds := Examine(b, t, vars, nil); len(ds) > 0 {
		return nil, ds
	}
	return nil, toDiagnostics(err, b.NamePos, headerEnd(b))
}

// Arguments decodes the arguments of n like Decode, checks their ranges, and calls Kind.Check.
func (n *Node) Arguments(vars Vars) (any, diag.Diagnostics) {
	args, ds := Decode(n.Block, n.Kind.Arguments(), vars)
	if len(ds) > 0 {
		return args, ds
	}

	var p reporter
	p.checkRanges(n.Block, n.Kind.Arguments(), vars)
	if len(p.list) > 0 || n.Kind.Check == nil {
		return args, p.list
	}

	for _, err := range flattenErrors(n.Kind.Check(args)) {
		start, end := locateError(n.Block, err)
		ds.Merge(toDiagnostics(err, start, end))
	}
	return args, ds
}

// Value evaluates expr to a plain value: numbers, strings, []any,
// map[string]any, and capsules as they are.
func Value(expr ast.Expr, vars Vars) (any, diag.Diagnostics) {
	var v any
	if err := evaluateInto(expr, &v, vars); err != nil {
		return nil, toDiagnostics(err, ast.StartPos(expr), ast.EndPos(expr))
	}
	return v, nil
}

// evaluateInto evaluates n and stores the result in v. It converts a panic in the library to an
// error, because a configuration must not crash the collector.
func evaluateInto(n ast.Node, v any, vars Vars) (err error) {
	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("cannot be evaluated: %v", r)
		}
	}()
	return vm.New(n).Evaluate(newScope(vars), v)
}

// checkExpression evaluates expr as type t, discards the value and returns the errors.
func checkExpression(expr ast.Expr, t reflect.Type, vars Vars) diag.Diagnostics {
	err := evaluateInto(expr, reflect.New(t).Interface(), vars)
	if err == nil {
		err = checkInteger(expr, t, vars)
	}
	if err == nil {
		return nil
	}

	ds := toDiagnostics(err, ast.StartPos(expr), ast.EndPos(expr))
	for i := range ds {
		ds[i].Message = typeNames.Replace(describeCapsules(ds[i].Message, t))
		if isSecretType(t) {
			ds[i].Message = redactLiterals(ds[i].Message, expr)
		}
	}
	return ds
}

// checkInteger rejects a number that the library would silently change to fit the integer type t: a
// fraction would be truncated, and a negative value would wrap around.
func checkInteger(expr ast.Expr, t reflect.Type, vars Vars) error {
	t = derefType(t)
	lit, isLiteral := expr.(*ast.LiteralExpr)
	if isLiteral && lit.Kind == token.STRING && t == reflect.TypeFor[time.Duration]() {
		return nil // the text has a unit, and the library's error about that is expensive
	}

	signed := reflect.Zero(t).CanInt()
	unsigned := reflect.Zero(t).CanUint()
	if !signed && !unsigned {
		return nil
	}

	var number float64
	if evaluateInto(expr, &number, vars) != nil {
		return nil
	}

	switch {
	case number != math.Trunc(number):
		return fmt.Errorf("%v is not a whole number", number)
	case unsigned && number < 0:
		return fmt.Errorf("%v is negative; use 0 or more", number)
	}
	return nil
}

// isSecretType reports whether values of type t are secrets, or lists or maps of them.
func isSecretType(t reflect.Type) bool {
	t = elementType(t)
	return t == reflect.TypeFor[alloytypes.Secret]() || t == reflect.TypeFor[alloytypes.OptionalSecret]()
}

// redactLiterals hides the string literals of expr in message, because messages are logged and
// returned to the client that requests a reload.
func redactLiterals(message string, expr ast.Expr) string {
	for _, lit := range findStringLiterals(expr) {
		message = strings.ReplaceAll(message, lit.Value, "(secret)")
	}
	return message
}

// Attempt evaluates each argument of b and its nested blocks separately, without validation, and
// returns the errors.
func Attempt(b *ast.BlockStmt, t reflect.Type, vars Vars) diag.Diagnostics {
	var ds diag.Diagnostics
	s, known := schemaOf(t)
	if !known {
		return nil
	}

	for _, stmt := range b.Body {
		switch stmt := stmt.(type) {
		case *ast.AttributeStmt:
			if e, ok := s.attrs[stmt.Name.Name]; ok {
				ds.Merge(checkExpression(stmt.Value, e.typ, vars))
			}
		case *ast.BlockStmt:
			if e, ok := s.blocks[stmt.GetBlockName()]; ok {
				ds.Merge(Attempt(stmt, e.typ, vars))
			}
		}
	}
	return ds
}
