package linematch

import (
	"regexp"
	"slices"
	"strings"
	"testing"
)

func TestLiteralsAreExtracted(t *testing.T) {
	f := func(expr, want string, exact bool) {
		t.Helper()
		r, err := Compile(expr)
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, lit := range r.literals {
			got = append(got, string(lit.text))
		}
		if strings.Join(got, "|") != want || r.exact != exact {
			t.Errorf("%s: literals %q, exact %v; want %s, %v", expr, got, r.exact, want, exact)
		}
	}
	f(`healthz|readyz|livez`, "healthz|readyz|livez", true)
	f(`.*debug.*`, "debug", true)
	f(`(?i)debug`, "debug", true)
	f(`(?i)password`, "word", false)
	f(`^GET /(a|bc) \d+`, "GET /", false)
	f(`status=(\d+) (error|failed)`, "status=", false)
	f(`^$`, "", false)
	f(`a*`, "", false)
	f(`foo|\d`, "", false)
	f("(?i)k", "", false)
}

// The results agree with package regexp.
func FuzzResultsMatchRegexp(f *testing.F) {
	for _, expr := range []string{
		`healthz|readyz|livez`, `(?i)debug|trace`, `^(\S+) (x|y)`, `a+b?c*`, `(ab){2,3}c`, `(?i)sky`, `\bfoo\b`, `x$`, "\ufffd", `(?s).*\n.*err`,
		`(?:ab|ac)d`, `[Ee]rror`, `()`, `a{0}b`,
	} {
		for _, text := range []string{"", "GET /healthz", "DeBuG x", "abab abcc", "S\u212aY", "a foo b", "\xff", "one\ntwo err", "Error: x"} {
			f.Add(expr, []byte(text))
		}
	}
	f.Fuzz(func(t *testing.T, expr string, text []byte) {
		r, err := Compile(expr)
		if err != nil {
			return
		}
		plain := regexp.MustCompile(expr)
		if got, want := r.Match(text), plain.Match(text); got != want {
			t.Errorf("%q on %q: match %v; want %v", expr, text, got, want)
		}
		if got, want := r.Find(text), plain.FindSubmatchIndex(text); !slices.Equal(got, want) {
			t.Errorf("%q on %q: found %v; want %v", expr, text, got, want)
		}
		if got, want := len(r.All(text)), len(plain.FindAllSubmatchIndex(text, -1)); got != want {
			t.Errorf("%q on %q: %d matches; want %d", expr, text, got, want)
		}
	})
}

func BenchmarkThreeWordsAbsent(b *testing.B) {
	r, _ := Compile(`healthz|readyz|livez`)
	line := []byte(strings.Repeat("GET /api/v1/orders 200 ", 9))
	for b.Loop() {
		r.Match(line)
	}
}
