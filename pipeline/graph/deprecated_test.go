package graph

import (
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/diag"
	"github.com/grafana/alloy/syntax/token"
)

const deprecatedSource = `outer {
	literal = 1
	present = sys.env("DIVVY_TEST_PRESENT")
	inner {
		absent = sys.env("DIVVY_TEST_ABSENT")
		number = 2
	}
}`

func parseDeprecatedSource(t *testing.T) *ast.BlockStmt {
	t.Helper()
	file, ds := ParseFile("a.alloy", []byte(deprecatedSource))
	if len(ds) > 0 {
		t.Fatal(ds)
	}
	return file.Body[0].(*ast.BlockStmt)
}

// diagnoseWord returns a diagnostic that starts at a word of deprecatedSource.
func diagnoseWord(file, word string) diag.Diagnostic {
	return diag.Diagnostic{StartPos: token.Position{Filename: file, Offset: strings.Index(deprecatedSource, word)}}
}

func TestReportedFindsDiagnosticsInsideNode(t *testing.T) {
	inner := parseDeprecatedSource(t).Body[2]
	f := func(want bool, ds ...diag.Diagnostic) {
		t.Helper()
		if got := Reported(inner, ds); got != want {
			t.Errorf("Reported(%#v) = %v; want %v", ds, got, want)
		}
	}
	f(false)
	f(false, diagnoseWord("a.alloy", "literal"))
	f(false, diagnoseWord("b.alloy", "number"))
	f(true, diagnoseWord("a.alloy", "inner"))
	f(true, diagnoseWord("a.alloy", "literal"), diagnoseWord("a.alloy", "number"))
}

func TestUnsettledChecksOnlyTheDiagnosedArgument(t *testing.T) {
	t.Setenv("DIVVY_TEST_PRESENT", "1")
	n := &Node{Block: parseDeprecatedSource(t)}
	f := func(word string, want bool) {
		t.Helper()
		if got := n.Unsettled(diagnoseWord("a.alloy", word)); got != want {
			t.Errorf("Unsettled at %s = %v; want %v", word, got, want)
		}
	}
	f("literal", false)
	f("present", false)
	f("number", false)
	f("absent", true)
	f("inner", true)
}
