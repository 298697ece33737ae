package outline

import (
	"strings"

	"github.com/grafana/alloy/syntax/scanner"
	"github.com/grafana/alloy/syntax/token"
)

// A Token is a token of the scanner with its place.
type Token struct {
	Span
	Kind token.Token
}

// scanTokens returns the tokens of a text, which end with EOF, and separately its comments.
func scanTokens(text string) (tokens, comments []Token) {
	s := scanner.New(token.NewFile(""), []byte(text), nil, scanner.IncludeComments)
	pos, kind, literal := s.Scan()

	for kind != token.EOF {
		t := Token{
			Kind:  kind,
			Start: min(pos.Offset(), len(text)),
		}
		length := measureToken(kind, literal)

		pos, kind, literal = s.Scan()
		rest := text[t.Start:max(t.Start, min(pos.Offset(), len(text)))]

		// The literal of a token with several lines lacks their carriage returns.
		if strings.HasPrefix(rest, "`") || strings.HasPrefix(rest, "/*") {
			length = max(length, len(strings.TrimRight(rest, " \t\r\n")))
		}
		t.End = t.Start + min(length, len(rest))

		if t.Kind == token.COMMENT {
			comments = append(comments, t)
		} else {
			tokens = append(tokens, t)
		}
	}

	return append(tokens, Token{Span{len(text), len(text)}, token.EOF}), comments
}

func measureToken(kind token.Token, literal string) int {
	switch {
	case kind == token.TERMINATOR:
		return 0
	case literal == "":
		return len(kind.String())
	}
	return len(literal)
}

// trimQuotes returns the content of a string, which may lack its last quote.
func (f *File) trimQuotes(t Token) Word {
	text := f.Text[t.Start:t.End]
	content := strings.TrimSuffix(text[1:], text[:1])
	return Word{Span{t.Start + 1, t.Start + 1 + len(content)}, content}
}

var closingBrackets = map[token.Token]token.Token{
	token.LCURLY: token.RCURLY,
	token.LBRACK: token.RBRACK,
	token.LPAREN: token.RPAREN,
}

func isOpening(kind token.Token) bool {
	return kind == token.LCURLY || kind == token.LBRACK || kind == token.LPAREN
}

func isClosing(kind token.Token) bool {
	return kind == token.RCURLY || kind == token.RBRACK || kind == token.RPAREN
}

// endsOperand reports whether an operand can end with a token of that kind.
func endsOperand(kind token.Token) bool {
	return kind.IsLiteral() || kind.IsKeyword() || isClosing(kind)
}
