package regexprefix

import (
	"regexp"
	"strings"
	"testing"
)

func TestExplainFindsLongestPrefix(t *testing.T) {
	f := func(finder *Finder, text, prefix, rest string) {
		t.Helper()
		got := finder.Explain([]byte(text))
		if want := Describe(prefix, []byte(rest)); got != want {
			t.Errorf("got %s\nwant %s", got, want)
		}
	}

	f(New(`"(?P<m>\w+) (?P<p>\S+)" (\d+)`), `a "GET /c HTTP" 200`, `"(?P<m>\w+) (?P<p>\S+)`, ` HTTP" 200`)
	f(New(`^(GET|POST) /\d`), "POST /a", `^(GET|POST) /`, "a")
	f(New(`^(abcdef)?x{2,3}y`), "xxz", `^(abcdef)?x{2,3}`, "z")
	f(New(`(?i)[]()[:digit:]]\(\p{Greek}é!`), "1(αÉ?", `(?i)[]()[:digit:]]\(\p{Greek}é`, "?")
	f(New(`abc|xyz`), "abd", "ab", "d")
	f(New(`abc|xyz`), "a xy!", "abc|xy", "!")
	f(New(`^(?:foo=(?P<a>\d+) bar|baz=(?P<b>\d+) qux)$`), "baz=12 quux",
		`^(?:foo=(?P<a>\d+) bar|baz=(?P<b>\d+) qu`, "ux")
	f(New(`^(a|b(cd|ef)g)`), "bex", `^(a|b(cd|e`, "x")
	f(New(`^(ab=\d,)+?$`), "ab=x", `^(ab=`, "x")
	f(New(`(?i)abc|xyz`), "XY!", "(?i)abc|xy", "!")
	f(New(`^a(b|c)`), "ad", "^a", "d")
	f(New(`x`), "abc", "", "abc")
	f(NewAnchored(`(prod-.*)`), "production", "(prod", "uction")
	f(NewAnchored(`prod`), "production", "prod", "uction")
	f(NewAnchored(`prod`), "a-prod", "", "a-prod")
}

func FuzzPrefixIsPartOfExpression(f *testing.F) {
	f.Add(`^(?:foo=(?P<a>\d+) bar|baz)$`, "foo=1 b")
	f.Add(`(?i)[]()[:digit:]]\(\p{Greek}\Q(|\E{2,3}?`, "1(α")
	f.Fuzz(func(t *testing.T, expr, text string) {
		if _, err := regexp.Compile(expr); err != nil {
			return
		}

		for _, finder := range []*Finder{New(expr), NewAnchored(expr)} {
			m := searchAlternatives(finder.alternatives(), []byte(text))
			if !strings.HasPrefix(expr, m.prefix) || m.end > len(text) {
				t.Errorf("got %+v", m)
			}
		}
	})
}
