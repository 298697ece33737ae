package rules

import (
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/parser"
)

func TestSnippetsBecomeOneComponent(t *testing.T) {
	f := func(text, want string) {
		t.Helper()
		_, got, err := BuildConfig(Snippet{Rules: text})
		if err != nil {
			got = err.Error()
		}
		got = strings.Join(strings.Fields(got), " ")
		if !strings.HasPrefix(got, want) {
			t.Errorf("got %s, want %s", got, want)
		}
	}
	f("loki.process \"a\" {\nforward_to = [b.receiver]\nstage.cri {}\n}", `loki.process "try" { stage.cri {} forward_to = [] }`)
	f(`set(span.name, "a")`, `otelcol.processor.transform "try" { trace_statements { statements = ["set(span.name, \"a\")", ] } output {} }`)
	f(`traces { span = ["true"] }`, `otelcol.processor.filter "try" { traces {`)
	f(`stage.static_labels { values = {a = sys.env("HOME")} }`, "line 1: sys is not a plain value")
	f("stage.match {\nstage.geoip {}\n}", "line 2: stage.geoip reads a file")
}

// No text leads to a second component, or to an expression that the guard would reject.
func FuzzBuildConfig(f *testing.F) {
	f.Add("stage.cri {}\nlocal.file \"a\" {}")
	f.Add("error_mode = `a\r\n`\ntraces { span = [\"}\"] }")
	f.Fuzz(func(t *testing.T, text string) {
		_, config, err := BuildConfig(Snippet{Rules: text})
		file, syntaxErr := parser.ParseFile("", []byte(config))
		if err != nil || syntaxErr != nil {
			return
		}
		var g guard
		ast.Walk(&g, file)
		if len(file.Body) != 1 || g.err != nil {
			t.Errorf("%s: %v", config, g.err)
		}
	})
}
