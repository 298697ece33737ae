package graph

import (
	"fmt"
	"strings"
	"testing"
)

// Each syntax error is reported once, with its position and a suggested fix.
func TestSyntaxErrorsSuggestFix(t *testing.T) {
	f := func(body string, want ...string) {
		t.Helper()
		_, ds := ParseFile("m", []byte(body))
		var got []string
		for _, d := range ds {
			got = append(got, fmt.Sprintf("%d:%d-%d %s", d.StartPos.Line, d.StartPos.Column, d.EndPos.Column, d.Message))
		}
		if strings.Join(got, "\n") != strings.Join(want, "\n") {
			t.Errorf("%s\ngot  %s\nwant %s", body, strings.Join(got, "\n     "), strings.Join(want, "\n     "))
		}
	}
	// Unquoted strings.
	f("a \"b\" {\n\tc = 15s\n\td = [1.5h]\n\te = 10MB\n}", `2:6-8 15s must be in quotes; write "15s"`,
		`3:7-10 1.5h must be in quotes; write "1.5h"`, `4:6-9 10MB must be in quotes; write "10MB"`)
	f(`a { b = “x” }`, `1:9-11 “ is not a valid quote; write straight quotes: "…"`)
	f("a {\n\tb = [{c-d = 1}]\n}", `2:9-9 a name with a dash must be in quotes; write for example "my-name" = …`)
	// Unterminated strings and comments, and backslashes.
	f("a {\n\tb = \"x\n\tc = 1\n}", `2:6-6 the string is not terminated on this line; write " after it`)
	f(`a { b = "x }`, `1:9-9 the string is not terminated on this line; write " after it`)
	f("a {\n\tb = [{c = \"x}]\n}", `2:12-12 the string is not terminated on this line; write " after it`)
	f("a {\n\tb = [{c = \"x, d = \"y\"}]\n}", "2:21-21 a quote is missing on this line")
	f(`a { b = ["x, "y"] }`, "1:15-15 a quote is missing on this line")
	f(`a { b = "x\" }`, `1:9-9 the string is not terminated on this line; write " after it`)
	f("a {\n\tb = `x\n}", "2:6-6 the string is not terminated; write a backtick after it")
	f("a {\n\tb = 1 /* x\n}", "2:8-9 the comment is not terminated; write */ after it")
	f(`a { b = "x\d+" }`, "1:11-12 \\d is not a valid escape sequence; write \\\\d, or put the whole text between backticks: `x\\d+`")
	f(`a { b = "\\x\d" }`, `1:13-14 \d is not a valid escape sequence; write \\d`)
	// Brackets.
	f("a \"b\" {\n\tc {\n\t\td = 1\n\n}\n\ne \"f\" {\n\tg = 2s\n}", `2:2-4 the block c is not closed; write } before line 5`, `8:6-7 2s must be in quotes; write "2s"`)
	f("a \"b\" {\n\tc = 1\n\nd {\n}\n", `1:1-7 the block a "b" is not closed; write } before line 4`)
	f("a \"b\" {\n\tc = 1\n", `1:1-7 the block a "b" is not closed; write } at its end`)
	f("a {\n\tb = [1\n\tc = 2\n}", `2:6-6 this [ is not closed; write ] before line 3`)
	f("a {\n\tb = [{c = 1]\n}", `2:7-7 this { is not closed; write } before this ]`)
	f("a {\n}\n}\n", `3:1-1 this } is unmatched; remove it, or add the opening bracket`)
	f("a {\n b = [{c = 1},\n{c = 2},\n]\n}\nbogus {", `6:1-7 the block bogus is not closed; write } at its end`)
	f("a {\n b {\n}\n}\nbogus {", `5:1-7 the block bogus is not closed; write } at its end`)
	f("a {\n b = [{c = 1},\n{c = 2},\n]\n\nd {\n}", `1:1-3 the block a is not closed; write } before line 6`)
	// Syntax from other languages.
	f("a {\n\tb = 1,\n\tc = 2;\n}", `2:7-7 remove this comma; arguments in a block are separated by line breaks`,
		`3:7-7 remove the semicolon; an argument ends with its line`)
	f("a \"b\"\n{\n}", `1:3-5 a { is missing after this, in the same line`)
	f("a {\n\tb [1]\n\tc =\n}", `2:2-2 an equals sign is missing after this; write b = …`, `3:4-4 a value is missing after =`)
}

func FuzzSyntaxErrors(f *testing.F) {
	f.Add("a \"b\" {\n\tc = [15s, {\n}")
	f.Add("a { b = \"\\")
	f.Add("`")
	f.Fuzz(func(t *testing.T, source string) {
		for _, d := range findSyntaxErrors("m", []byte(source)) {
			if d.Message == "" || !d.StartPos.Valid() || d.EndPos.Offset < d.StartPos.Offset || d.EndPos.Offset > len(source) {
				t.Errorf("%+v", d)
			}
		}
	})
}
