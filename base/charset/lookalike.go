package charset

import (
	"bytes"
	"fmt"
	"regexp"
	"strconv"
	"unicode"
	"unicode/utf8"
)

// lookAlikes are characters that web pages and word processors put in place of plain ones.
var lookAlikes = map[rune]struct{ name, plain string }{
	'\u00a0': {"a no-break space", "a space"},
	'\u202f': {"a narrow no-break space", "a space"},
	'“':      {"a curly quote", `"`},
	'”':      {"a curly quote", `"`},
	'„':      {"a curly quote", `"`},
	'‘':      {"a curly quote", "'"},
	'’':      {"a curly quote", "'"},
	'–':      {"a dash", "-"},
	'—':      {"a dash", "-"},
	'−':      {"a minus sign", "-"},
	'：':      {"a full-width colon", ":"},
	'，':      {"a full-width comma", ","},
	'＝':      {"a full-width equals sign", "="},
}

// DescribeLookAlike names a character that is invisible or looks like a plain one, with the remedy.
// It returns "" for other characters.
func DescribeLookAlike(r rune) string {
	known, isKnown := lookAlikes[r]
	switch {
	case isKnown:
		return fmt.Sprintf("%s (%U); write %s", known.name, r, known.plain)
	case r < utf8.RuneSelf:
		return ""
	case unicode.IsSpace(r):
		return fmt.Sprintf("an unusual space (%U); write a space", r)
	case unicode.Is(unicode.Cf, r):
		return fmt.Sprintf("an invisible character (%U); remove it", r)
	}
	return ""
}

// DescribeForeignLetter names the first Cyrillic or Greek letter of a name that should have only
// Latin ones, or returns "". Many of them look the same.
func DescribeForeignLetter(name string) string {
	for _, r := range name {
		for _, script := range []string{"Cyrillic", "Greek"} {
			if unicode.Is(unicode.Scripts[script], r) {
				return fmt.Sprintf("the %s letter %c (%[2]U)", script, r)
			}
		}
	}
	return ""
}

// FindLookAlikeIn is like DescribeLookAlike for the first such character of a value.
func FindLookAlikeIn(value string) string {
	for _, r := range value {
		if what := DescribeLookAlike(r); what != "" {
			return what
		}
	}
	return ""
}

var errorLine = regexp.MustCompile(`\bline (\d+)`)

// FindLookAlike describes the character that has probably caused the error of a YAML or JSON parser,
// with its place, or returns "". A tab counts only where it indents a line of YAML.
func FindLookAlike(text []byte, isYAML bool, err error) string {
	// YAML parsers name a line near the cause, or else the start of its block.
	first := 1
	if m := errorLine.FindStringSubmatch(err.Error()); m != nil {
		first, _ = strconv.Atoi(m[1])
		first--
	}
	const maxLines = 4

	number := 0
	for line := range bytes.Lines(text) {
		number++
		isFarBelow := first > 1 && number >= first+maxLines
		if number < first || isFarBelow {
			continue
		}
		if column, what := findInLine(line, isYAML); what != "" {
			return fmt.Sprintf("line %d, column %d has %s", number, column, what)
		}
	}
	return ""
}

// findInLine is FindLookAlike for one line. It ignores comments and strings.
func findInLine(line []byte, isYAML bool) (column int, what string) {
	indent := len(line) - len(bytes.TrimLeft(line, " \t"))
	if tab := bytes.IndexByte(line[:indent], '\t'); isYAML && tab >= 0 {
		return tab + 1, "a tab; indent YAML with spaces"
	}
	if bytes.HasPrefix(line, []byte("```")) {
		return 1, "the character ` of a Markdown code fence; remove the lines with ```"
	}

	quote := rune(0)
	for _, r := range string(line) {
		column++
		switch {
		case r == quote:
			quote = 0
		case quote != 0:
		case r == '"' || r == '\'':
			quote = r
		case r == '#':
			return 0, ""
		case DescribeLookAlike(r) != "":
			return column, DescribeLookAlike(r)
		}
	}
	return 0, ""
}

// mixedWord matches a word in which Latin letters adjoin Cyrillic or Greek ones.
var mixedWord = regexp.MustCompile(`\pL*([A-Za-z][\p{Cyrillic}\p{Greek}]|[\p{Cyrillic}\p{Greek}][A-Za-z])\pL*`)

// ExplainError adds the result of FindLookAlike to err, which may be nil. It also names a foreign
// letter in a word that err quotes.
func ExplainError(text []byte, isYAML bool, err error) error {
	if err == nil {
		return nil
	}

	if cause := FindLookAlike(text, isYAML, err); cause != "" {
		return fmt.Errorf("%w; %s", err, cause)
	}
	if word := mixedWord.FindString(err.Error()); word != "" {
		return fmt.Errorf("%w; %s has %s", err, word, DescribeForeignLetter(word))
	}
	return err
}
