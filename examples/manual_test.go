package examples

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

// liveDebuggingArguments stands in for the livedebugging block, which cmd/divvy/node defines.
type liveDebuggingArguments struct {
	Enabled bool `alloy:"enabled,attr,optional"`
}

// remoteConfigArguments stands in for the parts of the remotecfg block that the manual shows.
type remoteConfigArguments struct {
	URL        string            `alloy:"url,attr,optional"`
	Attributes map[string]string `alloy:"attributes,attr,optional"`
	BasicAuth  struct {
		Username     string `alloy:"username,attr,optional"`
		PasswordFile string `alloy:"password_file,attr,optional"`
	} `alloy:"basic_auth,block,optional"`
}

// Each configuration in the README and the manual is complete, valid and formatted. If it needs a
// lower stability level, its section names the flag above it.
func TestExamplesOfTheManualAreValid(t *testing.T) {
	t.Setenv("DIVVY_PASSWORD", "secret")

	paths, err := filepath.Glob("../docs/*.md")
	if err != nil {
		t.Fatal(err)
	}

	c := newPipelineConfig(t)
	c.Blocks = append(c.Blocks,
		pipeline.BlockOf("livedebugging", func(liveDebuggingArguments) error { return nil }),
		pipeline.BlockOf("remotecfg", func(remoteConfigArguments) error { return nil }),
	)

	examples := 0
	for _, path := range append(paths, "../README.md") {
		page, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}

		for _, at := range fenced.FindAllSubmatchIndex(page, -1) {
			examples++
			above, example := string(page[:at[2]]), page[at[2]:at[3]]
			line := strings.Count(above, "\n")

			c.Level = findStatedLevel(above)
			if err := pipeline.Validate(c, map[string][]byte{"example": example}); err != nil {
				t.Errorf("%s:%d: %v", path, line, err)
			} else if got := formatConfig(t, "example", example); got != string(example) {
				t.Errorf("%s:%d: formatted, the example is:\n%s", path, line, got)
			}
		}
	}
	if examples < 10 {
		t.Errorf("found only %d examples", examples)
	}
}

// findStatedLevel returns the stability level that the last section of a text names.
func findStatedLevel(text string) component.Stability {
	section := text[strings.LastIndex(text, "\n#")+1:]
	for _, level := range []component.Stability{component.Experimental, component.PublicPreview} {
		if strings.Contains(section, "--stability.level="+level.String()) {
			return level
		}
	}
	return component.GenerallyAvailable
}
