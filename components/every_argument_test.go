package components

import (
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
	"github.com/divvy-collector/divvy/testkit/configgen"
)

// Each documented argument can be set in a valid configuration. Constraints beyond its type are in
// testkit/configgen/hints.txt.
func TestEveryArgumentIsAccepted(t *testing.T) {
	hints := configgen.DefaultHints()
	for _, kind := range All() {
		switch area, _, _ := strings.Cut(kind.Name, "."); {
		case area == "loki" && kind.Name != "loki.rules.kubernetes":
			continue // testdata/loki.alloy covers these interdependent arguments
		case area == "otelcol", hints.Value(kind.Name, "") == "unchecked":
			continue
		}
		g := configgen.New(kind, hints)
		for _, a := range g.Arguments {
			text := g.Generate(a, "")
			if hints.Value(kind.Name, a.Path()) == "refused" {
				continue
			}
			err := pipeline.Validate(pipeline.Config{Kinds: All(), Level: component.Experimental}, map[string][]byte{"sample": []byte(text)})
			if err != nil && !strings.Contains(err.Error(), "build divvy with the tag") {
				t.Errorf("%s %s: %v\n%s", kind.Name, a.Path(), err, text)
			}
		}
	}
}
