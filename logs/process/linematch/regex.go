// Package linematch matches regular expressions and the selectors of stage.match against lines, with a
// fast check for literals first.
//
// Package regexp takes microseconds to reject a line, and most lines do not match. Most
// expressions, however, require a literal: every match of `GET /(healthz|readyz)` contains
// "healthz" or "readyz". Compile extracts such literals, and matching searches for them first,
// which takes 20 ns each. Often they make up the whole expression, and package regexp is not
// needed.
//
// Invariant: the results are the same as with package regexp.
package linematch

import (
	"bytes"
	"regexp"
	"regexp/syntax"
	"slices"
	"strings"
	"unicode/utf8"
)

// A Regexp is a compiled regular expression. It is safe for concurrent use.
type Regexp struct {
	re       *regexp.Regexp
	literals []literal // every match contains one of them; empty if none were found
	exact    bool      // every text that contains one of them matches
}

// maxLiterals is the number of literals beyond which package regexp is faster.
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
		out.literals = nil
		out.exact = false
	}
	return out, nil
}

// String returns the expression.
func (r *Regexp) String() string { return r.re.String() }

// Names returns the names of the groups, with "" for unnamed groups. Index 0 is the whole match.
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

// All is like Find, but returns every match.
func (r *Regexp) All(text []byte) [][]int {
	if len(r.literals) > 0 && !r.containsLiteral(text) {
		return nil
	}
	return r.re.FindAllSubmatchIndex(text, -1)
}

func (r *Regexp) containsLiteral(text []byte) bool {
	for i := range r.literals {
		if r.literals[i].occursIn(text) {
			return true
		}
	}
	return false
}

// extractLiterals returns literals such that every match of re contains one, or nil if it finds
// none. exact is true if re also matches every text that contains one.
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

// extractFromConcat returns the literals of the part whose shortest literal is the longest.
// Optional parts at either end are ignored.
func extractFromConcat(parts []*syntax.Regexp) (literals []literal, exact bool) {
	for len(parts) > 0 && isOptional(parts[0]) {
		parts = parts[1:]
	}
	for len(parts) > 0 && isOptional(parts[len(parts)-1]) {
		parts = parts[:len(parts)-1]
	}

	for _, part := range parts {
		found, all := extractLiterals(part)
		if len(found) == 0 {
			continue
		}
		if literals == nil || minLiteralLen(found) > minLiteralLen(literals) {
			literals = found
			exact = all
		}
	}
	return literals, exact && len(parts) == 1
}

// extractFromAlternation returns the literals of all alternatives, or nil if one of them has none.
func extractFromAlternation(parts []*syntax.Regexp) (literals []literal, exact bool) {
	exact = true
	for _, part := range parts {
		found, all := extractLiterals(part)
		if len(found) == 0 {
			return nil, false
		}
		literals = append(literals, found...)
		exact = exact && all
	}
	return literals, exact
}

// isOptional reports whether re matches the empty string at any position.
func isOptional(re *syntax.Regexp) bool {
	return re.Op == syntax.OpStar || re.Op == syntax.OpQuest || re.Op == syntax.OpEmptyMatch
}

func minLiteralLen(literals []literal) int {
	n := len(literals[0].text)
	for _, lit := range literals {
		n = min(n, len(lit.text))
	}
	return n
}

// A literal is a substring to search for.
type literal struct {
	text []byte // in lower case, if fold is set
	fold bool   // case-insensitive
	rare int    // index of the rarest byte, which the search scans for
}

// newLiterals returns the literal, if any, that every text with these runes contains. With fold, it
// is the longest ASCII substring without k and s, because these letters also match the Kelvin sign
// and ſ.
func newLiterals(runes []rune, fold bool) (literals []literal, exact bool) {
	if slices.Contains(runes, utf8.RuneError) { // it also stands for bytes that are not UTF-8
		return nil, false
	}

	text := string(runes)
	if !fold {
		return []literal{newLiteral(text, false)}, true
	}

	best := ""
	isUnsupported := func(r rune) bool { return r >= utf8.RuneSelf || strings.ContainsRune("kKsS", r) }
	for _, piece := range strings.FieldsFunc(text, isUnsupported) {
		if len(piece) > len(best) {
			best = piece
		}
	}
	if best == "" {
		return nil, false
	}
	return []literal{newLiteral(strings.ToLower(best), true)}, len(best) == len(text)
}

func newLiteral(text string, fold bool) literal {
	lit := literal{text: []byte(text), fold: fold}
	for i := range lit.text {
		if frequencyRank(lit.text[i]) < frequencyRank(lit.text[lit.rare]) {
			lit.rare = i
		}
	}
	return lit
}

// bytesByFrequency lists the bytes that are common in logs, rarest first. Other bytes are rarer
// still.
const bytesByFrequency = `zqxjkvwbypgfmuhlcdrsnoati"e:-./0123456789 `

// frequencyRank returns a higher number for bytes that are more common in logs.
func frequencyRank(c byte) int { return strings.IndexByte(bytesByFrequency, c) }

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
		begin := from - 1 - lit.rare
		end := begin + len(lit.text)
		if begin >= 0 && end <= len(text) && lit.equals(text[begin:end]) {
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

// equals reports whether text, which must have the same length, is the literal.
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

// toUpper converts an ASCII letter to upper case, and leaves other bytes unchanged.
func toUpper(c byte) byte {
	if 'a' <= c && c <= 'z' {
		return c - 'a' + 'A'
	}
	return c
}
