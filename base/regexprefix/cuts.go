package regexprefix

import (
	"regexp"
	"slices"
	"strings"
	"sync"
)

// A cut is the end of a prefix: the place after a character, class or group, and its quantifier.
type cut struct {
	prefix       string
	compile      func() (*regexp.Regexp, error)
	alternatives []branch // of the group that ends here
}

// A branch lists the cuts of one alternative, without those inside its groups.
type branch []cut

var (
	token = regexp.MustCompile(`(?s)` + strings.Join([]string{
		`\\Q.*?(?:\\E|$)|\\[pPx]\{[^}]*\}|\\x..|\\[pP].|\\[0-7]{1,3}|\\.`, // escapes
		`\[\^?\]?(?:\[:\^?\w+:\]|\\.|[^\]])*\]`,                           // classes
		`\(\?P?<\w+>|\(\?[a-zA-Z-]*[:)]`,                                  // groups and flags
		`\{\d+(?:,\d*)?\}`,
		`.`,
	}, "|"))
	quantifier = regexp.MustCompile(`^(?:[*+?]|\{\d+(?:,\d*)?\})`)
)

// A parser finds the cuts of a valid expression.
type parser struct {
	expr   string
	tokens []string // from offset on
	offset int
}

// parseExpression returns the alternatives of expr. The opening begins a group around it.
func parseExpression(opening, expr string) []branch {
	p := parser{expr: expr, tokens: token.FindAllString(expr, -1)}
	return p.parseAlternatives([]string{opening}, 1)
}

// readToken returns "" at the end of the expression.
func (p *parser) readToken() string {
	if len(p.tokens) == 0 {
		return ""
	}

	text := p.tokens[0]
	p.tokens = p.tokens[1:]
	p.offset += len(text)
	return text
}

// parseAlternatives reads the rest of a group. The parts of head lead to the group, without the
// earlier alternatives of the groups that are open, and depth is the number of those groups.
func (p *parser) parseAlternatives(head []string, depth int) (list []branch) {
	for {
		b, flags := p.parseBranch(head, depth)
		list = append(list, b)
		if p.readToken() != "|" {
			return list
		}

		// Flags such as (?i) also apply to the later alternatives.
		head = slices.Concat(head, flags)
	}
}

func (p *parser) parseBranch(head []string, depth int) (b branch, flags []string) {
	start := p.offset
	for len(p.tokens) > 0 && p.tokens[0] != "|" && p.tokens[0] != ")" {
		text := p.readToken()
		if text[0] == '(' && strings.HasSuffix(text, ")") {
			flags = append(flags, text)
			continue
		}

		var c cut
		if text[0] == '(' {
			c.alternatives = p.parseAlternatives(append(slices.Clip(head), p.expr[start:p.offset]), depth+1)
		}
		for len(p.tokens) > 0 && quantifier.MatchString(p.tokens[0]) {
			p.readToken()
		}

		tail := p.expr[start:p.offset]
		c.prefix = p.expr[:p.offset]
		c.compile = sync.OnceValues(func() (*regexp.Regexp, error) {
			return regexp.Compile(strings.Join(head, "") + tail + strings.Repeat(")", depth))
		})
		b = append(b, c)
	}
	return b, flags
}
