package prometheus

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/components/args"
	"github.com/divvy-collector/divvy/components/componenttest"
)

func TestSeriesRulesWriteUTF8Names(t *testing.T) {
	f := func(value, want string) {
		t.Helper()
		var a relabelArguments
		text := `
			forward_to = []
			rule {
				source_labels = ["name"]
				target_label  = "${1}"
				replacement   = "x"
			}
			rule {
				target_label = "after"
				replacement  = "y"
			}`
		if err := componenttest.Evaluate(t, text, &a, nil); err != nil {
			t.Fatal(err)
		}
		b := labels.NewBuilder(labels.FromStrings("name", value))
		relabel.ProcessBuilder(b, args.Rules(a.Rules)...)
		if got := b.Labels(); got.String() != want {
			t.Errorf("%q gives %s; want %s", value, got, want)
		}
	}
	f("plain", `{after="y", name="plain", plain="x"}`)
	f("a.b", `{"a.b"="x", after="y", name="a.b"}`)
	f("zürich", `{after="y", name="zürich", "zürich"="x"}`)
}
