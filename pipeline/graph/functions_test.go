package graph

import (
	"reflect"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/alloytypes"
	"github.com/grafana/alloy/syntax/parser"
)

func TestFormatTakesTheTextOfAContent(t *testing.T) {
	f := func(function string, isSecret bool, want any) {
		t.Helper()
		expr, err := parser.ParseExpression(function + `("shop:%s:%d", content, 7)`)
		if err != nil {
			t.Fatal(err)
		}

		got, ds := Value(expr, Vars{"content": alloytypes.OptionalSecret{Value: "jam", IsSecret: isSecret}})
		if got != want || len(ds) > 0 {
			t.Errorf("got %#v, %v; want %#v", got, ds, want)
		}
	}
	f("string.format", false, "shop:jam:7")
	f("string.format", true, alloytypes.Secret("shop:jam:7"))
	f("format", false, "shop:jam:7")
}

func TestFilesAsPeopleSaveThemAreExplainedBriefly(t *testing.T) {
	f := func(source, want string) {
		t.Helper()
		_, ds := ParseFile("a", []byte(source))

		var text strings.Builder
		err := Render(&text, map[string][]byte{"a": []byte(source)}, ds)
		if err != nil || !strings.Contains(text.String(), want) || text.Len() > 1000 {
			t.Errorf("%.40q: got %.1000s, %v; want %s", source, text.String(), err, want)
		}
	}
	f("// logs\rloki.echo \"a\" { }\r", "a:1:8: the lines of the file end in a carriage return")
	f("a {\n\u00a0b = 1\n}\n", "a:2:1: this is a no-break space (U+00A0); write a space")
	f("a {\n b\u200b = 1\n}\n", "this is an invisible character (U+200B); remove it")
	f("```yaml\na: 1\n```\n", "a:1:1: this is a Markdown code fence")
	f(strings.Repeat("\xff", 1<<20), "not UTF-8")
}

func TestDecodersNameLookAlikes(t *testing.T) {
	f := func(function, source, want string) {
		t.Helper()
		expr, err := parser.ParseExpression(function + "(source)")
		if err != nil {
			t.Fatal(err)
		}

		if _, ds := Value(expr, Vars{"source": source}); len(ds) == 0 || !strings.Contains(ds.Error(), want) {
			t.Errorf("%s(%q): got %v; want %s", function, source, ds, want)
		}
	}
	f("encoding.from_json", `{“a”: 1}`, "line 1, column 2 has a curly quote")
	f("encoding.from_yaml", "a:\n\tb: 1", "line 2, column 1 has a tab")
}

func TestAForeignLetterInANameIsNamed(t *testing.T) {
	const want = "; it has the Cyrillic letter \u0430 (U+0430); did you mean \"forward_to\"?"
	if got := didYouMean("forw\u0430rd_to", []string{"forward_to"}); got != want {
		t.Errorf("got %s; want %s", got, want)
	}
}

func TestDatesAndKeysOfYAMLAreText(t *testing.T) {
	f := func(source string, want any) {
		t.Helper()
		expr, err := parser.ParseExpression("encoding.from_yaml(source)")
		if err != nil {
			t.Fatal(err)
		}

		if got, ds := Value(expr, Vars{"source": source}); len(ds) > 0 || !reflect.DeepEqual(got, want) {
			t.Errorf("%q: got %#v, %v; want %#v", source, got, ds, want)
		}
	}
	f("installed: 2024-03-01", map[string]any{"installed": "2024-03-01"})
	f("[2024-03-01 10:00:00, true]", []any{"2024-03-01 10:00:00", true})
	f("{200: a, true: b}", map[string]any{"200": "a", "true": "b"})
	f("[&x {a: b}, {<<: *x}]", []any{map[string]any{"a": "b"}, map[string]any{"a": "b"}})
	f("", nil)
}
