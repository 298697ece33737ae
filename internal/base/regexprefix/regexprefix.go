// Package regexprefix explains why a regular expression does not match a text: it finds the longest
// prefix of the expression that does.
//
// Invariant: a text that matches a prefix also matches all shorter ones, which allows a binary
// search. A prefix therefore never ends before a quantifier, nor inside a group that has
// alternatives or a quantifier.
package regexprefix

import (
	"fmt"
	"regexp"
	"sort"
	"strings"
	"sync"
)

// A Finder holds the prefixes of an expression, which it compiles on demand. It is safe for
// concurrent use.
type Finder struct{ prefixes func() []prefix }

type prefix struct {
	text    string
	compile func() (*regexp.Regexp, error)
}

// New returns a Finder for a valid expression that may match anywhere in a text.
func New(expr string) *Finder { return newFinder("(?:", expr) }

// NewAnchored returns a Finder for a valid expression that must match a whole text, as in a
// relabelling rule.
func NewAnchored(expr string) *Finder { return newFinder("^(?s:", expr) }

func newFinder(opening, expr string) *Finder {
	return &Finder{sync.OnceValue(func() (list []prefix) {
		for _, c := range listCuts(expr) {
			compile := func() (*regexp.Regexp, error) {
				return regexp.Compile(opening + expr[:c.end] + strings.Repeat(")", c.depth+1))
			}
			list = append(list, prefix{expr[:c.end], sync.OnceValues(compile)})
		}
		return list
	})}
}

// Explain describes how far the expression matches text.
func (f *Finder) Explain(text []byte) string {
	prefixes := f.prefixes()
	n := sort.Search(len(prefixes), func(i int) bool { return prefixes[i].find(text) == nil })
	if n == 0 {
		return Describe("", text)
	}

	longest := prefixes[n-1]
	return Describe(longest.text, text[longest.find(text)[1]:])
}

func (p prefix) find(text []byte) []int {
	re, err := p.compile()
	if err != nil {
		return nil
	}
	return re.FindIndex(text)
}

// Describe returns the text for a miss, given the prefix that matches and the text after its match.
func Describe(prefix string, rest []byte) string {
	switch {
	case prefix == "":
		return "does not match " + quoteStart(rest)
	case len(rest) == 0:
		return fmt.Sprintf("does not match; the longest prefix that does is `%s`, at the end of the text", prefix)
	}
	return fmt.Sprintf("does not match; the longest prefix that does is `%s`, before %s", prefix, quoteStart(rest))
}

// quoteStart quotes text, or its first words. It does not cut a word, because a part of a secret
// would not be masked.
func quoteStart(text []byte) string {
	const shownBytes = 40
	for i := shownBytes; i < len(text); i++ {
		if text[i] == ' ' {
			return fmt.Sprintf("%q…", text[:i])
		}
	}
	return fmt.Sprintf("%q", text)
}
