package prometheus

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"
	"github.com/prometheus/prometheus/model/relabel"

	"github.com/divvy-collector/divvy/components/componenttest"
)

// A rule for series that would make a label whose name is not a legacy one is
// skipped, and the others are applied.
func TestSeriesRulesSkipNamesThatAreNotLegacy(t *testing.T) {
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
		relabel.ProcessBuilder(b, seriesRules(a.Rules)...)
		if got := b.Labels(); got.String() != want {
			t.Errorf("%q gives %s; want %s", value, got, want)
		}
	}
	f("plain", `{after="y", name="plain", plain="x"}`)
	f("a.b", `{after="y", name="a.b"}`)
	f("zürich", `{after="y", name="zürich"}`)
}
