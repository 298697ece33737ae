// Package templates executes Go templates on the values of a line. It provides the functions of
// stage.template and stage.replace: Sprig's, and some named after functions of Go's standard
// library.
//
//	{{ .level | ToUpper }}: {{ .Entry }}
//
// A value that is missing prints <no value>; a function that is given one fails, and so
// does the template.
package templates

import (
	"bytes"
	"sync"
	"text/template"
	"text/template/parse"
)

// Values provides the values of a line.
type Values interface {
	// Value returns a value by its name, or false if it is missing.
	Value(name string) ([]byte, bool)
	// Each calls f with all values.
	Each(f func(name string, value []byte))
}

// A Template is a parsed template. It is safe for concurrent use.
type Template struct {
	full  *template.Template
	parts []part // the whole template, if it has only text and values
	names []string
	all   bool
	pool  sync.Pool // of *scratch
}

// A part is text or the name of a value.
type part struct{ text, name string }

// scratch holds the reusable buffers of one execution.
type scratch struct {
	values map[string]any
	out    bytes.Buffer
}

// Parse reads a template.
func Parse(text string) (*Template, error) {
	full, err := template.New("template").Funcs(newFuncMap()).Parse(text)
	if err != nil {
		return nil, err
	}

	t := &Template{full: full}
	t.pool.New = func() any { return &scratch{values: map[string]any{}} }
	t.names, t.all = collectNames(full)
	if full.Tree != nil {
		t.parts = splitSimpleTemplate(full.Root)
	}
	return t, nil
}

// Names returns the names of values that the template may read, and whether it may read
// others as well.
func (t *Template) Names() (names []string, all bool) { return t.names, t.all }

// Execute executes the template on v and appends the result to dst.
func (t *Template) Execute(dst []byte, v Values) ([]byte, error) {
	if t.parts != nil {
		return t.appendParts(dst, v), nil
	}

	s := t.pool.Get().(*scratch)
	defer t.pool.Put(s)
	clear(s.values)
	s.out.Reset()

	if t.all {
		v.Each(func(name string, value []byte) { s.values[name] = string(value) })
	}
	for _, name := range t.names {
		if value, ok := v.Value(name); ok {
			s.values[name] = string(value)
		}
	}

	if err := t.full.Execute(&s.out, s.values); err != nil {
		return dst, err
	}
	return append(dst, s.out.Bytes()...), nil
}

// appendParts executes a simple template without package text/template.
func (t *Template) appendParts(dst []byte, v Values) []byte {
	for _, p := range t.parts {
		if p.name == "" {
			dst = append(dst, p.text...)
		} else if value, ok := v.Value(p.name); ok {
			dst = append(dst, value...)
		} else {
			dst = append(dst, "<no value>"...)
		}
	}
	return dst
}

// splitSimpleTemplate returns the parts of a template that has only text and values, or nil.
func splitSimpleTemplate(root *parse.ListNode) []part {
	var out []part
	for _, n := range root.Nodes {
		switch n := n.(type) {
		case *parse.TextNode:
			out = append(out, part{text: string(n.Text)})
		case *parse.ActionNode:
			if len(n.Pipe.Decl) != 0 || len(n.Pipe.Cmds) != 1 || len(n.Pipe.Cmds[0].Args) != 1 {
				return nil
			}
			field, ok := n.Pipe.Cmds[0].Args[0].(*parse.FieldNode)
			if !ok || len(field.Ident) != 1 {
				return nil
			}
			out = append(out, part{name: field.Ident[0]})
		default:
			return nil
		}
	}
	return out
}
