package rulesync

import (
	"fmt"
	"slices"
	"strings"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

// A Language is the query language of a ruler.
type Language uint8

// Languages.
const (
	PromQL Language = iota
	LogQL
)

// A Matcher is set in each selector of an expression.
type Matcher struct {
	Name      string
	Type      labels.MatchType
	Value     string
	FromLabel string // the object label that supplies the value; "" uses Value
}

// promql enables all experimental syntax, and leaves it to the ruler to reject unsupported
// features.
var promql = parser.NewParser(parser.Options{
	EnableExperimentalFunctions:  true,
	ExperimentalDurationExpr:     true,
	EnableExtendedRangeSelectors: true,
	EnableBinopFillModifiers:     true,
})

// injectMatchers sets the matchers in each selector of expr. objectLabels supplies the values for
// Matcher.FromLabel.
func (l Language) injectMatchers(expr string, matchers []Matcher, objectLabels map[string]string) (string, error) {
	var add []*labels.Matcher
	for _, m := range matchers {
		value, known := m.Value, true
		if m.FromLabel != "" {
			value, known = objectLabels[m.FromLabel]
		}
		if !known {
			return "", fmt.Errorf("the object has no label %q, from which extra_query_matchers take the value of %s",
				m.FromLabel, m.Name)
		}

		matcher, err := labels.NewMatcher(m.Type, m.Name, value)
		if err != nil {
			return "", fmt.Errorf("matcher %s: %w", m.Name, err)
		}
		add = append(add, matcher)
	}

	if len(add) == 0 {
		return expr, nil
	}
	if l == LogQL {
		return injectLogQLMatchers(expr, add)
	}

	parsed, err := promql.ParseExpr(expr)
	if err != nil {
		return "", err
	}
	parser.Inspect(parsed, func(n parser.Node, _ []parser.Node) error {
		if s, ok := n.(*parser.VectorSelector); ok {
			s.LabelMatchers = slices.Concat(withoutNames(s.LabelMatchers, add), add)
		}
		return nil
	})
	return parsed.String(), nil
}

// withoutNames returns the matchers in list whose label name does not occur in others.
func withoutNames(list, others []*labels.Matcher) (kept []*labels.Matcher) {
	for _, m := range list {
		if !slices.ContainsFunc(others, func(o *labels.Matcher) bool { return o.Name == m.Name }) {
			kept = append(kept, m)
		}
	}
	return kept
}

// equal reports whether two expressions are equal apart from formatting.
func (l Language) equal(a, b string) bool {
	if a == b {
		return true
	}
	if l == LogQL {
		return strings.Join(strings.Fields(a), " ") == strings.Join(strings.Fields(b), " ")
	}

	x, errX := promql.ParseExpr(a)
	y, errY := promql.ParseExpr(b)
	return errX == nil && errY == nil && x.String() == y.String()
}

// injectLogQLMatchers sets matchers in the stream selectors of a LogQL expression. A selector is
// any text in braces outside strings and comments. The ruler validates the rest of the expression.
func injectLogQLMatchers(expr string, add []*labels.Matcher) (string, error) {
	var out strings.Builder
	rest := expr
	for {
		open := indexUnquoted(rest, "{")
		if open < 0 {
			out.WriteString(rest)
			return out.String(), nil
		}
		end := indexUnquoted(rest[open+1:], "}")
		if end < 0 {
			return "", fmt.Errorf("a stream selector does not end: %s", expr)
		}

		var kept []string
		for m := range splitMatchers(rest[open+1 : open+1+end]) {
			name := strings.TrimSpace(m)
			if i := strings.IndexAny(name, "=!~ \t"); i >= 0 {
				name = name[:i]
			}
			if name != "" && !slices.ContainsFunc(add, func(o *labels.Matcher) bool { return o.Name == name }) {
				kept = append(kept, strings.TrimSpace(m))
			}
		}
		for _, m := range add {
			kept = append(kept, m.String())
		}

		out.WriteString(rest[:open] + "{" + strings.Join(kept, ", ") + "}")
		rest = rest[open+1+end+1:]
	}
}

// indexUnquoted returns the index of the first of chars outside strings and comments, or -1.
func indexUnquoted(text, chars string) int {
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case strings.IndexByte(chars, c) >= 0:
			return i
		case c == '"', c == '`', c == '\'':
			i = endOfString(text, i)
		case c == '#':
			n := strings.IndexByte(text[i:], '\n')
			if n < 0 {
				return -1
			}
			i += n
		}
	}
	return -1
}

// endOfString returns the index of the closing quote of the string that starts at i.
func endOfString(text string, i int) int {
	quote := text[i]
	for i++; i < len(text) && text[i] != quote; i++ {
		if text[i] == '\\' && quote != '`' {
			i++
		}
	}
	return i
}

// splitMatchers splits text at the commas outside strings.
func splitMatchers(text string) func(yield func(string) bool) {
	return func(yield func(string) bool) {
		for {
			i := indexUnquoted(text, ",")
			if i < 0 {
				yield(text)
				return
			}
			if !yield(text[:i]) {
				return
			}
			text = text[i+1:]
		}
	}
}
