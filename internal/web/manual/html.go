package manual

import (
	"fmt"
	"path"
	"strings"

	"github.com/yuin/goldmark/ast"
)

// RenderHTML returns a page as HTML, without the raw HTML of its source. Links and pictures that
// refer to other files of the repository become text, also in p.
func (m Manual) RenderHTML(p Page) (string, error) {
	for _, link := range findNodes[*ast.Link](p.root) {
		_, isInManual := m.resolveLink(p.Name, string(link.Destination))
		if !isInManual && !isExternal(string(link.Destination)) {
			replaceWithChildren(link)
		}
	}

	for _, picture := range findNodes[*ast.Image](p.root) {
		if !m.hasFile(path.Join(path.Dir(p.Name), string(picture.Destination))) {
			replaceWithChildren(picture)
		}
	}

	var out strings.Builder
	if err := newMarkdown().Renderer().Render(&out, p.source, p.root); err != nil {
		return "", fmt.Errorf("render page %s: %w", p.Name, err)
	}
	return out.String(), nil
}

func replaceWithChildren(node ast.Node) {
	parent := node.Parent()
	for node.HasChildren() {
		parent.InsertBefore(parent, node, node.FirstChild())
	}
	parent.RemoveChild(parent, node)
}
