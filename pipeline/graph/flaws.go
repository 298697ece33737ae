package graph

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/parser"
	"github.com/grafana/alloy/syntax/scanner"
	"github.com/grafana/alloy/syntax/token"
)

// maxSyntaxErrors is how many mistakes of syntax one file is searched for.
const maxSyntaxErrors = 20

// findSyntaxErrors returns what is wrong with a text that does not parse, each with a remedy.
//
// After a mistake the parser looks for a place to go on, and what it says next is often about
// that place. So only its first words are taken. The line that they are about is then made
// blank, or the whole block if its brackets do not match, and the rest is parsed anew.
func findSyntaxErrors(name string, source []byte) diag.Diagnostics {
	var found diag.Diagnostics
	source = bytes.Clone(source)
	for range maxSyntaxErrors {
		_, err := parser.ParseFile(name, source)
		var ds diag.Diagnostics
		if !errors.As(err, &ds) || len(ds) == 0 {
			break
		}
		t := lex(source)
		s := t.findFirstError(ds)
		found.Add(diag.Diagnostic{
			Severity: diag.SeverityLevelError, Message: s.message,
			StartPos: positionIn(name, source, s.from), EndPos: positionIn(name, source, max(s.from, s.to-1)),
		})
		t.blankOut(s)
	}
	return found
}

// A syntaxError is a mistake of syntax in the text from one offset to another.
type syntaxError struct {
	from, to  int
	message   string
	skipBlock bool // nothing in this block can be trusted
	skipRest  bool // nor in what follows it
}

// A lexeme is a word of a text, and the offset at which it begins.
type lexeme struct {
	tok    token.Token
	lit    string
	offset int
}

// A tokenizedSource is a source with its words. The last one is the end.
type tokenizedSource struct {
	source []byte
	tokens []lexeme
}

func lex(source []byte) tokenizedSource {
	t := tokenizedSource{source: source}
	s := scanner.New(token.NewFile(""), source, nil, 0)
	for {
		pos, tok, lit := s.Scan()
		t.tokens = append(t.tokens, lexeme{tok, lit, min(pos.Offset(), len(source))})
		if tok == token.EOF {
			return t
		}
	}
}

// findFirstError returns the first mistake. ds are the parser's words about it, and about others.
func (t tokenizedSource) findFirstError(ds diag.Diagnostics) syntaxError {
	d := slices.MinFunc(ds, func(a, b diag.Diagnostic) int { return cmp.Compare(a.StartPos.Offset, b.StartPos.Offset) })
	for _, open := range ds {
		at := min(open.StartPos.Offset, len(t.source)-1)
		switch {
		case open.Message == "block comment not terminated":
			return syntaxError{from: at, to: at + 2, message: "the comment has no end; write */ after it", skipRest: true}
		case open.Message == "string literal not terminated" && t.source[at] == '`':
			return syntaxError{from: at, to: at + 1, message: "the text that begins here has no end; write a backtick after it", skipRest: true}
		}
	}
	if s, found := t.findUnmatchedBracket(); found && (s.from <= d.StartPos.Offset || strings.HasSuffix(d.Message, "got EOF")) {
		return s
	}
	return t.explainError(d)
}

// explainError says what to do about d.
func (t tokenizedSource) explainError(d diag.Diagnostic) syntaxError {
	at := min(d.StartPos.Offset, len(t.source))
	i := slices.IndexFunc(t.tokens, func(w lexeme) bool { return w.offset+max(len(w.lit), 1) > at || w.tok == token.EOF })
	current, before := t.tokens[i], t.previousToken(i)
	s := syntaxError{from: at, to: max(d.EndPos.Offset+1, at+1), message: rewriteMessage(strings.TrimSpace(d.Message))}
	switch expectation, got, _ := strings.Cut(d.Message, ", got "); {
	case strings.HasPrefix(d.Message, "unknown escape sequence"):
		return t.explainEscape(at, current)
	case d.Message == "string literal not terminated":
		s.message = `the text that begins here has no end in this line; write " after it`
	case strings.HasPrefix(d.Message, "illegal character"):
		r, size := utf8.DecodeRune(t.source[at:])
		if s.to = at + size; strings.ContainsRune("“”„‟«»‘’‚", r) {
			s.message = fmt.Sprintf(`%c is no quote here; write straight quotes: "…"`, r)
		} else if r == ';' {
			s.message = "remove the semicolon; an argument ends with its line"
		}
	case t.findQuantity(at) != "":
		number := t.findQuantity(at)
		s.from = at - strings.Index(number, string(t.source[at]))
		s.to, s.message = s.from+len(number), fmt.Sprintf("%s must be in quotes; write %q", number, number)
	case expectation == "expected TERMINATOR" && current.tok == token.COMMA:
		s.message = "remove this comma; in a block, arguments stand on lines of their own without one"
	case expectation == "expected expression" && before.tok != token.COMMA:
		s.from, s.to = before.offset, before.offset+max(1, len(before.lit))
		s.message = fmt.Sprintf("a value is missing after %s", t.source[s.from:s.to])
	case expectation == "expected block body" || expectation == "expected attribute assignment or block body":
		s.from, s.to, s.message = before.offset, before.offset+max(1, len(before.lit)), "a { is missing after this, in the same line"
		s.skipBlock = true
	case expectation == "expected block label" && got != "IDENT":
		s.from, s.to = before.offset, before.offset+len(before.lit)
		s.message = fmt.Sprintf("an equals sign is missing after this; write %s = …", before.lit)
	case expectation == "expected =" && current.tok == token.SUB:
		s.message = `a name with a dash must be in quotes; write for example "my-name" = …`
	case d.Message == "expected identifier, got }":
		s.message = "this } closes nothing; remove it, or write the { that belongs to it"
	case d.Message == "expected identifier, got STRING":
		s.to, s.message = at+len(current.lit), "the name of an argument or block has no quotes here"
	}
	return s
}

// previousToken returns the last word before the i-th one, over ends of lines.
func (t tokenizedSource) previousToken(i int) lexeme {
	for i--; i > 0 && t.tokens[i].tok == token.TERMINATOR; {
		i--
	}
	return t.tokens[max(i, 0)]
}

// explainEscape says how to write a backslash, which regular expressions and paths of Windows have.
func (t tokenizedSource) explainEscape(at int, current lexeme) syntaxError {
	from := bytes.LastIndexByte(t.source[:at+1], '\\')
	_, size := utf8.DecodeRune(t.source[at:])
	s := syntaxError{from: from, to: at + size}
	sequence := t.source[s.from:s.to]
	s.message = fmt.Sprintf(`%s means nothing in quotes; write \%s`, sequence, sequence)
	if inner := strings.Trim(current.lit, `"`); current.tok == token.STRING && !strings.ContainsAny(inner, "`\"") && !strings.Contains(inner, `\\`) {
		s.message += ", or put the whole text between backticks: `" + inner + "`"
	}
	return s
}

var quantityPattern = regexp.MustCompile(`^\d[\d.]*[A-Za-zµ%][\w.µ%]*`)

// findQuantity returns the number with a unit, such as 15s or 10MB, that the unit at an offset
// belongs to, if it is not in quotes; "": there is none.
func (t tokenizedSource) findQuantity(at int) string {
	from := at
	for from > 0 && (t.source[from-1] == '.' || '0' <= t.source[from-1] && t.source[from-1] <= '9') {
		from--
	}
	if from == at {
		return ""
	}
	return string(quantityPattern.Find(t.source[from:]))
}

// blankOut overwrites what s is about, so that the rest can be parsed by itself.
func (t tokenizedSource) blankOut(s syntaxError) {
	from, to := t.lineRange(s.from)
	line := lex(t.source[from:to])
	_, unbalanced := line.findUnmatchedBracket()
	if s.skipBlock || s.skipRest || unbalanced {
		from, to = t.blockRange(s.from)
	}
	if s.skipRest {
		to = len(t.source)
	}
	for i := from; i < to; i++ {
		if t.source[i] != '\n' {
			t.source[i] = ' '
		}
	}
}

// lineRange returns where the line with an offset begins and ends.
func (t tokenizedSource) lineRange(at int) (from, to int) {
	at = min(at, len(t.source))
	from = bytes.LastIndexByte(t.source[:at], '\n') + 1
	if to = bytes.IndexByte(t.source[at:], '\n'); to < 0 {
		return from, len(t.source)
	}
	return from, at + to
}

// blockHeaderPattern is the first line of a block that stands at the margin.
var blockHeaderPattern = regexp.MustCompile(`(?m)^[A-Za-z_][\w.]*(?:[ \t]*"[^"\n]*")?[ \t]*\{`)

// blockRange returns where the block at the margin that has an offset begins, and where the next one
// does.
func (t tokenizedSource) blockRange(at int) (from, to int) {
	to = len(t.source)
	for _, h := range blockHeaderPattern.FindAllIndex(t.source, -1) {
		if h[0] > at {
			return from, h[0]
		}
		from = h[0]
	}
	return from, to
}
