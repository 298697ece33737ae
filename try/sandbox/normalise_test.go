package sandbox

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestCompareIgnoresOnlyOrderAndSpelling(t *testing.T) {
	f := func(wantEqual bool, expected, actual string) {
		t.Helper()
		diff := (&Test{Output: &expected}).Compare(splitLines(actual))
		if isEqual := len(diff) == 0; isEqual != wantEqual {
			t.Errorf("%s and %s: got diff %q", expected, actual, diff)
		}
	}

	f(true, `m { b = "2" , a="},", }  5`, `m{a="},",b="2"} 5`)
	f(true, "n{} 1\nm 2", "m 2\nn 1")
	f(true, `{a="1", "m.x"} 5`, `{"m.x",a="1"} 5`)
	f(true, `{b="2",a="1"}`, `{a="1", b="2"}`)
	f(true, `2026-01-02T03:04:05Z {b="2",a="1"} metadata={d="",c="3"} x`,
		`2026-01-02T03:04:05Z {a="1", b="2"} metadata={c="3", d=""} x`)
	f(true, `span kind = 2  attributes.a b="x y" name="n"`, `span name="n" attributes.a b="x y" kind=2`)
	f(true, `m{a="1"} 12345678901`, `m{a="1"} 1.2345678901e+10`)
	f(true, "a 1.0\nb nan\nc Inf\nd -0", "a 1\nb NaN\nc +Inf\nd 0")
	f(true, `{a="1", __name__="m"} 1.0`, `m{a="1"} 1`)
	f(true, `{"m", "a"="1"} 1`, `m{a="1"} 1`)
	f(true, `{__name__="m.x"} 1e0`, `{"m.x"} 1`)
	f(true, "{c=\"1\"}\n{a=\"2\"}", "{a=\"2\"}\n{c=\"1\"}")
	f(true, `metric name="m" asDouble=1.50 sum=1e3`, `metric name="m" asDouble=1.5 sum=1000`)
	f(true, `m{a=""} 1`, `m 1`)
	f(true, `m{le="1",quantile="0.50"} 1`, `m{le="1.0",quantile="0.5"} 1`)
	f(true, `2026-01-02T03:04:05.120Z {} x`, `2026-01-02T03:04:05.12Z {} x`)

	f(false, `m{le="1"} 1`, `m{le="10.0"} 1`)
	f(false, `2026-01-02T03:04:05.012Z {} x`, `2026-01-02T03:04:05.12Z {} x`)
	f(false, `m 12345678902`, `m 1.2345678901e+10`)
	f(false, `m -Inf`, `m +Inf`)
	f(false, `m{a="1.0"} 1`, `m{a="1"} 1`)
	f(false, `m{__name__="n"} 1`, `m 1`)
	f(false, `{a="1"} 1.0`, `{a="1"} 1`)
	f(false, "{}\n{} x", "{} x\n{}")
	f(false, `span attributes.n=9007199254740993`, `span attributes.n=9007199254740992`)
	f(false, `log body="1.0"`, `log body="1"`)
	f(false, `m{a="2",b="1"} 5`, `m{a="1",b="2"} 5`)
	f(false, `m{a="1"} 5`, `m{a="1"} 6`)
	f(false, `{a="x y"}`, `{a="x  y"}`)
	f(false, `{} {b="2",a="1"}`, `{} {a="1",b="2"}`)
	f(false, `{} x`, `{}  x`)
	f(false, "{} x\n{} y", "{} y\n{} x")
}

func TestDiffShowsOnlyRealDifferences(t *testing.T) {
	expected := "{b=\"2\",a=\"1\"} x\n{b=\"3\",a=\"1\"} y"
	got := (&Test{Output: &expected}).Compare([]string{`{a="1", b="2"} x`, `{a="1", b="2"} y`})

	want := []string{`  {a="1", b="2"} x`, `- {a="1", b="3"} y`, `+ {a="1", b="2"} y`}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestInputAcceptsTargetFiles(t *testing.T) {
	for _, text := range []string{
		`[{"targets": ["a:80", "b:80"], "labels": {"v": "1.10"}}, {"labels": {}}]`,
		"# hosts\n- targets: [a:80, b:80]\n  labels: {v: 1.10}\n",
		`[{"__address__": "a:80", "v": "1.10"}, {"__address__": "b:80", "v": "1.10"}]`,
	} {
		got, err := parseLabelSets(Input{Text: text})
		if fmt.Sprint(got) != `[{__address__="a:80", v="1.10"} {__address__="b:80", v="1.10"}]` {
			t.Errorf("%s: got %v, %v", text, got, err)
		}
	}
}

// The lines that a diff shows can be pasted into a test, which then passes.
func FuzzNormalisedOutputIsAccepted(f *testing.F) {
	f.Add(`m { b = "2" , le="1.0", }  5e0`)
	f.Add(`2026-01-02T03:04:05.10Z {b="2",a="1"} metadata={d="",c="3"} x`)
	f.Add(`span kind = 2  attributes.a b="x y" name="n"`)
	f.Add("\r ")
	f.Add("A{}00\v")
	f.Add("{\v,}0")
	f.Add("A{0 0}0\nA 0")
	f.Add("span 0A=\v 0=0")
	f.Fuzz(func(t *testing.T, output string) {
		lines := splitLines(output)
		expected := strings.Join(normaliseOutput(lines), "\n")

		if diff := (&Test{Output: &expected}).Compare(lines); len(diff) > 0 {
			t.Errorf("got diff %q", diff)
		}
	})
}
