package outline

import (
	"sort"
	"strings"
	"unicode/utf16"
)

// A Position is a place as editors count it: from zero, and in UTF-16 code units.
type Position struct{ Line, Character int }

// findLines returns the offset of each line. A line ends in LF, CR LF or CR.
func findLines(text string) []int {
	lines := []int{0}
	for i := range len(text) {
		isBareReturn := text[i] == '\r' && !strings.HasPrefix(text[i+1:], "\n")
		if text[i] == '\n' || isBareReturn {
			lines = append(lines, i+1)
		}
	}
	return lines
}

func (f *File) findLine(offset int) int { return sort.SearchInts(f.lines, offset+1) - 1 }

func (f *File) findLineStart(offset int) int { return f.lines[f.findLine(offset)] }

// Indentation returns the spaces and tabs at the start of the line that contains offset.
func (f *File) Indentation(offset int) string {
	rest := f.Text[f.findLineStart(offset):]
	return rest[:len(rest)-len(strings.TrimLeft(rest, " \t"))]
}

// ToPosition returns the position of a byte offset.
func (f *File) ToPosition(offset int) Position {
	p := Position{Line: f.findLine(offset)}
	for _, r := range f.Text[f.lines[p.Line]:offset] {
		p.Character += utf16.RuneLen(r)
	}
	return p
}

// ToOffset returns the byte offset of a position. A position beyond the end of a line or of the
// text stands for that end.
func (f *File) ToOffset(p Position) int {
	if p.Line >= len(f.lines) {
		return len(f.Text)
	}

	start := f.lines[p.Line]
	units := 0
	for i, r := range f.Text[start:] {
		units += utf16.RuneLen(r)
		if units > p.Character || r == '\n' || r == '\r' {
			return start + i
		}
	}
	return len(f.Text)
}
