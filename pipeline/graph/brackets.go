package graph

import (
	"bytes"
	"fmt"
	"regexp"
	"slices"

	"github.com/grafana/alloy/syntax/token"
)

var closingBrackets = map[token.Token]token.Token{
	token.LCURLY: token.RCURLY,
	token.LBRACK: token.RBRACK,
	token.LPAREN: token.RPAREN,
}

// findUnmatchedBracket returns an error for the first unmatched bracket. If several brackets could
// be unclosed, the indentation decides.
func (t tokenizedSource) findUnmatchedBracket() (syntaxError, bool) {
	var open []lexeme
	var guess syntaxError
	var guessedKind token.Token
	guessed := false

	for i, w := range t.tokens {
		last := len(open) - 1
		canGuess := last >= 0 && !guessed
		if canGuess && t.startsLine(w) && t.isOutsideBracket(i, open[last]) {
			guess = t.describeUnclosed(open[last], w)
			guessedKind = open[last].tok
			guessed = true
		}

		switch w.tok {
		case token.LCURLY, token.LBRACK, token.LPAREN:
			open = append(open, w)
		case token.RCURLY, token.RBRACK, token.RPAREN:
			matches := func(o lexeme) bool { return closingBrackets[o.tok] == w.tok }
			switch {
			case last >= 0 && matches(open[last]):
				open = open[:last]

				// If all brackets of its kind are closed, only the indentation was unusual.
				guessed = guessed && slices.ContainsFunc(open, func(o lexeme) bool { return o.tok == guessedKind })
			case slices.ContainsFunc(open, matches) && guessed:
				return guess, true
			case slices.ContainsFunc(open, matches):
				return t.describeUnclosed(open[last], w), true
			default:
				message := fmt.Sprintf("this %s is unmatched; remove it, or add the opening bracket", w.tok)
				return syntaxError{from: w.offset, to: w.offset + 1, message: message}, true
			}
		}
	}

	switch {
	case len(open) == 0:
		return syntaxError{}, false
	case guessed:
		return guess, true
	}
	return t.describeUnclosed(open[len(open)-1], t.tokens[len(t.tokens)-1]), true
}

// startsLine reports whether w is the first token on its line.
func (t tokenizedSource) startsLine(w lexeme) bool {
	from, _ := t.lineRange(w.offset)
	return w.tok != token.TERMINATOR && w.tok != token.EOF && len(bytes.TrimSpace(t.source[from:w.offset])) == 0
}

// isOutsideBracket reports whether token i, which starts a line, can neither be inside the bracket
// o nor close it.
func (t tokenizedSource) isOutsideBracket(i int, o lexeme) bool {
	w := t.tokens[i]
	if o.tok != token.LCURLY && w.tok == token.IDENT && t.tokens[i+1].tok == token.ASSIGN {
		return true // the next argument
	}

	line, _ := t.lineRange(o.offset)
	here, end := t.lineRange(w.offset)
	indent := len(t.source[line:]) - len(bytes.TrimLeft(t.source[line:], " \t"))
	if w.tok == closingBrackets[o.tok] {
		return w.offset-here < indent
	}
	return w.offset-here <= indent && blockHeaderPattern.Match(t.source[w.offset:end])
}

// blockTitlePattern matches the name and label before a block's opening bracket.
var blockTitlePattern = regexp.MustCompile(`([A-Za-z_][\w.]*(?:[ \t]*"[^"\n]*")?)[ \t]*$`)

// describeUnclosed returns the error for the bracket o, which must be closed before w.
func (t tokenizedSource) describeUnclosed(o, w lexeme) syntaxError {
	s := syntaxError{from: o.offset, to: o.offset + 1, skipBlock: true}

	line, _ := t.lineRange(o.offset)
	subject := fmt.Sprintf("this %s", o.tok)
	title := blockTitlePattern.FindSubmatchIndex(t.source[line:o.offset])
	if title != nil && o.tok == token.LCURLY {
		s.from = line + title[2]
		subject = "the block " + string(t.source[s.from:line+title[3]])
	}

	s.message = fmt.Sprintf("%s is not closed; write %s", subject, closingBrackets[o.tok])
	switch here, _ := t.lineRange(w.offset); {
	case w.tok == token.EOF:
		s.message += " at its end"
	case here == line:
		s.message += fmt.Sprintf(" before this %s", w.tok)
	default:
		s.message += fmt.Sprintf(" before line %d", bytes.Count(t.source[:w.offset], []byte("\n"))+1)
	}
	return s
}
