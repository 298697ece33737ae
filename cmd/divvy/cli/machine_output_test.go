package cli

import (
	"encoding/json"
	"encoding/xml"
	"os"
	"strings"
	"testing"
)

func writeWorkingFiles(t *testing.T, files map[string]string) {
	t.Chdir(t.TempDir())
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestResultsAsJSONAndJUnit(t *testing.T) {
	writeWorkingFiles(t, map[string]string{
		"a.alloy": `loki.process "p" { forward_to = [] }`,
		"a.test.yaml": `tests:
- {component: loki.process.p, input: x, output: "{} x"}
- {component: loki.process.p, input: x, output: "]]>\0", name: "<&\e"}`,
		"b.test.yaml": "tests: []",
	})

	var run testRun
	err := json.Unmarshal([]byte(executeExpecting(t, 1, "test", "--json", "--junit", "r.xml")), &run)
	if err != nil || run.Passed != 1 || run.Failed != 2 || run.Tests[1].Line != 3 {
		t.Errorf("got %+v, %v", run, err)
	}

	var report struct {
		Tests    int      `xml:"tests,attr"`
		Errors   int      `xml:"errors,attr"`
		Failures []string `xml:"testsuite>testcase>failure"`
	}
	text, _ := os.ReadFile("r.xml")
	err = xml.Unmarshal(text, &report)
	if err != nil || report.Tests != 3 || report.Errors != 1 || strings.Join(report.Failures, "") != "- ]]>\uFFFD\n+ {} x" {
		t.Errorf("got %s, %v", text, err)
	}

	executeExpecting(t, 1, "test", "--unknown")
	executeExpecting(t, 1, "test", "missing")
}

func TestValidateAsJSON(t *testing.T) {
	writeWorkingFiles(t, map[string]string{"a.alloy": "\nloki.echo \"e\" { x = 1 }"})

	for path, wantLine := range map[string]int{"a.alloy": 2, "missing.alloy": 0} {
		var got validation
		err := json.Unmarshal([]byte(executeExpecting(t, 1, "validate", "--json", path)), &got)
		if err != nil || got.Valid || got.Diagnostics[0].Severity != "error" || got.Diagnostics[0].Line != wantLine {
			t.Errorf("%s: got %+v, %v", path, got, err)
		}
	}
}
