package charset

import (
	"errors"
	"testing"
)

func TestLookAlikesAreNamedWithTheirPlace(t *testing.T) {
	f := func(text string, isYAML bool, parserError, want string) {
		t.Helper()
		if got := FindLookAlike([]byte(text), isYAML, errors.New(parserError)); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
	f("a:\n\tb: 1\n", true, "line 2: bad", "line 2, column 1 has a tab; indent YAML with spaces")
	f("a:\n  b:\u00a01\n  c: 2\n", true, "line 3: bad", "line 2, column 5 has a no-break space (U+00A0); write a space")
	f("[\n\t{“a”: 1}]", false, "line 2 is bad", `line 2, column 3 has a curly quote (U+201C); write "`)
	f("a\u200b: 1\n", true, "unknown field", "line 1, column 2 has an invisible character (U+200B); remove it")
	f("a: \"x – y\" # “z”\nb: größe\n", true, "line 1: bad", "")
	f("```yaml\na: 1\n```\n", true, "bad", "line 1, column 1 has the character ` of a Markdown code fence; remove the lines with ```")
	f("a: x – y\n\n\n\n\nb: [\n", true, "line 6: bad", "")
}

func TestAForeignLetterInAQuotedWordIsNamed(t *testing.T) {
	f := func(message, want string) {
		t.Helper()
		if got := ExplainError(nil, true, errors.New(message)).Error(); got != message+want {
			t.Errorf("got %q, want the suffix %q", got, want)
		}
	}
	f("field t\u0430rgets not found", "; t\u0430rgets has the Cyrillic letter \u0430 (U+0430)")
	f("field \u0446\u0435\u043b\u0438 not found", "")
}
