package manual

import (
	"html"
	"math/rand/v2"
	"regexp"
	"strings"
	"testing"
)

var highlightSpan = regexp.MustCompile(`<span class="syntax-(\w+)">([^<]*)</span>`)

func TestTokensAreColoured(t *testing.T) {
	f := func(source, want string) {
		t.Helper()
		got := html.UnescapeString(highlightSpan.ReplaceAllString(Highlight(source), "$1($2)"))
		if got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	f("a.b \"c\" {\n  d = [1, true, e.f] // g\n}", "block(a.b) string(\"c\") {\n  name(d) = [literal(1), literal(true), e.f] comment(// g)\n}")
	f("rule { a = `x\r\ny` }", "block(rule) { name(a) = string(`x\r\ny`) }")
	f(`a = "cut // short`, `name(a) = string("cut // short)`)
	f("", "")
}

func TestAnyTextIsKeptAndEscaped(t *testing.T) {
	parts := []string{"a", ".", " ", "\n", "\r", `"`, "`", "'", "//", "/*", "*/", "<b>", "&", "{", "=", "1", "é", "\xff", "\ufeff", `\`, "\x00"}
	random := rand.New(rand.NewPCG(1, 2))
	for range 20_000 {
		source := ""
		for range random.IntN(12) {
			source += parts[random.IntN(len(parts))]
		}
		checkKeptAndEscaped(t, source)
	}
}

func FuzzTextIsKeptAndEscaped(f *testing.F) {
	f.Add("a.b \"<c>\" {\n  d = [1, `&`] /* e */\n}")
	f.Fuzz(checkKeptAndEscaped)
}

func checkKeptAndEscaped(t *testing.T, source string) {
	text := highlightSpan.ReplaceAllString(Highlight(source), "$2")
	if strings.ContainsAny(text, `<>"`) || html.UnescapeString(text) != source {
		t.Fatalf("%q becomes %q", source, Highlight(source))
	}
}
