// Package regex finds regular expressions in lines, with the cheap question first.
//
// Package regexp takes microseconds to say that a line does not match, and most lines do
// not. But most expressions ask for a word: whatever matches `GET /(healthz|readyz)` has
// "healthz" or "readyz" in it. Such words are taken from the expression when it is
// compiled and looked for first, which takes 20 ns each. Often they are the whole
// expression, and then package regexp is never asked.
//
// Invariant: the answers are those of package regexp.
package regex

import (
	"bytes"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"
)

// A Regexp is a compiled regular expression. Any number of goroutines may use it.
type Regexp struct {
	re       *regexp.Regexp
	literals []literal // one of them is in every text that matches; none: nothing is known
	exact    bool      // every text with one of them matches
}

// maxLiterals is how many words are looked for, at most: beyond it package regexp is faster.
const maxLiterals = 16

// Compile parses an expression in the syntax of package regexp.
func Compile(expr string) (*Regexp, error) {
	re, err := regexp.Compile(expr)
	if err != nil {
		return nil, err
	}
	out := &Regexp{re: re}
	if tree, err := syntax.Parse(expr, syntax.Perl); err == nil {
		out.literals, out.exact = extractLiterals(tree.Simplify())
	}
	if len(out.literals) > maxLiterals {
		out.literals, out.exact = nil, false
	}
	return out, nil
}

// String returns the expression.
func (r *Regexp) String() string { return r.re.String() }

// Names returns the names of the groups, "" for those without one. The first is that of
// the whole match.
func (r *Regexp) Names() []string { return r.re.SubexpNames() }

// Match reports whether text has a match.
func (r *Regexp) Match(text []byte) bool {
	if len(r.literals) > 0 {
		if found := r.containsLiteral(text); !found || r.exact {
			return found
		}
	}
	return r.re.Match(text)
}

// MatchString reports whether text has a match.
func (r *Regexp) MatchString(text string) bool { return r.re.MatchString(text) }

// Find returns where the first match and its groups begin and end in text, in pairs; nil
// if there is none.
func (r *Regexp) Find(text []byte) []int {
	if len(r.literals) > 0 && !r.containsLiteral(text) {
		return nil
	}
	return r.re.FindSubmatchIndex(text)
}

// All returns what Find does, for each match.
func (r *Regexp) All(text []byte) [][]int {
	if len(r.literals) > 0 && !r.containsLiteral(text) {
		return nil
	}
	return r.re.FindAllSubmatchIndex(text, -1)
}

// containsLiteral reports whether one of the words is in text.
func (r *Regexp) containsLiteral(text []byte) bool {
	for i := range r.literals {
		if r.literals[i].occursIn(text) {
			return true
		}
	}
	return false
}

// extractLiterals returns words of which one is in every text that re matches somewhere, and whether
// it matches every text with one of them. Without words nothing is known.
func extractLiterals(re *syntax.Regexp) (literals []literal, exact bool) {
	switch re.Op {
	case syntax.OpLiteral:
		return newLiterals(re.Rune, re.Flags&syntax.FoldCase != 0)
	case syntax.OpCapture, syntax.OpPlus:
		return extractLiterals(re.Sub[0])
	case syntax.OpConcat:
		return extractFromConcat(re.Sub)
	case syntax.OpAlternate:
		return extractFromAlternation(re.Sub)
	}
	return nil, false
}

// extractFromConcat is need for parts that follow each other: the words of the part that has the
// best ones. What may be empty at either end changes nothing.
func extractFromConcat(parts []*syntax.Regexp) (literals []literal, exact bool) {
	for len(parts) > 0 && isOptional(parts[0]) {
		parts = parts[1:]
	}
	for len(parts) > 0 && isOptional(parts[len(parts)-1]) {
		parts = parts[:len(parts)-1]
	}
	for _, part := range parts {
		lit, all := extractLiterals(part)
		if len(lit) > 0 && (literals == nil || minLiteralLen(lit) > minLiteralLen(literals)) {
			literals, exact = lit, all
		}
	}
	return literals, exact && len(parts) == 1
}

// extractFromAlternation is need for parts of which one has to match.
func extractFromAlternation(parts []*syntax.Regexp) (literals []literal, exact bool) {
	exact = true
	for _, part := range parts {
		lit, all := extractLiterals(part)
		if len(lit) == 0 {
			return nil, false
		}
		literals = append(literals, lit...)
		exact = exact && all
	}
	return literals, exact
}

// isOptional reports whether re matches the empty text wherever it stands.
func isOptional(re *syntax.Regexp) bool {
	return re.Op == syntax.OpStar || re.Op == syntax.OpQuest || re.Op == syntax.OpEmptyMatch
}

// minLiteralLen returns the length of the shortest of words.
func minLiteralLen(literals []literal) int {
	n := len(literals[0].text)
	for _, lit := range literals {
		n = min(n, len(lit.text))
	}
	return n
}

// A literal is a text to look for.
type literal struct {
	text []byte // in small letters, if fold is set
	fold bool   // its letters may be of either case
	rare int    // where its rarest byte is, by which it is looked for
}

// newLiterals returns the word that is in every text with these runes. Of a text in which
// case does not matter it is a piece of ASCII without k and s, which are also the small
// letters of K (Kelvin) and ſ.
func newLiterals(runes []rune, fold bool) (literals []literal, exact bool) {
	if slices.Contains(runes, utf8.RuneError) { // it also stands for bytes that are not UTF-8
		return nil, false
	}
	text := string(runes)
	if !fold {
		return []literal{newLiteral(text, false)}, true
	}
	best := ""
	for _, piece := range strings.FieldsFunc(text, func(r rune) bool {
		return r >= utf8.RuneSelf || strings.ContainsRune("kKsS", r)
	}) {
		if len(piece) > len(best) {
			best = piece
		}
	}
	if best == "" {
		return nil, false
	}
	return []literal{newLiteral(strings.ToLower(best), true)}, len(best) == len(text)
}

// newLiteral returns a word that is looked for by its rarest byte.
func newLiteral(text string, fold bool) literal {
	lit := literal{text: []byte(text), fold: fold}
	for i := range lit.text {
		if frequencyRank(lit.text[i]) < frequencyRank(lit.text[lit.rare]) {
			lit.rare = i
		}
	}
	return lit
}

// bytesByFrequency are bytes that logs have many of, the rarest first. Others are rarer still.
const bytesByFrequency = `zqxjkvwbypgfmuhlcdrsnoati"e:-./0123456789 `

// frequencyRank says how often logs have a byte, compared with others.
func frequencyRank(c byte) int { return strings.IndexByte(bytesByFrequency, c) }

// occursIn reports whether the word is in text.
func (lit *literal) occursIn(text []byte) bool {
	lower := lit.text[lit.rare]
	capital := lower
	if lit.fold {
		capital = toUpper(lower)
	}
	for from := 0; from < len(text); {
		i := indexEither(text[from:], lower, capital)
		if i < 0 {
			return false
		}
		from += i + 1
		if begin := from - 1 - lit.rare; begin >= 0 && begin+len(lit.text) <= len(text) && lit.equals(text[begin:begin+len(lit.text)]) {
			return true
		}
	}
	return false
}

// indexEither returns where the first a or b is in text; -1 if there is none.
func indexEither(text []byte, a, b byte) int {
	i := bytes.IndexByte(text, a)
	if a == b {
		return i
	}
	if i >= 0 {
		text = text[:i]
	}
	if j := bytes.IndexByte(text, b); j >= 0 {
		return j
	}
	return i
}

// equals reports whether text, which is as long, is the word.
func (lit *literal) equals(text []byte) bool {
	if !lit.fold {
		return bytes.Equal(text, lit.text)
	}
	for i, c := range lit.text {
		if text[i] != c && text[i] != toUpper(c) {
			return false
		}
	}
	return true
}

// toUpper returns the capital of a small ASCII letter, and other bytes as they are.
func toUpper(c byte) byte {
	if 'a' <= c && c <= 'z' {
		return c - 'a' + 'A'
	}
	return c
}
