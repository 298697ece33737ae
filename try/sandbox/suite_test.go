package sandbox

import (
	"fmt"
	"strings"
	"testing"
)

func TestParseSuiteNamesUnquotedText(t *testing.T) {
	f := func(fields, want string) {
		t.Helper()
		_, err := ParseSuite([]byte("tests:\n- component: c\n" + fields))
		if !strings.HasPrefix(fmt.Sprint(err), want) {
			t.Errorf("%q: got %v, want %s", fields, err, want)
		}
	}

	f("  input: x\n  output: {job=\"a\"} x\n", `line 4: output must be text; write "output: |"`)
	f("  input: x\n  output:\n    {job=\"a\"} x\n", "line 4: output must be text")
	f("  input: [INFO] x\n  output: {} x\n", "line 3: input must be text")
	f("  input: error: x\n", "line 3: input must be text")
	f("  input: |\n    output: {} x\n  output: {} x\n", "line 5: output must be text")
	f("  input: \"a\n    b\"\n  output: {} x\n", "line 5: output must be text")
	f("  input: x\n output: x\n", "yaml: ")
}
