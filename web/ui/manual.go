package ui

import (
	"fmt"
	"html/template"
	"net/http"
	"net/url"
	"path"
	"strings"
	"unicode"

	"github.com/yuin/goldmark"
	"github.com/yuin/goldmark/ast"
	"github.com/yuin/goldmark/extension"
	"github.com/yuin/goldmark/text"

	"github.com/divvy-collector/divvy/docs"
)

// A manualPage is a page of the embedded documentation.
type manualPage struct {
	Title string
	Body  template.HTML
}

// manualModel returns a page below /docs/.
func (u *UI) manualModel(r *http.Request) (any, error) {
	name := r.PathValue("page")
	source, ok := readManual(name)
	if !ok {
		return nil, pageErrorf(http.StatusNotFound, "The manual has no page %q.", name)
	}
	body, err := renderManual(path.Dir(name), []byte(source))
	return manualPage{Title: findTitle(source), Body: body}, err
}

// readManual returns a page, or the table of contents of a directory.
func readManual(name string) (string, bool) {
	switch name {
	case "":
		var b strings.Builder
		b.WriteString("# Manual\n\n")
		for _, page := range append(docs.ListPages(""), "reference/README") {
			source, _ := docs.ReadPage(page)
			fmt.Fprintf(&b, "- [%s](%s)\n\n", findTitle(source), page)
		}
		return b.String(), true
	case "reference/":
		name += "README"
	}
	return docs.ReadPage(name)
}

func findTitle(source string) string {
	_, rest, _ := strings.Cut(source, "# ")
	title, _, _ := strings.Cut(rest, "\n")
	return title
}

// renderManual converts a page in dir to HTML. Links to other files of the repository become text.
func renderManual(dir string, source []byte) (template.HTML, error) {
	markdown := goldmark.New(goldmark.WithExtensions(extension.NewTable(extension.WithTableCellAlignMethod(extension.TableCellAlignNone))))
	root := markdown.Parser().Parse(text.NewReader(source))
	var unreachable []ast.Node
	_ = ast.Walk(root, func(node ast.Node, isEntering bool) (ast.WalkStatus, error) {
		switch n := node.(type) {
		case *ast.Heading:
			n.SetAttributeString("id", formatAnchor(string(n.Lines().Value(source))))
		case *ast.Image:
			if isEntering {
				unreachable = append(unreachable, n)
			}
		case *ast.Link:
			if isEntering && !isReachable(dir, string(n.Destination)) {
				unreachable = append(unreachable, n)
			}
		}
		return ast.WalkContinue, nil
	})
	for _, n := range unreachable {
		for n.HasChildren() {
			n.Parent().InsertBefore(n.Parent(), n, n.FirstChild())
		}
		n.Parent().RemoveChild(n.Parent(), n)
	}
	var out strings.Builder
	err := markdown.Renderer().Render(&out, source, root) // it omits raw HTML
	scrolling := strings.NewReplacer("<table>", `<div class="scroll" tabindex="0"><table>`, "</table>", "</table></div>", "<th></th>", "<td></td>")
	return template.HTML(scrolling.Replace(out.String())), err
}

func isReachable(dir, link string) bool {
	u, err := url.Parse(link)
	if err != nil {
		return false
	}
	_, exists := docs.ReadPage(path.Join(dir, u.Path))
	return exists || u.IsAbs() || u.Path == "" || u.Path == "reference/"
}

// formatAnchor returns the ID that GitHub gives a heading, which the links in the pages use.
func formatAnchor(heading string) string {
	return strings.Map(func(r rune) rune {
		switch {
		case r == ' ':
			return '-'
		case r == '-', r == '_', unicode.IsLetter(r), unicode.IsDigit(r):
			return unicode.ToLower(r)
		}
		return -1
	}, heading)
}
