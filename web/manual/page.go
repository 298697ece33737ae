package manual

import (
	"bytes"
	"fmt"
	"slices"
	"strings"
	"unicode"

	"github.com/yuin/goldmark/v2/ast"
	mdtext "github.com/yuin/goldmark/v2/text"
)

// A Page is a parsed Markdown file.
type Page struct {
	Name     string
	Sections []Section // in order; the first has the title as its heading and spans the whole page

	source []byte
	root   ast.Node
}

// A Section is a heading with the text below it.
type Section struct {
	Location
	Title    string // of the page
	Heading  string // without markup
	Markdown string // the heading, the text and all subsections

	level  int
	isCode bool   // the heading is an identifier, such as the name of a block
	text   string // up to the next heading, without markup; a line for each paragraph or table row
}

// blockSeparator joins the names of nested blocks in a heading of the reference. Such headings all
// have the same level.
const blockSeparator = " > "

// parsePage divides a page into sections, and gives each heading its anchor as an ID.
func parsePage(name string, source []byte) Page {
	p := Page{Name: name, source: source, root: parseMarkdown(source)}
	p.Sections = []Section{{Page: name, Title: name, Heading: name}}
	offsets := []int{0} // of each section in source
	anchors := map[string]int{}

	for node := range children(p.root) {
		last := &p.Sections[len(p.Sections)-1]
		heading, ok := node.(*ast.Heading)
		if !ok || !heading.HasChildren() {
			last.text += extractLines(node, source)
			continue
		}

		text := extractText(heading, source)
		anchor := claimAnchor(anchors, text)
		heading.SetAttribute("id", mdtext.NewMultiLineValue(anchor, mdtext.IdentityDecoder))
		if heading.Level == 1 && len(p.Sections) == 1 {
			last.Title, last.Heading = text, text
			continue
		}

		p.Sections = append(p.Sections, Section{
			Location: Location{name, anchor},
			Title:    last.Title,
			Heading:  text,
			level:    heading.Level,
			isCode:   heading.ChildCount() == 1 && heading.FirstChild().Kind() == ast.KindCodeSpan,
		})
		lineStart := bytes.LastIndexByte(source[:heading.Pos()], '\n') + 1
		offsets = append(offsets, lineStart)
	}

	markdown := string(source)
	offsets = append(offsets, len(markdown))
	for i := range p.Sections {
		end := i + 1
		for end < len(p.Sections) && p.Sections[i].contains(p.Sections[end]) {
			end++
		}
		p.Sections[i].Markdown = markdown[offsets[i]:offsets[end]]
	}
	return p
}

// contains reports whether next, which follows s or one of its subsections, is also a subsection.
func (s Section) contains(next Section) bool {
	return next.level > s.level || strings.HasPrefix(next.Heading, s.Heading+blockSeparator)
}

// FindSection returns the section with an anchor, or with a heading that yields this anchor.
func (p Page) FindSection(anchor string) (Section, bool) {
	anchor = formatAnchor(anchor)
	i := slices.IndexFunc(p.Sections, func(s Section) bool {
		return s.Anchor == anchor || formatAnchor(s.Heading) == anchor
	})
	if i < 0 {
		return Section{}, false
	}
	return p.Sections[i], true
}

// claimAnchor returns a unique anchor for a heading. counts holds the uses of each anchor so far.
func claimAnchor(counts map[string]int, heading string) string {
	anchor := formatAnchor(heading)
	earlier := counts[anchor]
	counts[anchor]++

	if earlier > 0 {
		return fmt.Sprintf("%s-%d", anchor, earlier)
	}
	return anchor
}

// formatAnchor returns the ID that GitHub gives a heading.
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
