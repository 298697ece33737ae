package graph

import (
	"reflect"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/parser"
)

// A Field is an argument or a nested block, or an export.
type Field struct {
	Name string
	Type reflect.Type // of the value, or of one block

	IsBlock      bool
	IsRequired   bool
	IsRepeatable bool // the block may occur more than once
	HasLabel     bool // the block needs a label
}

// ListFields returns the fields of a struct type with alloy tags, in its order. Other types have none.
func ListFields(t reflect.Type) []Field {
	s, _ := schemaOf(t)

	fields := make([]Field, 0, len(s.order))
	for _, name := range s.order {
		if e, ok := s.attrs[name]; ok {
			fields = append(fields, Field{Name: name, Type: e.typ, IsRequired: !e.optional})
			continue
		}

		e := s.blocks[name]
		inner, _ := schemaOf(e.typ)
		fields = append(fields, Field{
			Name:         name,
			Type:         e.typ,
			IsBlock:      true,
			IsRequired:   slices.Contains(s.requiredBlocks, name),
			IsRepeatable: e.repeatable,
			HasLabel:     inner.hasLabel,
		})
	}
	return fields
}

// Keywords returns the blocks that the language itself defines, with the types of their arguments.
// The type of declare is nil, because its body has components.
func Keywords() map[string]reflect.Type {
	return map[string]reflect.Type{
		"declare":  nil,
		"argument": typeOf(&Node{Role: Argument}),
		"export":   typeOf(&Node{Role: Export}),
		"foreach":  typeOf(&Node{Role: Foreach}),
	}
}

// Accepts reports whether the type of value suits an argument of type t. The value itself may still
// be invalid.
func Accepts(t reflect.Type, value any) bool {
	expr, _ := parser.ParseExpression("value")
	return !slices.ContainsFunc(checkExpression(expr, t, Vars{"value": value}), IsTypeError)
}

// IsTypeError reports whether d is a type error, which no other value of the same type can fix.
func IsTypeError(d diag.Diagnostic) bool {
	return strings.Contains(d.Message, "should be ") || strings.Contains(d.Message, "is a secret")
}
