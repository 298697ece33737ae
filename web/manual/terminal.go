package manual

import (
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/yuin/goldmark/v2/ast"
	tableast "github.com/yuin/goldmark/v2/extension/ast"
)

const (
	codeMargin = "    "
	columnGap  = "  "
)

// RenderText returns a section with its subsections as text for a terminal. Code is never wrapped,
// and pictures are omitted.
func (m Manual) RenderText(s Section, t Terminal) string {
	r := textRenderer{manual: m, page: parsePage(s.Page, []byte(s.Markdown))}
	return strings.Join(r.renderBlocks(r.page.root, t), "\n") + "\n"
}

// RenderResults returns search results as text, each with the command that prints its section.
func (m Manual) RenderResults(results []Result, t Terminal) string {
	var lines []string
	for _, result := range results {
		var excerpt []span
		for _, fragment := range result.Excerpt {
			s := span{text: fragment.Text}
			if fragment.IsMatch {
				s.style = bold
			}
			excerpt = append(excerpt, s)
		}

		label := []span{{result.Label(), bold}}
		if result.IsPartial {
			label = append(label, span{text: " (partial match)"})
		}

		block := t.wrap(label)
		block = append(block, t.format(span{formatCommand(m.Topic(result.Section)), code}))
		block = append(block, t.indent(2).wrap(excerpt)...)
		lines = appendBlock(lines, prefixLines(block, "", "  "))
	}
	return strings.Join(lines, "\n") + "\n"
}

func formatCommand(topic string) string { return strings.TrimSpace("divvy doc " + topic) }

// A textRenderer converts the syntax tree of a page to lines.
type textRenderer struct {
	manual Manual
	page   Page // only the sections that are rendered
}

// renderBlocks returns the children of parent, separated by blank lines except in a tight list.
func (r textRenderer) renderBlocks(parent ast.Node, t Terminal) []string {
	list, isInList := parent.Parent().(*ast.List)
	isTight := isInList && list.IsTight

	var lines []string
	for node := range children(parent) {
		if isTight {
			lines = append(lines, r.renderBlock(node, t)...)
		} else {
			lines = appendBlock(lines, r.renderBlock(node, t))
		}
	}
	return lines
}

func (r textRenderer) renderBlock(node ast.Node, t Terminal) []string {
	switch n := node.(type) {
	case *ast.Heading:
		return r.renderHeading(n, t)
	case *ast.Paragraph:
		return t.wrap(r.renderInline(n, plain, t))
	case *ast.CodeBlock:
		return r.renderCode(n, t)
	case *ast.List:
		return r.renderList(n, t)
	case *ast.Blockquote:
		return prefixLines(r.renderBlocks(n, t.indent(2)), "> ", "> ")
	case *tableast.Table:
		return r.renderTable(n, t)
	}
	return nil
}

// renderHeading underlines a heading, with characters if the terminal has no styles.
func (r textRenderer) renderHeading(n *ast.Heading, t Terminal) []string {
	text := span{extractText(n, r.page.source), bold}
	if n.Level <= 2 {
		text.style = heading
	}

	lines := t.wrap([]span{text})
	if t.HasStyles {
		return lines
	}

	width := 0
	for _, line := range lines {
		width = max(width, utf8.RuneCountInString(line))
	}
	rules := []string{"=", "-", "~"}
	return append(lines, strings.Repeat(rules[min(n.Level, len(rules))-1], width))
}

func (r textRenderer) renderCode(n *ast.CodeBlock, t Terminal) []string {
	var lines []string
	for line := range strings.Lines(n.Value.Str(r.page.source)) {
		line = strings.ReplaceAll(strings.TrimSuffix(line, "\n"), "\t", "  ")
		lines = append(lines, t.format(span{line, code}))
	}
	return prefixLines(lines, codeMargin, codeMargin)
}

func (r textRenderer) renderList(list *ast.List, t Terminal) []string {
	var lines []string
	number := list.Start
	for item := range children(list) {
		marker := "- "
		if list.IsOrdered() {
			marker = fmt.Sprintf("%d. ", number)
			number++
		}

		block := r.renderBlocks(item, t.indent(len(marker)))
		block = prefixLines(block, marker, strings.Repeat(" ", len(marker)))
		if list.IsTight {
			lines = append(lines, block...)
		} else {
			lines = appendBlock(lines, block)
		}
	}
	return lines
}

// renderTable aligns a table in columns if it fits, and otherwise prints a record for each row.
func (r textRenderer) renderTable(table *tableast.Table, t Terminal) []string {
	header := table.FirstChild()
	var alignments []tableast.Alignment
	for _, cell := range findNodes[*tableast.TableCell](header) {
		alignments = append(alignments, cell.Alignment)
	}

	rowNodes := []ast.Node{header}
	if body := header.NextSibling(); body != nil {
		rowNodes = slices.AppendSeq(rowNodes, children(body))
	}

	var rows [][][]span
	widths := make([]int, len(alignments))
	hasLineBreak := false
	for _, row := range rowNodes {
		cellStyle := plain
		if row == header {
			cellStyle = bold
		}

		var cells [][]span
		for node := range children(row) {
			cell := r.renderInline(node, cellStyle, t)
			widths[len(cells)] = max(widths[len(cells)], measure(cell))
			hasLineBreak = hasLineBreak || slices.Contains(cell, lineBreak)
			cells = append(cells, cell)
		}
		rows = append(rows, cells)
	}

	total := len(columnGap) * (len(widths) - 1)
	for _, width := range widths {
		total += width
	}
	if hasLineBreak || !t.fits(total) {
		return renderRecords(rows[0], rows[1:], t)
	}
	return renderColumns(rows, widths, alignments, t)
}

// renderColumns omits empty rows, such as the header of a table without column names.
func renderColumns(rows [][][]span, widths []int, alignments []tableast.Alignment, t Terminal) []string {
	var lines []string
	for _, row := range rows {
		cells := make([]string, len(row))
		for i, cell := range row {
			padding := strings.Repeat(" ", widths[i]-measure(cell))
			if alignments[i] == tableast.AlignRight {
				cells[i] = padding + t.format(cell...)
			} else {
				cells[i] = t.format(cell...) + padding
			}
		}

		if line := strings.TrimRight(strings.Join(cells, columnGap), " "); line != "" {
			lines = append(lines, line)
		}
	}
	return lines
}

// renderRecords prints each cell that is not empty after the name of its column. The first cell of a
// row is the only one that is not indented.
func renderRecords(header [][]span, rows [][][]span, t Terminal) []string {
	var lines []string
	for _, row := range rows {
		var record []string
		for i, cell := range row {
			if measure(cell) == 0 {
				continue
			}

			if name := (Terminal{}).format(header[i]...); name != "" {
				cell = append([]span{{name + ": ", faint}}, cell...)
			}
			field := prefixLines(t.indent(4).wrap(cell), "", "  ")
			record = append(record, field...)
		}
		lines = appendBlock(lines, prefixLines(record, "", "  "))
	}
	return lines
}

// renderInline returns the content of a paragraph, a cell or an inline element.
func (r textRenderer) renderInline(parent ast.Node, base style, t Terminal) []span {
	var spans []span
	for node := range children(parent) {
		switch n := node.(type) {
		case *ast.CodeSpan:
			text := extractText(n, r.page.source)
			if !t.HasStyles {
				text = "`" + text + "`"
			}
			spans = append(spans, span{text, code})

		case *ast.Emphasis:
			spans = append(spans, r.renderInline(n, italic, t)...)

		case *ast.Strong:
			spans = append(spans, r.renderInline(n, bold, t)...)

		case *ast.Link:
			spans = append(spans, r.renderInline(n, base, t)...)
			if target := r.describeTarget(n); target != "" {
				spans = append(spans, span{" (" + target + ")", faint})
			}

		default:
			spans = append(spans, span{extractText(n, r.page.source), base})
			if text, ok := n.(*ast.Text); ok && text.HardLineBreak() {
				spans = append(spans, lineBreak)
			}
		}
	}
	return spans
}

// describeTarget returns the URL or path of a link, or the command that prints its target. It returns "" if
// the text of the link already says this, or if the target is in the output.
func (r textRenderer) describeTarget(link *ast.Link) string {
	text := extractText(link, r.page.source)
	destination := link.Destination.Value(r.page.source)
	if isExternal(destination) && destination != text {
		return destination
	}

	target, ok := r.manual.resolveLink(r.page.Name, destination)
	if !ok {
		return describeRepositoryFile(r.page, link)
	}
	if target.Page == r.page.Name && target.Anchor != "" {
		if _, isInOutput := r.page.FindSection(target.Anchor); isInOutput {
			return ""
		}
	}

	topic := r.manual.formatPageTopic(target.Page)
	if target.Anchor != "" {
		if section, ok := r.manual.findOnPage(target.Page, target.Anchor); ok {
			topic = r.manual.Topic(section)
		}
	}
	if topic == text {
		return ""
	}
	return formatCommand(topic)
}
