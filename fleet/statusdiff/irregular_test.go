package statusdiff

import (
	"fmt"
	"testing"
)

func TestIrregularSourcesAreNotCompared(t *testing.T) {
	// A release that does not know irregular sources has saved the baseline.
	format := func(isIrregular bool, events, input, output float64) string {
		return fmt.Sprintf(`{"verdict": [], "nodes": [{"config": {"components": {"events": "", "stages": ""}}, "flows": [
			{"component": "events", "role": "source", "unit": "lines", "irregular": %t, "in": {"usual": 1, "settled": %g}},
			{"component": "stages", "role": "processor", "unit": "lines",
				"in": {"usual": 1, "settled": %g}, "out": {"usual": 1, "settled": %g}}]}]}`, isIrregular, events, input, output)
	}
	f := func(before, after, want string) {
		t.Helper()
		if got := listNew(t, before, after); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}

	f(format(false, 2, 2, 2), format(true, 0, 0, 0), "")
	f(format(false, 2, 2, 2), format(true, 50, 50, 50), "")
	f(format(false, 2, 2, 2), format(false, 0, 0, 0), "lost volume-collapsed events")

	// They hide neither the loss of other lines, nor a stage that drops them.
	f(format(false, 2, 100, 100), format(true, 0, 0, 0), "lost volume-collapsed stages")
	f(format(false, 2, 3, 3), format(true, 0, 1, 0), "lost volume-collapsed stages")
}
