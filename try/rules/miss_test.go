package rules

import (
	"testing"

	"github.com/prometheus/prometheus/model/labels"
)

func TestApplyExplainsMisses(t *testing.T) {
	f := func(action, source, regex, want string) {
		t.Helper()
		r := &Rule{}
		r.SetToDefault()
		r.Action = action
		r.Regex = regex
		if source != "" {
			r.SourceLabels = []string{source}
		}

		steps, _, _ := Apply(labels.FromStrings("env", "production"), []*Rule{r})
		if steps[0].Miss != want {
			t.Errorf("%s: got %q, want %q", steps[0].Rule, steps[0].Miss, want)
		}
	}

	f("keep", "env", "prod", "does not match; the longest prefix that does is `prod`, before \"uction\"")
	f("drop", "stage", "prod", `does not match ""; label stage is missing`)
	f("labeldrop", "", "en", "does not match the name of any label")
	f("keep", "env", "prod.*", "")
	f("drop", "env", "prod.*", "")
}
