package secretfilter

import (
	"bytes"
	"math"
	"math/bits"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// The code in rules*.go finds secrets in lines, by the rules of gitleaks.
//
//	line ─► keywords ─► rules that have one ─► scout ─► spans ─► regular expression ─► secret?
//	        all at once                        where?            entropy, allowlists
//
// Nearly every line ends at the second or third step. A rule is compiled when a line first
// has one of its keywords.
//
// Differences from gitleaks: the comment "gitleaks:allow" is ignored, because the author of a line
// could add it; rules that are bound to file names are skipped; encoded text is not decoded; and a
// rule that requires other rules finds secrets without them.

// A RuleSet holds rules that are evaluated together. It is safe for concurrent use.
type RuleSet struct {
	rules    []*rule
	allow    []*allowlist // for all rules
	keywords *wordMatcher
	always   []uint64 // rules without keywords, as bits
}

// A rule is a regular expression with conditions.
type rule struct {
	id      string
	group   int // that is the secret; 0: the first that is not empty
	entropy float64
	allow   []*allowlist
	expr    func() *expression
}

// An expression is compiled when it is first needed.
type expression struct {
	re    *regexp.Regexp
	scout *scout
}

func newSet(f *configFile) (*RuleSet, error) {
	s := &RuleSet{}
	var list []string
	var ids []int
	for _, b := range f.Rules {
		if b.Path != "" || b.SkipReport {
			continue
		}

		r := &rule{id: b.ID, group: b.SecretGroup, entropy: b.Entropy, expr: compileLazily(b.Regex)}
		for _, a := range b.Allowlists {
			r.allow = append(r.allow, newAllowlist(a))
		}
		for _, a := range f.Allowlists {
			if slices.Contains(a.TargetRules, b.ID) {
				r.allow = append(r.allow, newAllowlist(a))
			}
		}

		n := len(s.rules)
		if n%64 == 0 {
			s.always = append(s.always, 0)
		}
		if len(b.Keywords) == 0 {
			s.always[n/64] |= 1 << (n % 64)
		}
		for _, word := range b.Keywords {
			list = append(list, word)
			ids = append(ids, n)
		}
		s.rules = append(s.rules, r)
	}

	for _, a := range f.Allowlists {
		if len(a.TargetRules) == 0 {
			s.allow = append(s.allow, newAllowlist(a))
		}
	}
	s.keywords = newWordMatcher(list, ids)
	return s, nil
}

// compileLazily returns a function that compiles expr on its first call.
func compileLazily(expr string) func() *expression {
	return sync.OnceValue(func() *expression {
		sc, err := newScout(expr)
		if err != nil {
			panic("BUG: " + err.Error()) // validated at load
		}
		return &expression{re: regexp.MustCompile(expr), scout: sc}
	})
}

// A Finding is a secret in a text.
type Finding struct {
	Rule     string
	From, To int
}

// Find appends the secrets in text to dst. It polls isExpired, and stops and returns false once
// that is true.
func (s *RuleSet) Find(dst []Finding, text []byte, isExpired func() bool) ([]Finding, bool) {
	first := len(dst)
	found := slices.Clone(s.always)
	s.keywords.findMatches(text, found)

	for i, set := range found {
		for ; set != 0; set &= set - 1 {
			r := s.rules[i*64+bits.TrailingZeros64(set)]
			var ok bool
			if dst, ok = s.applyRule(r, dst, text, isExpired); !ok {
				return dst, false
			}
		}
	}
	return dropGenericDuplicates(dst, first, text), true
}

// applyRule appends the findings of one rule. It returns false after a timeout.
func (s *RuleSet) applyRule(r *rule, dst []Finding, text []byte, isExpired func() bool) ([]Finding, bool) {
	expr := r.expr()
	for _, span := range expr.scout.Spans(nil, text) {
		if isExpired() {
			return dst, false
		}

		for _, at := range expr.re.FindAllSubmatchIndex(text[span.From:span.To], -1) {
			m := match{text: text}
			m.from, m.to = trimNewlines(text, span.From+at[0], span.From+at[1])
			from, to := r.locateSecret(at)
			m.secretFrom, m.secretTo = trimNewlines(text, span.From+from, span.From+to)
			if r.isSecret(&m) && !anyAllows(s.allow, &m) {
				dst = append(dst, Finding{r.id, m.secretFrom, m.secretTo})
			}
		}
	}
	return dst, !isExpired()
}

// trimNewlines narrows a range of text to exclude leading and trailing newlines.
func trimNewlines(text []byte, from, to int) (int, int) {
	for from < to && text[from] == '\n' {
		from++
	}
	for from < to && text[to-1] == '\n' {
		to--
	}
	return from, to
}

// locateSecret returns where the secret is in a match.
func (r *rule) locateSecret(at []int) (from, to int) {
	if r.group > 0 {
		return max(at[2*r.group], 0), max(at[2*r.group+1], 0)
	}
	for i := 2; i < len(at); i += 2 {
		if at[i] < at[i+1] {
			return at[i], at[i+1]
		}
	}
	return at[0], at[1]
}

// A match is the range of a match in text, and of the secret within it.
type match struct {
	text                 []byte
	from, to             int
	secretFrom, secretTo int
}

func (m *match) secret() []byte { return m.text[m.secretFrom:m.secretTo] }

// enclosingLines returns the lines of the text that contain the match.
func (m *match) enclosingLines() []byte {
	from := bytes.LastIndexByte(m.text[:m.from], '\n') + 1
	if end := bytes.IndexByte(m.text[m.to:], '\n'); end >= 0 {
		return m.text[from : m.to+end]
	}
	return m.text[from:]
}

// isSecret reports whether a match is a secret.
func (r *rule) isSecret(m *match) bool {
	secret := m.secret()
	if len(secret) == 0 {
		return false
	}

	hasEntropy := r.entropy == 0 || shannonEntropy(secret) > r.entropy
	return hasEntropy && !anyAllows(r.allow, m)
}

// shannonEntropy returns the entropy of text in bits per byte.
func shannonEntropy(text []byte) (sum float64) {
	var counts [256]int
	for _, c := range text {
		counts[c]++
	}

	for _, n := range counts {
		if n > 0 {
			share := float64(n) / float64(len(text))
			sum -= share * math.Log2(share)
		}
	}
	return sum
}

// dropGenericDuplicates removes from list[first:] the findings of generic rules that are part of a
// secret found by a specific rule.
func dropGenericDuplicates(list []Finding, first int, text []byte) []Finding {
	generic := func(f Finding) bool { return strings.Contains(strings.ToLower(f.Rule), "generic") }

	out := list[:first]
	all := slices.Clone(list[first:])
	for _, f := range all {
		covers := func(g Finding) bool {
			return !generic(g) && bytes.Contains(text[g.From:g.To], text[f.From:f.To])
		}
		if generic(f) && slices.ContainsFunc(all, covers) {
			continue
		}
		out = append(out, f)
	}
	return out
}
