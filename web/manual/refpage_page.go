package manual

import (
	"regexp"
	"slices"
	"strings"
)

// The code in refpage*.go parses the pages of docs/reference, for their generator and for the help in editors.

// The fixed texts of a page.
const (
	ArgumentsHeading = "## Arguments"
	ExportsHeading   = "## Exports"

	TableHeaderPrefix     = "| name | type |"
	SharedArgumentsPrefix = "It also accepts the arguments of"
)

// A ReferencePage is a parsed page. The path of an argument or block has the names of its enclosing blocks
// and its own, such as "endpoint > url".
type ReferencePage struct {
	Intro      string              // from the title to the heading of the arguments
	BlockTexts map[string]string   // the text between a block's heading and its table, by the block's path
	Shared     map[string][]string // the pages with further arguments of a block, by the block's path
	Rows       []ReferenceRow      // in the order of the page
}

// A ReferenceRow describes an argument, a block or an export.
type ReferenceRow struct {
	Section string // ArgumentsHeading or ExportsHeading
	Path    string
	Type    string
	Default string // in Markdown; "required" if there is none
	Meaning string
}

// ParseReference parses the Markdown of a page.
func ParseReference(page string) ReferencePage {
	p := ReferencePage{BlockTexts: map[string]string{}, Shared: map[string][]string{}}

	var section, block string
	var inBlockText, inCode bool
	for line := range strings.Lines(page) {
		line = strings.TrimRight(line, "\n")
		if strings.HasPrefix(line, "```") {
			inCode = !inCode
		}

		// A line of an example can look like a heading or a table.
		markup := line
		if inCode {
			markup = ""
		}

		switch {
		case markup == ArgumentsHeading, markup == ExportsHeading:
			section, block = line, ""
			inBlockText = false
		case section == "":
			p.Intro += line + "\n"
		case strings.HasPrefix(markup, "### "):
			block = strings.Trim(line, "#` ")
			inBlockText = section == ArgumentsHeading
		case strings.HasPrefix(markup, TableHeaderPrefix):
			inBlockText = false
		case strings.HasPrefix(markup, SharedArgumentsPrefix):
			inBlockText = false
			p.addShared(block, line)
		case inBlockText:
			p.BlockTexts[block] += line + "\n"
		case strings.HasPrefix(markup, "| `"):
			p.addRow(section, block, line)
		}
	}

	p.Intro = strings.TrimRight(p.Intro, "\n")
	for block, text := range p.BlockTexts {
		p.BlockTexts[block] = strings.Trim(text, "\n")
	}
	return p
}

func (p *ReferencePage) addRow(section, block, line string) {
	cells := strings.SplitN(line, " | ", 4)
	if len(cells) != 4 {
		return
	}

	path := strings.TrimPrefix(block+" > "+strings.Trim(cells[0], "|` "), " > ")
	p.addShared(path, cells[1])
	p.Rows = append(p.Rows, ReferenceRow{
		Section: section,
		Path:    path,
		Type:    cells[1],
		Default: strings.TrimSpace(cells[2]),
		Meaning: strings.TrimSuffix(strings.TrimSuffix(cells[3], "|"), " "),
	})
}

var pageLink = regexp.MustCompile(`\]\(([\w.-]+)\.md\)`)

// addShared records the page that text links to, if there is one.
func (p *ReferencePage) addShared(block, text string) {
	if link := pageLink.FindStringSubmatch(text); link != nil {
		p.Shared[block] = append(p.Shared[block], link[1])
	}
}

// FindRow returns the row with that path in a section.
func (p ReferencePage) FindRow(section, path string) (ReferenceRow, bool) {
	i := slices.IndexFunc(p.Rows, func(r ReferenceRow) bool { return r.Section == section && r.Path == path })
	if i < 0 {
		return ReferenceRow{}, false
	}
	return p.Rows[i], true
}

// FirstParagraph returns the paragraph below the title.
func (p ReferencePage) FirstParagraph() string {
	_, text, _ := strings.Cut(p.Intro, "\n")
	paragraph, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	return paragraph
}

// Summarise returns the first sentence below the title, without its full stop.
func (p ReferencePage) Summarise() string {
	sentence, _, _ := strings.Cut(p.FirstParagraph(), ". ")
	return strings.TrimSuffix(sentence, ".")
}
