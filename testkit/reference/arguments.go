package reference

import (
	"reflect"
	"strings"

	"github.com/grafana/alloy/syntax"
)

// An Argument is an attribute or a block of the configuration language.
type Argument struct {
	Parent   string // path of the enclosing block, such as "endpoint > queue_config"
	Name     string // "" stands for all arguments of Type, which have their own page
	Type     reflect.Type
	Block    bool
	Required bool
	Default  any // value of an attribute in an empty block
}

// Path returns the name, prefixed with the enclosing blocks.
func (a Argument) Path() string { return strings.TrimPrefix(a.Parent+" > "+a.Name, " > ") }

// Arguments lists the arguments of the struct t. The contents of a block follow all siblings of the
// block. The fields of types for which hasOwnPage returns true are omitted.
func Arguments(t reflect.Type, hasOwnPage func(reflect.Type) bool) []Argument {
	l := argumentLister{hasOwnPage: hasOwnPage}
	l.listBlock("", newWithDefaults(t))
	return l.list
}

type argumentLister struct {
	hasOwnPage func(reflect.Type) bool
	list       []Argument
}

// newWithDefaults returns an empty block of type t with its defaults.
func newWithDefaults(t reflect.Type) reflect.Value {
	v := reflect.New(t)
	if d, ok := v.Interface().(syntax.Defaulter); ok {
		d.SetToDefault()
	}
	if d, ok := v.Interface().(syntax.Validator); ok {
		_ = d.Validate() // may set more defaults; errors about required arguments are expected
	}
	return v.Elem()
}

// A nestedBlock is a block whose contents are listed after its siblings.
type nestedBlock struct {
	path  string
	value reflect.Value
}

func (l *argumentLister) listBlock(path string, v reflect.Value) {
	for _, n := range l.listFields(path, "", v) {
		l.listBlock(n.path, n.value)
	}
}

// listFields lists the fields of v, whose names begin with prefix, and returns the blocks
// among them.
func (l *argumentLister) listFields(path, prefix string, v reflect.Value) (blocks []nestedBlock) {
	for field, value := range v.Fields() {
		tag, ok := field.Tag.Lookup("alloy")
		if !ok {
			continue
		}
		name, tagKind, _ := strings.Cut(tag, ",")
		tagKind, optional, _ := strings.Cut(tagKind, ",")
		a := Argument{Parent: path, Name: prefix + name, Type: field.Type, Block: tagKind == "block", Required: optional != "optional"}
		switch tagKind {
		case "label":
		case "squash":
			if l.hasOwnPage(field.Type) {
				l.list = append(l.list, Argument{Parent: path, Type: field.Type, Block: true})
				continue
			}
			blocks = append(blocks, l.listFields(path, prefix, value)...)
		case "enum":
			if path == "" { // deeper levels repeat the same blocks
				blocks = append(blocks, l.listFields(path, name+".", reflect.New(Elem(field.Type)).Elem())...)
			}
		case "block":
			l.list = append(l.list, a)
			if t := Elem(field.Type); !l.hasOwnPage(t) {
				if _, hasDefaults := reflect.New(t).Interface().(syntax.Defaulter); hasDefaults || field.Type.Kind() != reflect.Struct {
					value = newWithDefaults(t)
				} // otherwise the enclosing block has set the defaults
				blocks = append(blocks, nestedBlock{a.Path(), value})
			}
		default:
			a.Default = value.Interface()
			l.list = append(l.list, a)
		}
	}
	return blocks
}

// Elem returns the struct type T of a block of type T, *T, []T or []*T.
func Elem(t reflect.Type) reflect.Type {
	for t.Kind() == reflect.Pointer || t.Kind() == reflect.Slice {
		t = t.Elem()
	}
	return t
}
