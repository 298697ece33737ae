package linematch

import (
	"strings"
	"testing"
	"unicode"
	"unicode/utf8"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/promql/parser"
)

func TestSelectorMatches(t *testing.T) {
	f := func(selector, line string, want bool) {
		t.Helper()
		s, err := ParseSelector(selector)
		if err != nil {
			t.Fatal(err)
		}
		lset := labels.FromStrings("job", "shop", "env", "dev")
		if got := s.Labels(lset) && s.Line([]byte(line)); got != want {
			t.Errorf("%s on %q: %v", selector, line, got)
		}
	}
	f(`{job="shop"}`, "x", true)
	f(`{job="sho"}`, "x", false)
	f(`{job=~"sh"}`, "x", false)
	f(`{job=~"sh.*", env!="prod"}`, "x", true)
	f(`{missing=""}`, "x", true)
	f(`{missing!~".+"}`, "x", true)
	f(` { job = "shop" } |= "er" != "warn" `, "an error", true)
	f(`{job="shop"} |= "er" != "warn"`, "an error, warn", false)
	f(`{job="shop"} |~ "e(r+)or" !~ "^x"`, "an error", true)
	f(`{job="shop"}|~"^error"`, "an error", false)
	f("{job=`shop`} |= `a\"b`", `a"b`, true)
}

func TestInvalidSelectorsAreRejected(t *testing.T) {
	f := func(selector, want string) {
		t.Helper()
		if _, err := ParseSelector(selector); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s gives %v; want %q", selector, err, want)
		}
	}
	f(``, "braces")
	f(`job="x"`, "braces")
	f(`{}`, "{} has no matcher")
	f(`{job="x",}`, `"}" is not a label`)
	f(`{a.b="x"}`, `after a there is`)
	f(`{job='x'}`, "double quotes")
	f(`{job="x"`, "after the value of job there is the end")
	f(`{job=~"("}`, "missing closing )")
	f(`{job="x"} |~ "("`, "missing closing )")
	f(`{job="x"} | json`, "does not filter lines")
	f(`{job="x"} |=`, "double quotes")
}

// replaceUnicodeSpace replaces the white space that only divvy accepts between tokens.
func replaceUnicodeSpace(r rune) rune {
	if unicode.IsSpace(r) && !strings.ContainsRune("\t\n\r", r) {
		return ' '
	}
	return r
}

// Label matchers are parsed as in PromQL.
func FuzzLabelsMatchPromQL(f *testing.F) {
	for _, text := range []string{`{a="b"}`, `{a="b",c=~"x|y" , d!="\n\u00e9"}`, "{a!~`x`}", `{a="\xff"}`, `{a=~"("}`, "{a\f=\"b\"}", "{a=`\r`}"} {
		f.Add(text)
	}
	p := parser.NewParser(parser.Options{})
	f.Fuzz(func(t *testing.T, text string) {
		s, err := ParseSelector(text)
		if err != nil || len(s.lines) > 0 || !utf8.ValidString(text) {
			return
		}
		want, err := p.ParseMetricSelector(text)
		if plain := strings.Map(replaceUnicodeSpace, text); err != nil && plain != text {
			if s, err = ParseSelector(plain); err != nil {
				t.Fatalf("%q is accepted, but not %q: %v", text, plain, err)
			}
			want, err = p.ParseMetricSelector(plain)
		}
		if err != nil {
			if strings.Contains(err.Error(), "at least one non-empty matcher") || strings.ContainsAny(text, "#") {
				return
			}
			t.Fatalf("%q is rejected by Prometheus: %v", text, err)
		}
		if len(want) != len(s.labels) {
			t.Fatalf("%q: %v; want %v", text, s.labels, want)
		}
		for i, m := range s.labels {
			if m.String() != want[i].String() {
				t.Errorf("%q: %v; want %v", text, m, want[i])
			}
		}
	})
}

func TestFilterWithInvalidUTF8NeedsNoExpression(t *testing.T) {
	s, err := ParseSelector(`{a="b"} |= "\xff"`)
	if err != nil {
		t.Fatal(err)
	}
	if expr := s.Needs(); expr != nil {
		t.Errorf("got %v; want nil", expr)
	}
}
