package examples

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/grafana/alloy/syntax/ast"
	"github.com/grafana/alloy/syntax/parser"

	"github.com/divvy-collector/divvy/pipeline"
	"github.com/divvy-collector/divvy/pipeline/component"
)

const (
	declareFormat = "declare \"wrapped\" {\n%s\n}\nwrapped \"all\" { }"
	foreachFormat = "foreach \"each_%d\" {\ncollection = [1]\nvar = \"item\"\ntemplate {\n%s\n}\n}"
)

func TestExamplesAreValidInAnyOrderAndModule(t *testing.T) {
	forEachExample(t, func(t *testing.T, name string, text []byte) {
		cfg := newPipelineConfig(t)
		cfg.Level = component.Experimental

		for seed := range uint64(3) {
			body := shuffleComponents(t, text, rand.New(rand.NewPCG(seed, 0)))

			for _, source := range []string{body, fmt.Sprintf(declareFormat, body), fmt.Sprintf(foreachFormat, 0, body)} {
				if err := pipeline.Validate(cfg, map[string][]byte{name: []byte(source)}); err != nil {
					t.Fatalf("seed %d: %v in\n%s", seed, err, source)
				}
			}
		}
	})
}

// shuffleComponents returns the labelled blocks of text in a random order. Each component to which no
// other refers is inside a foreach.
func shuffleComponents(t *testing.T, text []byte, rnd *rand.Rand) string {
	file, err := parser.ParseFile("", text)
	if err != nil {
		t.Fatal(err)
	}

	var blocks []string
	for i, stmt := range file.Body {
		b := stmt.(*ast.BlockStmt)
		if b.Label == "" {
			continue // it configures the whole collector
		}

		block := string(text[ast.StartPos(b).Offset() : ast.EndPos(b).Offset()+1])
		isDefinition := slices.Contains([]string{"declare", "import"}, b.Name[0])
		isReferred := strings.Contains(string(text), b.GetBlockName()+"."+b.Label+".")
		if !isDefinition && !isReferred {
			block = fmt.Sprintf(foreachFormat, i, block)
		}
		blocks = slices.Insert(blocks, rnd.IntN(len(blocks)+1), block)
	}
	return strings.Join(blocks, "\n")
}
