package assist

import (
	"reflect"
	"slices"
	"strings"

	"github.com/divvy-collector/divvy/editors/help"
	"github.com/divvy-collector/divvy/editors/outline"
	"github.com/divvy-collector/divvy/pipeline/graph"
	"github.com/divvy-collector/divvy/web/manual"
)

var anyType = reflect.TypeFor[any]()

// listFields returns the arguments and nested blocks that a block accepts.
func (r *resolver) listFields(block *outline.Statement) []graph.Field {
	if hasModule(block) {
		return nil
	}
	if !hasModule(block.Parent) {
		field, _ := r.findField(block)
		return graph.ListFields(field.Type)
	}

	if declare := r.findDeclare(block); declare != nil {
		return listDeclared(declare, "argument")
	}
	if t, ok := r.lang.types[block.Name.Text]; ok {
		return graph.ListFields(t.Arguments())
	}
	return nil
}

// findField returns the field of the enclosing block that a statement sets.
func (r *resolver) findField(s *outline.Statement) (graph.Field, bool) {
	return findByName(r.listFields(s.Parent), s.Name.Text)
}

func findByName(fields []graph.Field, name string) (graph.Field, bool) {
	i := slices.IndexFunc(fields, func(f graph.Field) bool { return f.Name == name })
	if i < 0 {
		return graph.Field{}, false
	}
	return fields[i], true
}

// listExports returns the fields that expressions can select from a block of a module.
func (r *resolver) listExports(block *outline.Statement) []graph.Field {
	if declare := r.findDeclare(block); declare != nil {
		return listDeclared(declare, "export")
	}

	t, ok := r.lang.types[block.Name.Text]
	switch {
	case ok && t.role == graph.Argument:
		return []graph.Field{{Name: "value", Type: anyType}}
	case ok && t.role == graph.Component:
		return graph.ListFields(t.Exports)
	}
	return nil
}

// listDeclared returns the argument blocks or the export blocks of a declare block.
func listDeclared(declare *outline.Statement, name string) []graph.Field {
	var fields []graph.Field
	for _, b := range declare.Body {
		if b.Name.Text == name && b.Label.Text != "" {
			isRequired := name == "argument" && b.Find("optional").Value() != "true"
			fields = append(fields, graph.Field{Name: b.Label.Text, Type: anyType, IsRequired: isRequired})
		}
	}
	return fields
}

// describeField returns the documentation of a field of a block.
func (r *resolver) describeField(block *outline.Statement, name string) help.Entry {
	if declare := r.findDeclare(block); declare != nil {
		return describeArgumentBlock(findLabelled(declare, "argument", name))
	}

	return r.lang.help.DescribeArgument(findPath(block, name))
}

// findPath returns the type of the top-level block around a field of a block, and the field's path in it.
func findPath(block *outline.Statement, name string) (string, []string) {
	path := []string{name}
	for owner := findOwner(block); block != owner; block = block.Parent {
		path = slices.Insert(path, 0, block.Name.Text)
	}
	return block.Name.Text, path
}

// describeArgumentBlock returns the comment of an argument block, as it is written. The default is
// omitted, because it may be a secret.
func describeArgumentBlock(b *outline.Statement) help.Entry {
	if b == nil {
		return help.Entry{}
	}

	text := escapeMarkdown(strings.Trim(b.Find("comment").Value(), "\"`"))
	if b.Find("optional").Value() == "true" {
		text = joinParagraphs(text, "It is optional.")
	}
	return help.Entry{Meaning: text}
}

// escapeMarkdown returns Markdown that is displayed as text.
func escapeMarkdown(text string) string {
	var out strings.Builder
	for _, r := range text {
		if strings.ContainsRune("\\`*_[]<>#!|~&", r) {
			out.WriteByte('\\')
		}
		out.WriteRune(r)
	}
	return out.String()
}

// formatType returns the type of a field in the terms of the reference, and whether it is required.
func formatType(f graph.Field) string {
	var text string
	switch {
	case f.IsRepeatable:
		text = "blocks"
	case f.IsBlock:
		text = "block"
	default:
		text = manual.TypeName(f.Type)
	}

	if f.IsRequired {
		text += ", required"
	}
	return text
}
