package manual

import (
	"iter"
	"strings"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	tableast "github.com/yuin/goldmark/extension/ast"
	"github.com/yuin/goldmark/text"
	"github.com/yuin/goldmark/util"
)

// newMarkdown returns the dialect of the manual. Cells get no alignment, because the content security
// policy of the UI forbids inline styles.
func newMarkdown() goldmark.Markdown {
	tables := extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignNone))
	return goldmark.New(goldmark.WithExtensions(tables))
}

// parseMarkdown returns the syntax tree of source. The renderers omit raw HTML, so it replaces <br>,
// the only way to break a line in a table, with a Markdown line break.
func parseMarkdown(source []byte) ast.Node {
	root := newMarkdown().Parser().Parse(text.NewReader(source))
	for _, tag := range findNodes[*ast.RawHTML](root) {
		if string(tag.Segments.Value(source)) != "<br>" {
			continue
		}

		lineBreak := ast.NewText()
		lineBreak.SetHardLineBreak(true)
		tag.Parent().ReplaceChild(tag.Parent(), tag, lineBreak)
	}
	return root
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
		return string(n.Label(source))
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
	value := n.Value(source)
	if !n.IsRaw() {
		value = util.ResolveEntityNames(util.ResolveNumericReferences(value))
		value = util.UnescapePunctuations(value)
	}

	decoded := strings.ReplaceAll(string(value), "\n", " ")
	if n.SoftLineBreak() || n.HardLineBreak() {
		decoded += " "
	}
	return decoded
}

// extractLines returns the text of a block, with a line for each paragraph, code block and table row.
func extractLines(block ast.Node, source []byte) string {
	var parts []string
	switch block.Kind() {
	case ast.KindParagraph, ast.KindTextBlock:
		return extractText(block, source) + "\n"

	case ast.KindCodeBlock, ast.KindFencedCodeBlock:
		parts = strings.Fields(string(block.Lines().Value(source)))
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
