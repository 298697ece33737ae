package manual

import (
	"html"
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/scanner"
	"github.com/grafana/alloy/syntax/token"
)

// This file colours text in the configuration language for web pages.
//
// It puts tokens into <span> elements with the classes syntax-block, syntax-name, syntax-string,
// syntax-literal and syntax-comment. The text need not be valid or complete.
//
// Invariant: without its tags, the result is the escaped text. No tag is inside a string or a
// comment, so a filter that masks secrets in the page still finds them.

// Highlight returns source as escaped and coloured HTML.
func Highlight(source string) string {
	var out strings.Builder
	written := 0
	tokens := scanTokens(source)
	for i, t := range tokens {
		class := classify(t.kind, tokens[i+1:])
		if class == "" {
			continue
		}

		out.WriteString(escape(source[written:t.start]))
		out.WriteString(`<span class="syntax-` + class + `">` + escape(source[t.start:t.end]) + "</span>")
		written = t.end
	}

	out.WriteString(escape(source[written:]))
	return out.String()
}

// escape escapes the same characters as html/template.
func escape(text string) string { return strings.ReplaceAll(html.EscapeString(text), "+", "&#43;") }

// A lexeme is a token and its byte offsets. A name with dots is one lexeme.
type lexeme struct {
	kind       token.Token
	start, end int
}

func scanTokens(source string) []lexeme {
	var list []lexeme
	s := scanner.New(token.NewFile(""), []byte(source), nil, scanner.IncludeComments)
	for {
		pos, kind, _ := s.Scan()
		start := min(pos.Offset(), len(source))

		// The scanner's literals lack carriage returns, so a token ends where the next one starts.
		if len(list) > 0 {
			last := &list[len(list)-1]
			last.end = last.start + len(strings.TrimRight(source[last.start:start], " \t\r\n"))
			if last.kind == token.IDENT && continuesName(kind, source[last.start:start]) {
				continue
			}
		}

		if kind == token.EOF {
			return list
		}
		list = append(list, lexeme{kind: kind, start: start})
	}
}

// continuesName reports whether a token belongs to the name before it.
func continuesName(kind token.Token, name string) bool {
	return kind == token.DOT || (kind == token.IDENT && strings.HasSuffix(name, "."))
}

// classify returns the class of a token, or "" if it has no colour.
func classify(kind token.Token, following []lexeme) string {
	switch kind {
	case token.STRING:
		return "string"
	case token.NUMBER, token.FLOAT, token.BOOL, token.NULL:
		return "literal"
	case token.COMMENT:
		return "comment"
	case token.IDENT:
		if startsWith(following, token.ASSIGN) {
			return "name"
		}
		if startsWith(following, token.LCURLY) || startsWith(following, token.STRING, token.LCURLY) {
			return "block"
		}
	}
	return ""
}

func startsWith(list []lexeme, kinds ...token.Token) bool {
	head := list[:min(len(list), len(kinds))]
	return slices.EqualFunc(head, kinds, func(l lexeme, kind token.Token) bool { return l.kind == kind })
}
