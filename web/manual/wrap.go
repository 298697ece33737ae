package manual

import (
	"strings"
	"unicode/utf8"
)

// A Terminal describes the output of RenderText and RenderResults.
type Terminal struct {
	Width     int  // in columns; 0: lines are not wrapped
	HasStyles bool // escape sequences may be used
}

// A style is the parameter of an SGR escape sequence.
type style string

const (
	plain   style = ""
	bold    style = "1"
	faint   style = "2"
	italic  style = "3"
	code    style = "36"
	heading style = "1;4"
)

// A span is text in one style.
type span struct {
	text  string
	style style
}

// lineBreak forces a new line.
var lineBreak = span{text: "\n"}

// measure returns the number of columns that spans occupy. The manual has no double-width characters.
func measure(spans []span) int {
	width := 0
	for _, s := range spans {
		width += utf8.RuneCountInString(s.text)
	}
	return width
}

// format returns spans as text, with escape sequences if the terminal supports them.
func (t Terminal) format(spans ...span) string {
	var b strings.Builder
	for _, s := range spans {
		if t.HasStyles && s.style != plain && s.text != "" {
			b.WriteString("\x1b[" + string(s.style) + "m" + s.text + "\x1b[0m")
		} else {
			b.WriteString(s.text)
		}
	}
	return b.String()
}

// indent returns the part of the terminal that remains to the right of a margin.
func (t Terminal) indent(columns int) Terminal {
	if t.Width > 0 {
		t.Width = max(t.Width-columns, 1)
	}
	return t
}

// fits reports whether a line of the given width needs no wrapping.
func (t Terminal) fits(width int) bool { return t.Width == 0 || width <= t.Width }

// wrap returns spans as lines that fit. A longer word gets a line of its own.
func (t Terminal) wrap(spans []span) []string {
	var lines []string
	var line []span
	for _, word := range splitWords(spans) {
		isBreak := word[0] == lineBreak
		isFull := !t.fits(measure(line) + 1 + measure(word))
		if len(line) > 0 && (isBreak || isFull) {
			lines = append(lines, t.format(line...))
			line = nil
		}
		if !isBreak {
			line = appendWord(line, word)
		}
	}

	if len(line) > 0 {
		lines = append(lines, t.format(line...))
	}
	return lines
}

// appendWord appends a word to a line, after a space. Neighbouring words in one style share a span.
func appendWord(line, word []span) []span {
	if len(line) == 0 {
		return word
	}

	last := &line[len(line)-1]
	if last.style == word[0].style {
		last.text += " " + word[0].text
		return append(line, word[1:]...)
	}

	line = append(line, span{text: " "})
	return append(line, word...)
}

// splitWords splits spans at spaces. A word may have several styles, such as code and then a comma.
// A line break is a word of its own.
func splitWords(spans []span) [][]span {
	var words [][]span
	isInWord := false
	for _, s := range spans {
		if s == lineBreak {
			words = append(words, []span{s})
			isInWord = false
			continue
		}

		for i, text := range strings.Split(s.text, " ") {
			isInWord = isInWord && i == 0
			if text == "" {
				continue
			}

			if !isInWord {
				words = append(words, nil)
			}
			last := len(words) - 1
			words[last] = append(words[last], span{text, s.style})
			isInWord = true
		}
	}
	return words
}

// prefixLines puts first before the first line, and rest before all others that are not empty.
func prefixLines(lines []string, first, rest string) []string {
	for i, line := range lines {
		switch {
		case i == 0:
			lines[i] = first + line
		case line != "":
			lines[i] = rest + line
		}
	}
	return lines
}

// appendBlock appends the lines of a block after a blank line.
func appendBlock(lines, block []string) []string {
	if len(lines) > 0 && len(block) > 0 {
		lines = append(lines, "")
	}
	return append(lines, block...)
}
