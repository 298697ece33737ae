package queries

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"

	"github.com/prometheus/prometheus/promql/parser"
)

// The parser's time and the paths of the selectors grow with the square of a query's depth. A chain
// such as a+b+c is as deep as it is long. Only generated queries reach these limits.
const (
	maxQueryTokens = 4000
	maxQueryDepth  = 200
)

// maxExpandedBytes limits the strings of a query with their repetitions written out. A compiled
// regular expression needs over a hundred times as much memory.
const maxExpandedBytes = 256 << 10

// parseBounded parses PromQL, unless it is too complex to check.
func parseBounded(text string) (parser.Expr, error) {
	if err := checkTokens(text); err != nil {
		return nil, err
	}

	tree, err := promParser.ParseExpr(text)
	if err != nil {
		return nil, err
	}
	if measureDepth(tree) > maxQueryDepth {
		return nil, fmt.Errorf("more than %d nested operations", maxQueryDepth)
	}
	return tree, nil
}

// checkTokens returns an error if parsing would be expensive. It leaves invalid syntax to the parser.
func checkTokens(text string) error {
	lexer := parser.Lex(text)
	expandedBytes := 0
	for range maxQueryTokens + 1 {
		var token parser.Item
		lexer.NextItem(&token)

		switch token.Typ {
		case parser.EOF, parser.ERROR:
			return nil
		case parser.STRING:
			expandedBytes += len(token.Val) * estimateRepetitions(token.Val)
		}
		if expandedBytes > maxExpandedBytes {
			return errors.New("too many repetitions in regular expressions")
		}
	}
	return fmt.Errorf("more than %d tokens", maxQueryTokens)
}

// repetitionCount matches the last number of {n}, {n,} and {m,n}.
var repetitionCount = regexp.MustCompile(`[{,](\d{1,4}),?\}`)

// estimateRepetitions returns how often a regular expression repeats a part if all counts are nested.
func estimateRepetitions(pattern string) int {
	const maxRepetitions = 1000 // package regexp rejects more

	product := 1
	for _, m := range repetitionCount.FindAllStringSubmatch(pattern, -1) {
		count, _ := strconv.Atoi(m[1])
		product = min(product*max(count, 1), maxRepetitions)
	}
	return product
}

func measureDepth(node parser.Node) (depth int) {
	for child := range parser.ChildrenIter(node) {
		depth = max(depth, 1+measureDepth(child))
	}
	return depth
}
