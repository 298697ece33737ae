package statements

import (
	"strings"
	"testing"
)

func TestBase64DecodeBecomesDecodeOutsideStrings(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		if got := ReplaceBase64Decode(text); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	f(`Base64Decode(body) == "a"`, `Decode(encoding = "base64", target = body) == "a"`)
	f(`Base64Decode (target=body)`, `Decode(encoding = "base64", target = body)`)
	f(`body == "\" Base64Decode(x)"`, `body == "\" Base64Decode(x)"`)
}

func TestSetIsGuardedWhereTheFunctionCannotBeReplaced(t *testing.T) {
	f := func(context, statement, want string) {
		t.Helper()
		if got := GuardSet(statement, context); got != want {
			t.Errorf("got %s; want %s", got, want)
		}
	}
	f("resource", `set(a["x"], b["),"])`, `set(a["x"], b["),"]) where b["),"] != nil`)
	f("Scope", `set(a, F(b, [c, d])) where e or f`, `set(a, F(b, [c, d])) where (e or f) and F(b, [c, d]) != nil`)
	f("", `set(value = b, target = resource.a)`, `set(value = b, target = resource.a) where b != nil`)

	keeps := func(context, statement string) { t.Helper(); f(context, statement, statement) }
	keeps("log", `set(resource.a, b)`)
	keeps("", `set(log.a, b)`)
	keeps("resource", `set(a, "text")`)
	keeps("resource", `set(a, b`)
	keeps("resource", `set(a, b) when c`)
	keeps("resource", `set_other(a, b)`)
}

// A guard only adds a condition: the call of set stays as it is.
func FuzzGuardSetKeepsTheCall(f *testing.F) {
	f.Add(`set(a["x"], F(b, [c, "),"])) where e or f`)
	f.Add(`set(value = b, target = resource.a)`)
	f.Fuzz(func(t *testing.T, statement string) {
		_, value, end := parseSet(statement)
		got := GuardSet(statement, "resource")

		isGuarded := strings.HasPrefix(got, statement[:end]+" where ") && strings.HasSuffix(got, value+" != nil")
		if got != statement && !isGuarded {
			t.Errorf("%q becomes %q", statement, got)
		}
	})
}
