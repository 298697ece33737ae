// Package regexprefix explains why a regular expression does not match a text: it finds the longest
// prefix of the expression that does.
//
// Invariant: a text that matches a prefix also matches the shorter ones of the same alternative, which
// allows a binary search. If the search ends before a group, it continues in each alternative of that group.
package regexprefix

import (
	"fmt"
	"sort"
	"sync"
)

// A Finder holds the prefixes of an expression, which it compiles on demand. It is safe for
// concurrent use.
type Finder struct{ alternatives func() []branch }

// New returns a Finder for a valid expression that may match anywhere in a text.
func New(expr string) *Finder { return newFinder("(?:", expr) }

// NewAnchored returns a Finder for a valid expression that must match a whole text, as in a
// relabelling rule.
func NewAnchored(expr string) *Finder { return newFinder("^(?s:", expr) }

func newFinder(opening, expr string) *Finder {
	return &Finder{sync.OnceValue(func() []branch { return parseExpression(opening, expr) })}
}

// Explain describes how far the expression matches text.
func (f *Finder) Explain(text []byte) string {
	longest := searchAlternatives(f.alternatives(), text)
	return Describe(longest.prefix, text[longest.end:])
}

// A match is a prefix and the part of the text that it matches. The zero value is no match.
type match struct {
	prefix     string
	start, end int
}

// maxAlternatives limits the cost of a search, which compiles prefixes of each alternative. A longer
// list, such as one of metric names, matches as a whole or not at all.
const maxAlternatives = 16

// searchAlternatives returns the prefix that matches the most text.
func searchAlternatives(list []branch, text []byte) (longest match) {
	if len(list) > maxAlternatives {
		return match{}
	}

	for _, b := range list {
		m := b.search(text)
		if longest.prefix == "" || m.end-m.start > longest.end-longest.start {
			longest = m
		}
	}
	return longest
}

// search returns the longest prefix that ends in b and matches text.
func (b branch) search(text []byte) match {
	n := sort.Search(len(b), func(i int) bool { return b[i].find(text) == nil })
	if n < len(b) {
		if inner := searchAlternatives(b[n].alternatives, text); inner.prefix != "" {
			return inner
		}
	}
	if n == 0 {
		return match{}
	}

	at := b[n-1].find(text)
	return match{b[n-1].prefix, at[0], at[1]}
}

func (c cut) find(text []byte) []int {
	re, err := c.compile()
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
