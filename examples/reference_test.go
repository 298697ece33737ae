package examples

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

var fenced = regexp.MustCompile("(?s)```alloy\n(.*?)```")

// The reference page of each component has an example that is valid and formatted.
func TestExamplesOfTheReferenceAreValid(t *testing.T) {
	pages, err := filepath.Glob("../docs/reference/*.*.md") // others are about shared arguments
	if err != nil || len(pages) < 50 {
		t.Fatalf("%d pages, %v", len(pages), err)
	}
	c := newPipelineConfig(t)
	c.Level = component.Experimental
	for _, path := range pages {
		name := strings.TrimSuffix(filepath.Base(path), ".md")
		page, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		examples := fenced.FindAllSubmatch(page, -1)
		if len(examples) == 0 || !strings.Contains(string(examples[0][1]), name+" ") {
			t.Errorf("%s has no example of %s", path, name)
		}
		for _, example := range examples {
			err := pipeline.Validate(c, map[string][]byte{name: example[1]})
			if err != nil && !strings.Contains(err.Error(), "build divvy with the tag") {
				t.Errorf("%s: %v", path, err)
			}
			if got := formatConfig(t, name, example[1]); got != string(example[1]) {
				t.Errorf("%s: formatted its example is:\n%s", path, got)
			}
		}
	}
}
