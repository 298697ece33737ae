package manual

import (
	"iter"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	tableast "github.com/yuin/goldmark/v2/extension/ast"
	"github.com/yuin/goldmark/v2/parser"
	"github.com/yuin/goldmark/v2/text"
)

// parseMarkdown returns the syntax tree of source. The renderers omit raw HTML, so it replaces <br>,
// the only way to break a line in a table, with a Markdown line break.
func parseMarkdown(source []byte) ast.Node {
	root := parser.New(parser.WithExtensions(extension.NewTableParser())).Parse(source)
	for _, tag := range findNodes[*ast.RawHTML](root) {
		if tag.Value.Value(source) != "<br>" {
			continue
		}

		lineBreak := newText("")
		lineBreak.SetHardLineBreak(true)
		tag.Parent().ReplaceChild(tag, lineBreak)
	}
	return root
}

func newText(value string) *ast.Text {
	return ast.NewText(text.NewSingleLineValueFromString(value, text.IdentityDecoder))
}

func children(parent ast.Node) iter.Seq[ast.Node] {
	return func(yield func(ast.Node) bool) {
		for node := parent.FirstChild(); node != nil; node = node.NextSibling() {
			if !yield(node) {
				return
			}
		}
	}
}

// findNodes returns the nodes of type T below root, in document order.
func findNodes[T ast.Node](root ast.Node) []T {
	var found []T
	_ = ast.Walk(root, func(node ast.Node, isEntering bool) (ast.WalkStatus, error) {
		if match, ok := node.(T); ok && isEntering {
			found = append(found, match)
		}
		return ast.WalkContinue, nil
	})
	return found
}

// extractText returns the text of a node with inline content, without markup and pictures.
func extractText(node ast.Node, source []byte) string {
	switch n := node.(type) {
	case *ast.Image:
		return ""
	case *ast.AutoLink:
		return n.Label.Value(source)
	case *ast.CodeSpan:
		return n.Value.Value(source)
	case *ast.Text:
		return decodeText(n, source)
	}

	var b strings.Builder
	for child := range children(node) {
		b.WriteString(extractText(child, source))
	}
	return b.String()
}

// decodeText returns the text of n with escapes and entities resolved, and a space for a line break.
func decodeText(n *ast.Text, source []byte) string {
	decoded := n.Value.Value(source)
	if n.SoftLineBreak() || n.HardLineBreak() {
		decoded += " "
	}
	return decoded
}

// extractLines returns the text of a block, with a line for each paragraph, code block and table row.
func extractLines(block ast.Node, source []byte) string {
	var parts []string
	switch block.Kind() {
	case ast.KindParagraph:
		return extractText(block, source) + "\n"

	case ast.KindCodeBlock:
		parts = strings.Fields(block.(*ast.CodeBlock).Value.Str(source))
		return strings.Join(parts, " ") + "\n"

	case tableast.KindTableRow:
		for cell := range children(block) {
			if content := extractText(cell, source); content != "" {
				parts = append(parts, content)
			}
		}
		return strings.Join(parts, " · ") + "\n"

	case tableast.KindTableHeader:
		// Most tables have the same header, which would match in hundreds of sections.
		return ""
	}

	for child := range children(block) {
		parts = append(parts, extractLines(child, source))
	}
	return strings.Join(parts, "")
}
