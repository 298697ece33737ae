package graph

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"github.com/grafana/alloy/syntax"
)

// A schema lists the arguments and blocks that a struct type accepts. It is derived from the tags
// of the syntax library:
//
//	`alloy:"name,attr"`            an argument; ",optional" if it may be left out
//	`alloy:"name,block"`           a block; a slice may be given several times
//	`alloy:"name,enum"`            blocks name.x, of which x names a field
//	`alloy:",squash"`              the fields of another struct
//	`alloy:",label"`               the label of the block
//
// The library also checks bodies against these tags, but stops at the first error and makes no
// suggestions.
type schema struct {
	attrs    map[string]schemaEntry
	blocks   map[string]schemaEntry
	hasLabel bool     // the block requires a label
	order    []string // the names of attrs and blocks, in the order of the struct

	requiredAttrs, requiredBlocks []string // sorted
}

// A schemaEntry describes one argument or block.
type schemaEntry struct {
	typ        reflect.Type // without pointers
	optional   bool
	repeatable bool // a block that may be given more than once
}

var unmarshaler = reflect.TypeFor[syntax.Unmarshaler]()

// schemaOf returns the schema of t, or false if t accepts any body, as maps, interfaces and types
// that decode themselves do. The schema is shared and immutable.
func schemaOf(t reflect.Type) (schema, bool) {
	t = derefType(t)
	if t == nil || t.Kind() != reflect.Struct {
		return schema{}, false
	}

	cached, ok := schemas.Load(t)
	if !ok {
		cached, _ = schemas.LoadOrStore(t, buildSchema(t))
	}
	s := cached.(schema)
	return s, s.attrs != nil
}

// schemas caches the results of buildSchema, which depend only on the type.
var schemas sync.Map // reflect.Type -> schema

// buildSchema returns the schema of struct type t, or the zero schema if t decodes itself.
func buildSchema(t reflect.Type) schema {
	if reflect.PointerTo(t).Implements(unmarshaler) {
		return schema{}
	}

	s := schema{attrs: map[string]schemaEntry{}, blocks: map[string]schemaEntry{}}
	s.addFields(t)
	s.requiredAttrs = listRequired(s.attrs)
	s.requiredBlocks = listRequired(s.blocks)
	return s
}

// listRequired returns the sorted names of the entries that a body must have.
func listRequired(entries map[string]schemaEntry) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(entries)), func(name string) bool {
		return entries[name].optional || entries[name].repeatable
	})
}

// addFields adds the fields of struct type t.
func (s *schema) addFields(t reflect.Type) {
	for f := range t.Fields() {
		tag, tagged := f.Tag.Lookup("alloy")
		if !tagged {
			continue
		}

		name, flags, _ := strings.Cut(tag, ",")
		e := schemaEntry{typ: derefType(f.Type), optional: strings.Contains(flags, "optional")}
		switch kind, _, _ := strings.Cut(flags, ","); kind {
		case "attr":
			e.typ = f.Type
			s.attrs[name] = e
			s.order = append(s.order, name)
		case "block":
			s.addBlock(name, e)
		case "enum":
			s.addEnum(name, e)
		case "squash":
			s.addFields(derefType(f.Type))
		case "label":
			s.hasLabel = true
		}
	}
}

// addBlock adds a block. A slice of blocks may occur any number of times, including zero.
func (s *schema) addBlock(name string, e schemaEntry) {
	if e.typ.Kind() == reflect.Slice || e.typ.Kind() == reflect.Array {
		e.repeatable = true
		e.typ = derefType(e.typ.Elem())
	}
	s.blocks[name] = e
	s.order = append(s.order, name)
}

// addEnum adds the blocks of an enumeration: a slice of structs of which each
// holds one of several blocks, named <enum>.<block>.
func (s *schema) addEnum(name string, e schemaEntry) {
	if e.typ.Kind() != reflect.Slice {
		return
	}
	inner, ok := schemaOf(e.typ.Elem())
	if !ok {
		return
	}

	for _, block := range inner.order {
		s.blocks[name+"."+block] = schemaEntry{typ: inner.blocks[block].typ, optional: true, repeatable: true}
		s.order = append(s.order, name+"."+block)
	}
}

// names returns the names of all arguments and blocks.
func (s schema) names() []string {
	return slices.Clone(s.order)
}

// derefType removes all pointer indirections from t.
func derefType(t reflect.Type) reflect.Type {
	for t != nil && t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t
}

// elementType returns the type of the innermost elements of lists and maps, or else t, without pointers.
func elementType(t reflect.Type) reflect.Type {
	t = derefType(t)
	for t.Kind() == reflect.Slice || t.Kind() == reflect.Map {
		t = derefType(t.Elem())
	}
	return t
}
