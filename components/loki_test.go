package components

import (
	"os"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/parser"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// rejectedArguments are recognised but unsupported; the error gives a remedy.
var rejectedArguments = map[string]bool{
	"loki.source.api argument http > http2 . idle_timeout": true, // server_idle_timeout holds for HTTP/2, too
}

// A configuration with every documented argument of the components for logs is loaded.
func TestEveryArgumentForLogsIsAccepted(t *testing.T) {
	const name = "testdata/loki.alloy"
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	file, err := parser.ParseFile(name, text)
	if err != nil {
		t.Fatal(err)
	}
	given, kinds := map[string]bool{}, map[string]bool{}
	for _, s := range file.Body {
		b := s.(*ast.BlockStmt)
		kinds[b.GetBlockName()] = true
		collectPaths(given, b.GetBlockName()+" ", "", b.Body)
	}
	rows := readArgumentTable(t)
	for kind := range kinds {
		for path := range rows[kind] {
			if row := kind + " " + path; strings.Contains(row, " argument ") && !given[row] && !rejectedArguments[row] {
				t.Errorf("%s lacks %s", name, row)
			}
		}
	}
	warnings, err := pipeline.Check(pipeline.Config{Kinds: All(), Level: component.Experimental}, map[string][]byte{name: text})
	if err != nil {
		t.Fatal(err)
	}
	for _, d := range warnings.Diagnostics {
		if !strings.Contains(d.Message, "_pem: ") { // the certificates are placeholders
			t.Error(d)
		}
	}
}

// collectPaths adds the path of each attribute and block in body to given, in the table's format.
func collectPaths(given map[string]bool, kind, block string, body ast.Body) {
	for _, s := range body {
		switch s := s.(type) {
		case *ast.AttributeStmt:
			given[kind+pathOf("argument", block, s.Name.Name)] = true
		case *ast.BlockStmt:
			name, around := s.GetBlockName(), block
			if strings.HasPrefix(name, "stage.") { // stages nested in stage.match share the rows of top-level stages
				around = ""
			}
			given[kind+pathOf("argument", around, name)] = true
			collectPaths(given, kind, strings.TrimPrefix(around+" > "+name, " > "), s.Body)
		}
	}
}

// Each unsupported log source is reported once, by name.
func TestMissingSourcesOfLogsAreNamed(t *testing.T) {
	var text strings.Builder
	missing := []string{
		"loki.source.cloudflare", "loki.source.gcplog",
	}
	for _, kind := range missing {
		text.WriteString(kind + " \"a\" {\n  forward_to = []\n}\n")
	}
	err := pipeline.Validate(pipeline.Config{Kinds: All()}, map[string][]byte{"a.alloy": []byte(text.String())})
	if err == nil {
		t.Fatal("accepted")
	}
	for _, kind := range missing {
		if want := "divvy has no component " + kind + " yet (1 block)"; !strings.Contains(err.Error(), want) {
			t.Errorf("no %q in %v", want, err)
		}
	}
}
