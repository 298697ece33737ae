package assist

import (
	"fmt"
	"strings"

	"github.com/divvy-collector/divvy/editors/help"
	"github.com/divvy-collector/divvy/editors/outline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/pipeline/graph"
)

// Hover returns the Markdown that describes the name at an offset of an open file, and the span of
// that name. The text is empty if there is none.
func (w Workspace) Hover(f *outline.File, offset int) (string, outline.Span) {
	_, s := f.Locate(offset)
	if s == nil {
		return "", outline.Span{}
	}

	r := w.newResolver()
	if reference, ok := s.FindReference(offset); ok {
		return r.describeReference(s, reference), reference.Span
	}

	switch {
	case !s.Header().Touches(offset):
		return "", outline.Span{}
	case hasModule(s.Parent):
		return r.describeType(s), s.Header()
	}

	field, ok := r.findField(s)
	if !ok {
		return "", outline.Span{}
	}
	return formatField(field, r.describeField(s.Parent, field.Name)), s.Header()
}

// describeType describes the type of a block of a module.
func (r *resolver) describeType(block *outline.Statement) string {
	title := "`" + block.Name.Text + "`"
	if declare := r.findDeclare(block); declare != nil {
		return joinParagraphs(title+": declared type", describeDeclare(declare))
	}

	t, ok := r.lang.types[block.Name.Text]
	if !ok {
		return ""
	}
	if t.Stability < component.GenerallyAvailable {
		title += fmt.Sprintf(": needs `--stability.level=%s`", t.Stability)
	}

	text, topic := r.lang.help.DescribeBlock(t.Name)
	exports := listNames("Exports", r.listExports(block))
	if topic == "" { // an added component
		return joinParagraphs(title, exports)
	}
	return joinParagraphs(title, text, exports, "More: `divvy doc "+topic+"`")
}

func describeDeclare(declare *outline.Statement) string {
	return joinParagraphs(
		listNames("Arguments", listDeclared(declare, "argument")),
		listNames("Exports", listDeclared(declare, "export")),
	)
}

// describeReference describes a function, an export, or else the type of the block that is named.
func (r *resolver) describeReference(s *outline.Statement, reference outline.Name) string {
	block, words := r.findModule(s).findBlock(reference)
	if block == nil {
		return r.describeFunction(reference.Text)
	}

	if words < len(reference.Words) {
		if export, ok := findByName(r.listExports(block), reference.Words[words].Text); ok {
			entry := r.lang.help.DescribeExport(block.Name.Text, export.Name)
			if block.Name.Text == "argument" {
				entry = describeArgumentBlock(block)
			}

			export.Name = reference.Prefix(words + 1)
			export.IsRequired = false
			return formatField(export, entry)
		}
	}
	return r.describeType(block)
}

func (r *resolver) describeFunction(name string) string {
	for _, f := range r.lang.help.Functions() {
		if f.Name == name {
			return joinParagraphs("`"+name+"`", f.Text)
		}
	}
	return ""
}

func formatField(f graph.Field, entry help.Entry) string {
	title := formatCode(f.Name) + ": " + formatType(f)
	if entry.Default != "" {
		title += ", default " + formatCode(entry.Default)
	}
	return joinParagraphs(title, entry.Meaning)
}

// listNames returns a sentence with the names of fields, or "" if there are none.
func listNames(title string, fields []graph.Field) string {
	if len(fields) == 0 {
		return ""
	}

	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = formatCode(f.Name)
	}
	return title + ": " + strings.Join(names, ", ")
}

// formatCode returns a code span. A label that is being typed may contain any character.
func formatCode(text string) string {
	if strings.ContainsAny(text, "`\n") {
		return escapeMarkdown(text)
	}
	return "`" + text + "`"
}

func joinParagraphs(paragraphs ...string) string {
	var text strings.Builder
	for _, p := range paragraphs {
		if p != "" {
			text.WriteString("\n\n" + p)
		}
	}
	return strings.TrimPrefix(text.String(), "\n\n")
}
