package manual

import (
	"fmt"
	"io"
	"path"
	"strings"

	"github.com/yuin/goldmark/v2/ast"
	"github.com/yuin/goldmark/v2/extension"
	"github.com/yuin/goldmark/v2/renderer"
	"github.com/yuin/goldmark/v2/renderer/html"
	"github.com/yuin/goldmark/v2/util"
)

// RenderHTML returns a page as HTML, without the raw HTML of its source. Links and pictures that
// refer to other files of the repository become text, also in p. The path follows the text of such a link.
func (m Manual) RenderHTML(p Page) (string, error) {
	for _, link := range findNodes[*ast.Link](p.root) {
		destination := link.Destination.Value(p.source)
		_, isInManual := m.resolveLink(p.Name, destination)
		if isInManual || isExternal(destination) {
			continue
		}

		if file := describeRepositoryFile(p, link); file != "" {
			link.AppendChild(newText(" (" + file + ")"))
		}
		replaceWithChildren(link)
	}

	for _, picture := range findNodes[*ast.Image](p.root) {
		if !m.hasFile(path.Join(path.Dir(p.Name), picture.Destination.Value(p.source))) {
			replaceWithChildren(picture)
		}
	}

	var out strings.Builder
	if err := newHTMLRenderer().Render(&out, p.source, p.root); err != nil {
		return "", fmt.Errorf("render page %s: %w", p.Name, err)
	}
	return out.String(), nil
}

// newHTMLRenderer gives cells no alignment, because the content security policy of the UI forbids
// inline styles.
func newHTMLRenderer() html.Renderer {
	tables := extension.NewTableHTMLRenderer(extension.WithTableCellAlignMethod(extension.TableCellAlignNone))
	return html.New(
		html.WithExtensions(tables),
		html.WithNodeRenderer(ast.KindCodeBlock, html.NodeRendererFunc(renderCodeBlock)))
}

// renderCodeBlock renders code, and colours it if it is configuration.
func renderCodeBlock(w io.Writer, source []byte, node ast.Node, entering bool, _ renderer.Context) (ast.WalkStatus, error) {
	if !entering {
		return ast.WalkContinue, nil
	}

	block := node.(*ast.CodeBlock)
	text := block.Value.Bytes(source)
	code := string(util.EscapeHTML(text))
	if language, _ := block.Language(source); language == "alloy" {
		code = Highlight(string(text))
	}

	_, err := io.WriteString(w, "<pre><code>"+code+"</code></pre>\n")
	return ast.WalkContinue, err
}

func replaceWithChildren(node ast.Node) {
	parent := node.Parent()
	for node.HasChildren() {
		parent.InsertBefore(node, node.FirstChild())
	}
	parent.RemoveChild(node)
}
