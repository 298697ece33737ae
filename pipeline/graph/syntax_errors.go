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

	"github.com/divvy-collector/divvy/base/charset"
)

// maxSyntaxErrors limits the number of syntax errors reported for one file.
const maxSyntaxErrors = 20

// findSyntaxErrors returns the errors of a file that does not parse, each with a suggested fix.
//
// The parser's error recovery often causes spurious errors, so only its first error is used. The
// line of that error is then blanked out, or the whole block if its brackets do not match, and the
// file is parsed again.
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
			Severity: diag.SeverityLevelError,
			StartPos: positionIn(name, source, s.from),
			EndPos:   positionIn(name, source, max(s.from, s.to-1)),
			Message:  s.message,
		})
		t.blankOut(s)
	}
	return found
}

// A syntaxError is an error in a byte range of the source.
type syntaxError struct {
	from, to  int
	message   string
	skipBlock bool // the enclosing top-level block cannot be parsed reliably
	skipRest  bool // neither can the rest of the file
}

// A lexeme is a token with its text and start offset.
type lexeme struct {
	tok    token.Token
	lit    string
	offset int
}

// A tokenizedSource is a source with its tokens. The last token is EOF.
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

// findFirstError returns the first syntax error, given all diagnostics of the parser.
func (t tokenizedSource) findFirstError(ds diag.Diagnostics) syntaxError {
	for _, open := range ds {
		at := min(open.StartPos.Offset, len(t.source)-1)
		switch {
		case open.Message == "block comment not terminated":
			const message = "the comment is not terminated; write */ after it"
			return syntaxError{from: at, to: at + 2, message: message, skipRest: true}
		case open.Message == "string literal not terminated" && t.source[at] == '`':
			const message = "the string is not terminated; write a backtick after it"
			return syntaxError{from: at, to: at + 1, message: message, skipRest: true}
		}
	}

	d := slices.MinFunc(ds, func(a, b diag.Diagnostic) int { return cmp.Compare(a.StartPos.Offset, b.StartPos.Offset) })
	if s, found := t.findUnmatchedBracket(); found {
		isCause := s.from <= d.StartPos.Offset || strings.HasSuffix(d.Message, "got EOF")
		if isCause && !t.endsInString(d.StartPos.Offset) {
			return s
		}
	}
	return t.explainError(d)
}

// explainError converts a diagnostic of the parser to an error with a suggested fix.
func (t tokenizedSource) explainError(d diag.Diagnostic) syntaxError {
	at := min(d.StartPos.Offset, len(t.source))
	i := slices.IndexFunc(t.tokens, func(w lexeme) bool {
		return w.offset+max(len(w.lit), 1) > at || w.tok == token.EOF
	})
	current := t.tokens[i]
	before := t.previousToken(i)
	expectation, got, _ := strings.Cut(d.Message, ", got ")

	s := syntaxError{from: at, to: max(d.EndPos.Offset+1, at+1), message: rewriteMessage(strings.TrimSpace(d.Message))}
	switch {
	case strings.HasPrefix(d.Message, "unknown escape sequence"):
		return t.explainEscape(at, current)
	case d.Message == "string literal not terminated":
		s.message = `the string is not terminated on this line; write " after it`
	case strings.HasPrefix(d.Message, "illegal character"):
		r, size := utf8.DecodeRune(t.source[at:])
		s.to = at + size
		if strings.ContainsRune("“”„‟«»‘’‚", r) {
			s.message = fmt.Sprintf(`%c is not a valid quote; write straight quotes: "…"`, r)
		} else if r == ';' {
			s.message = "remove the semicolon; an argument ends with its line"
		} else if what := charset.DescribeLookAlike(r); what != "" {
			s.message = "this is " + what
		}
	case t.endsInString(at):
		s.message = "a quote is missing on this line"
	case t.findQuantity(at) != "":
		number := t.findQuantity(at)
		s.from = at - strings.Index(number, string(t.source[at]))
		s.to = s.from + len(number)
		s.message = fmt.Sprintf("%s must be in quotes; write %q", number, number)
	case expectation == "expected TERMINATOR" && current.tok == token.COMMA:
		s.message = "remove this comma; arguments in a block are separated by line breaks"
	case expectation == "expected expression" && before.tok != token.COMMA:
		s.from, s.to = before.offset, before.offset+max(1, len(before.lit))
		s.message = fmt.Sprintf("a value is missing after %s", t.source[s.from:s.to])
	case expectation == "expected block body" || expectation == "expected attribute assignment or block body":
		s.from, s.to = before.offset, before.offset+max(1, len(before.lit))
		s.message = "a { is missing after this, in the same line"
		s.skipBlock = true
	case expectation == "expected block label" && got != "IDENT":
		s.from, s.to = before.offset, before.offset+len(before.lit)
		s.message = fmt.Sprintf("an equals sign is missing after this; write %s = …", before.lit)
	case expectation == "expected =" && current.tok == token.SUB:
		s.message = `a name with a dash must be in quotes; write for example "my-name" = …`
	case d.Message == "expected identifier, got }":
		s.message = "this } is unmatched; remove it, or add the opening {"
	case d.Message == "expected identifier, got STRING":
		s.to = at + len(current.lit)
		s.message = "the name of an argument or block must not be in quotes"
	}
	return s
}

// endsInString reports whether the line of an offset has an unterminated string, which hides the
// brackets after it.
func (t tokenizedSource) endsInString(at int) bool {
	from, to := t.lineRange(at)
	return slices.ContainsFunc(t.tokens, func(w lexeme) bool {
		isOnLine := from <= w.offset && w.offset < to
		return isOnLine && w.tok == token.STRING && !closedStringPattern.MatchString(w.lit)
	})
}

var closedStringPattern = regexp.MustCompile("^`|" + `^"([^"\\]|\\.)*"`) // findFirstError checks backticks

// previousToken returns the token before token i, skipping line terminators.
func (t tokenizedSource) previousToken(i int) lexeme {
	i--
	for i > 0 && t.tokens[i].tok == token.TERMINATOR {
		i--
	}
	return t.tokens[max(i, 0)]
}

// explainEscape returns the error for an unescaped backslash, which is common in regular
// expressions and Windows paths.
func (t tokenizedSource) explainEscape(at int, current lexeme) syntaxError {
	from := bytes.LastIndexByte(t.source[:at+1], '\\')
	_, size := utf8.DecodeRune(t.source[at:])
	s := syntaxError{from: from, to: at + size}
	sequence := t.source[s.from:s.to]
	s.message = fmt.Sprintf(`%s is not a valid escape sequence; write \%s`, sequence, sequence)

	inner := strings.Trim(current.lit, `"`)
	suitsBackticks := !strings.ContainsAny(inner, "`\"") && !strings.Contains(inner, `\\`)
	if current.tok == token.STRING && suitsBackticks {
		s.message += ", or put the whole text between backticks: `" + inner + "`"
	}
	return s
}

var quantityPattern = regexp.MustCompile(`^\d[\d.]*[A-Za-zµ%][\w.µ%]*`)

// findQuantity returns the unquoted quantity, such as 15s or 10MB, whose unit starts at the given
// offset, or "" if there is none.
func (t tokenizedSource) findQuantity(at int) string {
	from := at
	for from > 0 && strings.IndexByte(digits+".", t.source[from-1]) >= 0 {
		from--
	}
	if from == at {
		return ""
	}

	return string(quantityPattern.Find(t.source[from:]))
}

// blankOut overwrites the line or block of s with spaces, so that the rest can be parsed.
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

// lineRange returns the start and end of the line that contains an offset.
func (t tokenizedSource) lineRange(at int) (from, to int) {
	at = min(at, len(t.source))
	from = bytes.LastIndexByte(t.source[:at], '\n') + 1

	length := bytes.IndexByte(t.source[at:], '\n')
	if length < 0 {
		return from, len(t.source)
	}
	return from, at + length
}

// blockHeaderPattern matches the first line of an unindented block.
var blockHeaderPattern = regexp.MustCompile(`(?m)^[A-Za-z_][\w.]*(?:[ \t]*"[^"\n]*")?[ \t]*\{`)

// blockRange returns the start of the unindented block that contains an offset, and the start of
// the next one.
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
