package cli

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"github.com/divvy-collector/divvy/cmd/divvy/node"
	"github.com/divvy-collector/divvy/try/rules"
	"github.com/divvy-collector/divvy/try/sandbox"
)

func TestExamplesPassTheirTests(t *testing.T) {
	var out bytes.Buffer
	if execute([]string{"test", "../../../examples"}, console{variant: testVariant(), out: &out, err: &out}) != 0 {
		t.Error(out.String())
	}
}

// An output that --update has written is read back as the same.
func FuzzSuite(f *testing.F) {
	f.Add("tests:\n- component: a\n  input: x\n", " {a=\"b\"} #: \t😀 ")
	f.Fuzz(func(t *testing.T, text, line string) {
		suite, err := sandbox.ParseSuite([]byte(text))
		if err != nil {
			return
		}
		got, err := trySnippet(t.Context(), node.DefaultConfig(testVariant()), rules.Snippet{Rules: "stage.decolorize {}", Input: line})
		if err != nil {
			t.Fatal(err)
		}
		lines := strings.Split(got, "\n")
		suite.Tests[0].SetOutput(slices.Clone(lines))
		encoded, _ := suite.Encode()
		if again, err := sandbox.ParseSuite(encoded); err != nil || len(again.Tests[0].Compare(lines)) > 0 {
			t.Errorf("%s: %v", encoded, err)
		}
	})
}
