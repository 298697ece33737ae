package manual

import (
	"strings"
	"testing"
	"unicode/utf8"
)

// renderSample renders Markdown as a part of the page "guide" of the sample manual.
func renderSample(markdown string, t Terminal) string {
	section := Section{Page: "guide", Markdown: strings.ReplaceAll(markdown, "´", "`")}
	return strings.TrimSuffix(newSampleManual().RenderText(section, t), "\n")
}

func TestTextFitsTheTerminal(t *testing.T) {
	f := func(width int, markdown, want string) {
		t.Helper()
		if got := renderSample(markdown, Terminal{Width: width}); got != want {
			t.Errorf("%q gives\n%s\nwant\n%s", markdown, got, want)
		}
	}

	f(20, "# One\n## ´two´\n#### Three", "One\n===\n\ntwo\n---\n\nThree\n~~~~~")
	f(12, "größer als\n**ein** ´a b´, unbreakable_word x", "größer als\nein `a b`,\nunbreakable_word\nx")
	f(10, "´´´\na {\n\tnot wrapped at all\n\n}\n´´´", "    a {\n      not wrapped at all\n\n    }")
	f(12, "- one two three\n  - four five six\n- seven", "- one two\n  three\n  - four\n    five six\n- seven")
	f(12, "9. one two three\n\n10. four\n\n    five", "9. one two\n   three\n\n10. four\n\n    five")
	f(10, "> one two three", "> one two\n> three")
	f(20, "a\n\n![ring](images/ring.png)\n\n<!-- note -->\n\nb \\* &lt;", "a\n\nb * <")

	table := "| name | size | note |\n|---|--:|---|\n| a | 1 | |\n| bb | 200 | one two three |"
	f(25, table, "name  size  note\na        1\nbb     200  one two three")
	f(20, table, "name: a\n  size: 1\n\nname: bb\n  size: 200\n  note: one two\n    three")
	f(20, "| | |\n|---|---|\n| a | b |", "a  b")
	f(20, "| | |\n|---|---|\n| a | b<br>c |", "a\n  b\n    c")
}

func TestLinksNameTheirTopic(t *testing.T) {
	f := func(markdown, want string) {
		t.Helper()
		if got := renderSample(markdown, Terminal{}); got != want {
			t.Errorf("%q gives %q; want %q", markdown, got, want)
		}
	}

	f("See [TLS](clustering.md#tls).", "See TLS (divvy doc clustering#tls).")
	f("[regex](reference/loki.process.md#stageregex)", "regex (divvy doc stage.regex)")
	f("[´loki.process´](reference/loki.process.md)", "`loki.process`")
	f("[all](reference/) [index](README.md)", "all (divvy doc reference) index (divvy doc)")
	f("[below](#b)\n## B", "below\n\nB\n-")
	f("[policy](../SECURITY.md)", "policy (SECURITY.md in the repository)")
	f("[deploy/mixin](../deploy/mixin)", "deploy/mixin")
	f("[site](https://example.org) <https://example.com>", "site (https://example.org) https://example.com")
}

func TestStylesReplaceMarkupAndHaveNoWidth(t *testing.T) {
	got := renderSample("## A b\n\n´cc dd´, **e** f\n\n    g", Terminal{Width: 8, HasStyles: true})
	want := "<1;4mA b<0m\n\n<36mcc dd<0m, <1me<0m\nf\n\n    <36mg<0m"
	got = strings.ReplaceAll(got, "\x1b[", "<")
	if got != want {
		t.Errorf("got %q; want %q", got, want)
	}
}

func TestOnlyCodeAndLongWordsOfTheManualExceedTheWidth(t *testing.T) {
	m := Embedded()
	for _, name := range m.listPages() {
		page, _ := m.ReadPage(name)
		for line := range strings.SplitSeq(m.RenderText(page.Sections[0], Terminal{Width: 72}), "\n") {
			canWrap := !strings.HasPrefix(line, codeMargin) && len(strings.Fields(line)) > 2
			if canWrap && utf8.RuneCountInString(line) > 72 {
				t.Errorf("%s has the line %q", name, line)
			}
		}
	}
}
