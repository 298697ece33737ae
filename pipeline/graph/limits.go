package graph

import (
	"fmt"

	"github.com/grafana/alloy/syntax/scanner"
	"github.com/grafana/alloy/syntax/token"
)

// The parser and the evaluator recurse for each bracket and operator, and the parser stores a
// message for each error.
const (
	maxBrackets  = 1000    // open at the same time
	maxOperators = 100_000 // in one statement and its enclosing statements
	maxIllegal   = 1000    // scanner errors, such as illegal characters
)

// findExceededLimit returns an error for the first position at which source exceeds a limit.
func findExceededLimit(source []byte) (f syntaxError, found bool) {
	operators := []int{0} // a count for each open bracket
	total := 0
	illegal := 0
	s := scanner.New(token.NewFile(""), source, func(token.Pos, string) { illegal++ }, 0)

	for {
		pos, tok, _ := s.Scan()
		last := len(operators) - 1
		switch tok {
		case token.EOF:
			return syntaxError{}, false
		case token.COMMA, token.TERMINATOR:
			total -= operators[last]
			operators[last] = 0
		case token.RCURLY, token.RBRACK, token.RPAREN:
			if last > 0 {
				total -= operators[last]
				operators = operators[:last]
			}
		case token.LCURLY:
			operators = append(operators, 0)
		case token.LBRACK, token.LPAREN: // they may index or call the value before them
			operators[last]++
			total++
			operators = append(operators, 0)
		default:
			if tok.IsOperator() {
				operators[last]++
				total++
			}
		}

		f.from = min(pos.Offset(), len(source))
		switch {
		case len(operators) > maxBrackets:
			f.message = fmt.Sprintf("more than %d brackets are open here; close some, or split the expression", maxBrackets)
		case total > maxOperators:
			f.message = fmt.Sprintf("the expression has more than %d operators; split it", maxOperators)
		case illegal > maxIllegal && len(source) > 1<<20:
			f.message = fmt.Sprintf("the file has more than %d illegal characters up to here; is it a configuration?", maxIllegal)
		default:
			continue
		}
		return f, true
	}
}
