package cli

import (
	"os"
	"strings"
	"testing"
)

const passingSuite = `tests: [{component: loki.process.p, input: <testsuites>, output: "{} <testsuites>"}]`

func TestJUnitReplacesOnlyReports(t *testing.T) {
	writeWorkingFiles(t, map[string]string{
		"a.alloy":     `loki.process "p" { forward_to = [] }`,
		"a.test.yaml": passingSuite,
		"pom.xml":     `<?xml version="1.0"?><project/>`,
		"empty.xml":   "",
	})

	for _, name := range []string{"a.test.yaml", "a.alloy", "pom.xml", "new.test.yaml", "new.test.yml", "new.alloy"} {
		executeExpecting(t, 1, "test", "--junit", name)
		if text, _ := os.ReadFile(name); isJUnit(text) {
			t.Errorf("%s is overwritten", name)
		}
	}

	for _, name := range []string{"empty.xml", "new.xml", "new.xml"} {
		executeExpecting(t, 0, "test", "--junit", name)
		if text, _ := os.ReadFile(name); !isJUnit(text) {
			t.Errorf("%s has %q", name, text)
		}
	}

	out := executeExpecting(t, 0, "test", "--junit", "-")
	if !strings.HasPrefix(out, "<?xml") || !strings.HasSuffix(out, "</testsuites>\n") {
		t.Errorf("got %s", out)
	}
	if _, err := os.Stat("-"); err == nil {
		t.Error("there is a file named -")
	}
	executeExpecting(t, 1, "test", "--junit", "-", "--json")
}

func TestReportsIncludeConfigurationErrors(t *testing.T) {
	writeWorkingFiles(t, map[string]string{
		"a.alloy":     "loki.process \"p\" {\nforward_to = []\nbogus = 1\n}",
		"a.test.yaml": passingSuite,
	})

	for _, flag := range []string{"--json", "--junit=-"} {
		out := executeExpecting(t, 1, "test", flag)
		if !strings.Contains(out, "a.alloy:3:1: ") || !strings.Contains(out, "bogus") {
			t.Errorf("%s: got %s", flag, out)
		}
	}
}
