package otelcol

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/divvy-collector/divvy/pipeline"
)

var update = flag.Bool("update", false, "rewrite the golden files")

// Errors have a position and use the names in the configuration. In the golden file, each
// configuration is followed by a line of dashes and its errors.
func TestErrorsHavePositionAndArgumentNames(t *testing.T) {
	const name = "testdata/mistakes.txt"
	text, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	var got strings.Builder
	for i, part := range strings.Split(string(text), "\n====\n") {
		config, _, _ := strings.Cut(part, "\n----\n")
		warnings, err := pipeline.Check(pipeline.Config{Kinds: Kinds()}, map[string][]byte{"a.alloy": []byte(config)})
		if warnings != nil {
			err = warnings
		}
		if err == nil {
			t.Errorf("accepted:\n%s", config)
			continue
		}
		if i > 0 {
			got.WriteString("\n====\n")
		}
		got.WriteString(config + "\n----\n" + strings.TrimSpace(err.Error()))
	}
	got.WriteString("\n")
	if *update {
		if err := os.WriteFile(name, []byte(got.String()), 0o644); err != nil {
			t.Fatal(err)
		}
		return
	}
	if diff := cmp.Diff(string(text), got.String()); diff != "" {
		t.Errorf("run make update, and read what changed:\n%s", diff)
	}
}
