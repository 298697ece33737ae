package fleetcmd

import (
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/term"
)

// A textStyle selects the colour of text.
type textStyle int

const (
	plain textStyle = iota
	good
	bad
	faint
)

// badIf returns the style bad if isBad is set, and otherwise plain.
func badIf(isBad bool) textStyle {
	if isBad {
		return bad
	}
	return plain
}

// styleCodes are the escape sequences of the styles.
var styleCodes = map[textStyle]string{good: "\x1b[32m", bad: "\x1b[1;31m", faint: "\x1b[2m"}

// A printer writes the output of a command.
type printer struct {
	w       io.Writer
	columns int  // width of the terminal; 0: unlimited
	colours bool // may be used
}

// newPrinter detects the width and colour support of out. NO_COLOR is respected.
func newPrinter(out io.Writer, getenv func(string) string) printer {
	p := printer{w: out}
	file, ok := out.(*os.File)
	if !ok || !term.IsTerminal(int(file.Fd())) {
		return p
	}

	p.colours = getenv("NO_COLOR") == "" && getenv("TERM") != "dumb"
	if columns, _, err := term.GetSize(int(file.Fd())); err == nil {
		p.columns = max(columns, 60)
	}
	return p
}

// printLine prints one sanitised line.
func (p printer) printLine(format string, args ...any) { p.printRaw(formatLine(format, args)) }

// printStyled is printLine with a style.
func (p printer) printStyled(t textStyle, format string, args ...any) {
	p.printRaw(p.applyStyle(t, formatLine(format, args)))
}

// formatLine returns one line without control characters, so that an argument cannot pose as a
// line of its own. A format that begins with a newline keeps it.
func formatLine(format string, args []any) string {
	rest := strings.TrimPrefix(format, "\n")
	return format[:len(format)-len(rest)] + sanitiseLine(fmt.Sprintf(rest, args...))
}

// printRaw prints a line that is already sanitised.
func (p printer) printRaw(text string) { fmt.Fprintln(p.w, text) }

// sanitiseText replaces control characters other than newline, and bidirectional controls. Text
// from targets and servers must not control the terminal.
func sanitiseText(text string) string {
	return strings.Map(func(r rune) rune {
		isControl := unicode.IsControl(r) && r != '\n'
		if isControl || unicode.Is(unicode.Bidi_Control, r) {
			return utf8.RuneError
		}
		return r
	}, text)
}

// sanitiseLine is sanitiseText that also replaces newlines with spaces.
func sanitiseLine(text string) string { return sanitiseText(strings.ReplaceAll(text, "\n", " ")) }

// applyStyle colours text, if colours are enabled.
func (p printer) applyStyle(t textStyle, text string) string {
	if code := styleCodes[t]; p.colours && code != "" {
		return code + text + "\x1b[0m"
	}
	return text
}

// A column of a table.
type column struct {
	title    string
	right    bool // right-aligned, for numbers
	minWidth int  // limit for truncation; 0: never truncated
	keepTail bool // truncate the beginning instead of the end
}

// A cell of a table.
type cell struct {
	text  string
	style textStyle
}

// newRow returns unstyled cells.
func newRow(texts ...string) []cell {
	row := make([]cell, len(texts))
	for i, t := range texts {
		row[i].text = t
	}
	return row
}

// A table is rows below titles. A column whose cells are all empty is left out.
type table struct {
	columns []column
	rows    [][]cell
}

// addRow adds a row with a cell for each column.
func (t *table) addRow(row ...cell) {
	for i := range row {
		row[i].text = sanitiseLine(row[i].text)
	}
	t.rows = append(t.rows, row)
}

const columnGap = "  "

// write prints the table, truncated to the width of the terminal where possible.
func (t *table) write(p printer) {
	t.dropEmpty()
	widths := t.computeWidths(p.columns)

	titles := make([]cell, len(t.columns))
	for i, c := range t.columns {
		titles[i] = cell{c.title, faint}
	}

	for _, row := range append([][]cell{titles}, t.rows...) {
		p.printRaw(t.formatRow(p, row, widths))
	}
}

// dropEmpty leaves out the columns without any text.
func (t *table) dropEmpty() {
	for i := range slices.Backward(t.columns) {
		if slices.ContainsFunc(t.rows, func(row []cell) bool { return row[i].text != "" }) {
			continue
		}

		t.columns = slices.Delete(slices.Clone(t.columns), i, i+1)
		for r := range t.rows {
			t.rows[r] = slices.Delete(t.rows[r], i, i+1)
		}
	}
}

// computeWidths returns the width of each column. If the table exceeds limit, the widest column
// that may be truncated shrinks first; 0 is no limit.
func (t *table) computeWidths(limit int) []int {
	widths := make([]int, len(t.columns))
	sum := len(columnGap) * (len(t.columns) - 1)
	for i, c := range t.columns {
		widths[i] = utf8.RuneCountInString(c.title)
		for _, row := range t.rows {
			widths[i] = max(widths[i], utf8.RuneCountInString(row[i].text))
		}
		sum += widths[i]
	}

	for ; limit > 0 && sum > limit; sum-- {
		widest := -1
		for i, c := range t.columns {
			canShrink := c.minWidth > 0 && widths[i] > c.minWidth
			isWidest := widest < 0 || widths[i] > widths[widest]
			if canShrink && isWidest {
				widest = i
			}
		}
		if widest < 0 {
			break
		}
		widths[widest]--
	}
	return widths
}

// formatRow returns a row as a line.
func (t *table) formatRow(p printer, row []cell, widths []int) string {
	var b strings.Builder
	for i, c := range row {
		text := truncateText(c.text, widths[i], t.columns[i].keepTail)
		pad := strings.Repeat(" ", widths[i]-utf8.RuneCountInString(text))

		switch {
		case t.columns[i].right:
			b.WriteString(pad + p.applyStyle(c.style, text))
		case i == len(row)-1:
			b.WriteString(p.applyStyle(c.style, text))
		default:
			b.WriteString(p.applyStyle(c.style, text) + pad)
		}

		if i < len(row)-1 {
			b.WriteString(columnGap)
		}
	}
	return strings.TrimRight(b.String(), " ")
}

// truncateText shortens text to the given number of columns. An ellipsis replaces the end, or the
// beginning if keepTail is set.
func truncateText(text string, columns int, keepTail bool) string {
	runes := []rune(text)
	left := len(runes) - columns + 1
	switch {
	case len(runes) <= columns:
		return text
	case keepTail:
		return "…" + string(runes[left:])
	}
	return string(runes[:columns-1]) + "…"
}
