// Package manual divides the Markdown pages of the manual into sections, finds and searches them, and
// renders them as HTML or for a terminal. It reads only the file system that it is given, and keeps
// no state.
//
// A page is named by its path without ".md". Its anchors are those that GitHub generates, so the
// same links work in the repository and in the binary. A topic is the argument of divvy doc that
// selects a page or a section.
//
// Invariant: Find returns each section for the topic that Topic gives it.
package manual

import (
	"io/fs"
	"net/url"
	"path"
	"strings"

	"github.com/yuin/goldmark/v2/ast"

	"github.com/divvy-collector/divvy/docs"
)

// IndexPage is the name of the page that lists the others in reading order.
const IndexPage = "README"

const referenceFolder = "reference/"

// A Manual is a set of pages and pictures.
type Manual struct {
	Files fs.FS
	Moved map[string]string // the successor of each former page: "page" or "page#anchor"
}

// Embedded returns the manual in the binary.
func Embedded() Manual {
	return Manual{Files: docs.Files(), Moved: docs.MovedPages()}
}

// A Location is a page, or a heading on it.
type Location struct {
	Page   string
	Anchor string // "": the whole page
}

// URL returns the location relative to the root of the served manual.
func (l Location) URL() string {
	u := url.URL{Path: strings.TrimSuffix(l.Page, IndexPage), Fragment: l.Anchor}
	return u.String()
}

// ReadPage returns a page. The name may end in ".md", and a folder stands for its index.
func (m Manual) ReadPage(name string) (Page, bool) {
	name, ok := m.resolvePage(name)
	if !ok {
		return Page{}, false
	}

	source, err := fs.ReadFile(m.Files, name+".md")
	if err != nil {
		return Page{}, false
	}
	return parsePage(name, source), true
}

// resolvePage returns the canonical form of a page's name, and whether the page exists.
func (m Manual) resolvePage(name string) (string, bool) {
	if name == "" || strings.HasSuffix(name, "/") {
		name += IndexPage
	}

	name = strings.TrimSuffix(name, ".md")
	return name, m.hasFile(name + ".md")
}

func (m Manual) hasFile(name string) bool {
	info, err := fs.Stat(m.Files, name)
	return err == nil && !info.IsDir()
}

// FindSuccessor returns the location to which a page has moved. An existing page has no successor.
func (m Manual) FindSuccessor(name string) (Location, bool) {
	name, exists := m.resolvePage(name)
	successor, hasMoved := m.Moved[name]
	if exists || !hasMoved {
		return Location{}, false
	}

	page, anchor, _ := strings.Cut(successor, "#")
	return Location{page, anchor}, true
}

// resolveLink returns the target of a relative link on the page from, if it is a page of the manual.
func (m Manual) resolveLink(from, destination string) (Location, bool) {
	link, err := url.Parse(destination)
	if err != nil || link.IsAbs() {
		return Location{}, false
	}
	if link.Path == "" {
		return Location{from, link.Fragment}, true
	}

	name := path.Join(path.Dir(from), link.Path)
	if strings.HasSuffix(link.Path, "/") {
		name = path.Join(name, IndexPage)
	}

	name, exists := m.resolvePage(name)
	return Location{name, link.Fragment}, exists
}

// describeRepositoryFile returns the location of a file outside the manual, to which a link on the page p
// leads. It returns "" for a link to another site, or if the text of the link already has the path.
func describeRepositoryFile(p Page, link *ast.Link) string {
	destination := link.Destination.Value(p.source)
	file := path.Join("docs", path.Dir(p.Name), destination)
	if isExternal(destination) || file == extractText(link, p.source) {
		return ""
	}
	return file + " in the repository"
}

// isExternal reports whether a link leads to another site.
func isExternal(destination string) bool {
	link, err := url.Parse(destination)
	return err == nil && link.IsAbs()
}

// listPages returns the names of all pages except the indexes, the guides first.
func (m Manual) listPages() []string {
	var names []string
	for _, folder := range []string{"", referenceFolder} {
		files, _ := fs.Glob(m.Files, folder+"*.md") // the pattern is valid
		for _, file := range files {
			name := strings.TrimSuffix(file, ".md")
			if path.Base(name) != IndexPage {
				names = append(names, name)
			}
		}
	}
	return names
}

// ListSections returns the sections of all pages except the indexes. It parses the whole manual.
func (m Manual) ListSections() []Section {
	var sections []Section
	for _, name := range m.listPages() {
		page, _ := m.ReadPage(name)
		sections = append(sections, page.Sections...)
	}
	return sections
}

// A Part is a heading of the index with the pages that are listed below it.
type Part struct {
	Title   string
	Entries []Entry
}

// An Entry is a link in the index.
type Entry struct {
	Location
	Title string
}

// ListParts returns the parts of the index. Each item of a list contributes its first link.
func (m Manual) ListParts() []Part {
	index, ok := m.ReadPage(IndexPage)
	if !ok {
		return nil
	}

	var parts []Part
	for node := range children(index.root) {
		if heading, ok := node.(*ast.Heading); ok && heading.Level > 1 {
			parts = append(parts, Part{Title: extractText(heading, index.source)})
		}
		if node.Kind() != ast.KindList || len(parts) == 0 {
			continue
		}

		part := &parts[len(parts)-1]
		for item := range children(node) {
			links := findNodes[*ast.Link](item)
			if len(links) == 0 {
				continue
			}
			if target, ok := m.resolveLink(IndexPage, links[0].Destination.Value(index.source)); ok {
				part.Entries = append(part.Entries, Entry{target, extractText(links[0], index.source)})
			}
		}
	}
	return parts
}
