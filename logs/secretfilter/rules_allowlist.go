package secretfilter

import (
	"regexp"
	"strings"
	"sync"
)

// An allowlist describes matches that are not secrets.
type allowlist struct {
	requireAll bool   // all conditions have to hold, not one of them
	never      bool   // a required condition concerns files or commits, so it never holds
	target     string // the input of regexes: match, line, or "" for the secret
	regexes    func() []*regexp.Regexp
	stopWords  func() *wordMatcher // nil: none
	hasRegexes bool
}

func newAllowlist(b allowBlock) *allowlist {
	condition := strings.ToUpper(b.Condition)
	a := &allowlist{
		requireAll: condition == "AND" || condition == "&&",
		target:     b.RegexTarget,
		hasRegexes: len(b.Regexes) > 0,
	}
	a.never = a.requireAll && len(b.Commits)+len(b.Paths) > 0

	a.regexes = sync.OnceValue(func() (out []*regexp.Regexp) {
		for _, expr := range b.Regexes {
			out = append(out, regexp.MustCompile(expr))
		}
		return out
	})
	if len(b.StopWords) > 0 {
		a.stopWords = sync.OnceValue(func() *wordMatcher {
			return newWordMatcher(b.StopWords, make([]int, len(b.StopWords)))
		})
	}
	return a
}

// anyAllows reports whether any allowlist exempts m.
func anyAllows(list []*allowlist, m *match) bool {
	for _, a := range list {
		if a.allowsMatch(m) {
			return true
		}
	}
	return false
}

func (a *allowlist) allowsMatch(m *match) bool {
	if a.never {
		return false
	}

	if a.requireAll {
		if a.hasRegexes && !a.matchesRegex(m) {
			return false
		}
		return a.stopWords == nil || a.hasStopWord(m)
	}

	if a.stopWords != nil && a.hasStopWord(m) {
		return true
	}
	return a.hasRegexes && a.matchesRegex(m)
}

func (a *allowlist) hasStopWord(m *match) bool {
	var found [1]uint64
	a.stopWords().findMatches(m.secret(), found[:])
	return found[0] != 0
}

func (a *allowlist) matchesRegex(m *match) bool {
	text := m.secret()
	switch a.target {
	case "match":
		text = m.text[m.from:m.to]
	case "line":
		text = m.enclosingLines()
	}

	for _, re := range a.regexes() {
		if re.Match(text) {
			return true
		}
	}
	return false
}
