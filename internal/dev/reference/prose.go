package reference

import (
	"slices"
	"strings"
)

// Prose holds the parts of a page that are not generated.
type Prose struct {
	Intro      string            // from the title to the heading of the arguments
	BlockTexts map[string]string // the text between a block's heading and its table, by the block's path

	rows []row // in the order of the page
}

// A row is the description of an argument or an export.
type row struct {
	section string // argumentsHeading or exportsHeading
	path    string // see Argument.Path
	meaning string
}

// ParsePage returns the parts of a page that are not generated.
func ParsePage(page string) Prose {
	p := Prose{BlockTexts: map[string]string{}}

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
		case markup == argumentsHeading, markup == exportsHeading:
			section, block = line, ""
			inBlockText = false
		case section == "":
			p.Intro += line + "\n"
		case strings.HasPrefix(markup, "### "):
			block = strings.Trim(line, "#` ")
			inBlockText = section == argumentsHeading
		case strings.HasPrefix(markup, tableHeaderPrefix), strings.HasPrefix(markup, sharedArgumentsPrefix):
			inBlockText = false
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

func (p *Prose) addRow(section, block, line string) {
	cells := strings.SplitN(line, " | ", 4)
	if len(cells) != 4 {
		return
	}

	p.rows = append(p.rows, row{
		section: section,
		path:    Argument{Parent: block, Name: strings.Trim(cells[0], "|` ")}.Path(),
		meaning: strings.TrimSuffix(strings.TrimSuffix(cells[3], "|"), " "),
	})
}

// findMeaning returns the description of an argument or an export, or "" if it has none.
func (p Prose) findMeaning(section, path string) string {
	i := slices.IndexFunc(p.rows, func(r row) bool { return r.section == section && r.path == path })
	if i < 0 {
		return ""
	}
	return p.rows[i].meaning
}

// summarise returns the first sentence below the title, without its full stop.
func (p Prose) summarise() string {
	_, text, _ := strings.Cut(p.Intro, "\n")
	paragraph, _, _ := strings.Cut(strings.TrimSpace(text), "\n")
	sentence, _, _ := strings.Cut(paragraph, ". ")
	return strings.TrimSuffix(sentence, ".")
}
