package outline

import (
	"slices"
	"strings"

	"github.com/grafana/alloy/syntax/token"
)

// A Role is the meaning of a pair of brackets in a value.
type Role uint8

// Roles of brackets.
const (
	List   Role = iota // [a, b]
	Object             // {key = value}
	Call               // function(a, b)
	Index              // list[0]
	Group              // (a + b)
)

// A Bracket is open at some place of a value.
type Bracket struct {
	Role     Role
	Function string // of a Call
	Position int    // the number of commas before the place
	Key      string // of the field at the place; empty where an Object expects a key

	closing token.Token
}

// ListOpenBrackets returns the brackets of an argument's value that enclose offset, the outermost first.
func (s *Statement) ListOpenBrackets(offset int) []Bracket {
	var open []Bracket
	for i, t := range s.value {
		if t.End > offset {
			break
		}

		last := len(open) - 1
		switch {
		case isOpening(t.Kind):
			open = append(open, s.describeBracket(i))
		case last < 0:
		case isClosing(t.Kind):
			open = closeBracket(open, t.Kind)
		case t.Kind == token.COMMA:
			open[last].Position++
			open[last].Key = ""
		case t.Kind == token.ASSIGN:
			key := s.value[i-1]
			open[last].Key = strings.Trim(s.File.Text[key.Start:key.End], `"`)
		}
	}
	return open
}

// describeBracket returns the bracket that token i opens.
func (s *Statement) describeBracket(i int) Bracket {
	kind := s.value[i].Kind
	followsOperand := i > 0 && endsOperand(s.value[i-1].Kind)

	b := Bracket{closing: closingBrackets[kind]}
	switch {
	case kind == token.LCURLY:
		b.Role = Object
	case kind == token.LBRACK && followsOperand:
		b.Role = Index
	case kind == token.LBRACK:
		b.Role = List
	case followsOperand:
		b.Role = Call
		function, _ := s.FindReference(s.value[i-1].End)
		b.Function = function.Text
	default:
		b.Role = Group
	}
	return b
}

func closeBracket(open []Bracket, closing token.Token) []Bracket {
	for i, b := range slices.Backward(open) {
		if b.closing == closing {
			return open[:i]
		}
	}
	return open
}

// FindReference returns the name that a cursor at offset touches in an argument's value.
func (s *Statement) FindReference(offset int) (Name, bool) {
	i, found := slices.BinarySearchFunc(s.References, offset, func(n Name, offset int) int {
		switch {
		case n.Touches(offset):
			return 0
		case n.End < offset:
			return -1
		}
		return 1
	})
	if !found {
		return Name{}, false
	}
	return s.References[i], true
}

// FindOperand returns the name, string or keyword that is being typed at offset in an argument's
// value. Between tokens, it returns an empty identifier. It returns false where no operand is valid.
func (s *Statement) FindOperand(offset int) (Token, bool) {
	operand := Token{Span{offset, offset}, token.IDENT}
	if n, ok := s.FindReference(offset); ok {
		operand.Span = n.Span
	}

	previous := token.ASSIGN
	for _, t := range s.value {
		if t.Start >= operand.Start {
			break
		}
		if s.isTypedAt(t, offset) {
			operand = t
			break
		}
		if t.Kind != token.TERMINATOR {
			previous = t.Kind
		}
	}

	open := s.ListOpenBrackets(operand.Start)
	isKey := len(open) > 0 && open[len(open)-1].Role == Object && open[len(open)-1].Key == ""
	return operand, !isKey && !endsOperand(previous) && previous != token.DOT
}

// isTypedAt reports whether t, which starts before offset, is a keyword or a string that a
// character at offset would become part of.
func (s *Statement) isTypedAt(t Token, offset int) bool {
	if t.Kind != token.STRING {
		return t.Kind.IsKeyword() && offset <= t.End
	}

	return offset <= s.File.trimQuotes(t).End
}
